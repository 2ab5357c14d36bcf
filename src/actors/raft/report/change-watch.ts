/**
 * @module
 * Notices the changes that the instance of `auto` has to look at, so that it need not keep asking an idle node.
 * A needless report costs only a few requests.
 */

import { progressOf } from "../../../raft/status.ts";
import type { RoundTrip } from "../../protocol/ingress-raft.ts";
import type { SharedCounters } from "../../runtime/shared-counters.ts";
import type { RaftActorState } from "../state.ts";
import { isHealthy } from "../step/health.ts";

/** A peer or ingress that takes longer to respond may have stopped. */
const slowMs = 500;
/** A state that ages is reported this often. The first report precedes the failure of `/readyz`. */
const staleMs = 2_000;

export class ChangeWatch {
  readonly #counters: Pick<SharedCounters, "get">;
  #facts: readonly unknown[] = [];
  /** The frames that ingress has read, and when it last read one or had none to read. */
  #readFrames = 0;
  #readAtMs = 0;

  constructor(counters: Pick<SharedCounters, "get">) {
    this.#counters = counters;
  }

  /** Call it once a tick. Returns whether the leader, the members, their health, a link or the readiness may differ. */
  hasChanged(state: RaftActorState, roundTrips: readonly RoundTrip[], nowMs: number): boolean {
    const before = this.#facts;
    const facts: unknown[] = [
      // These two are replaced when they change.
      state.published,
      state.space.published,
      Math.floor((nowMs - state.freshness.freshAtMs) / staleMs),
      this.#isIngressSlow(nowMs),
    ];
    for (const { peer, ms } of roundTrips) facts.push(peer, ms > slowMs);
    if (state.core !== null) for (const member of progressOf(state.core)) facts.push(isHealthy(state, member, nowMs));
    this.#facts = facts;
    return facts.length !== before.length || facts.some((fact, at) => fact !== before[at]);
  }

  #isIngressSlow(nowMs: number): boolean {
    const read = this.#counters.get("raft>ingress:received");
    if (read !== this.#readFrames || read === this.#counters.get("raft>ingress:sent")) this.#readAtMs = nowMs;
    this.#readFrames = read;
    return nowMs - this.#readAtMs > slowMs;
  }
}
