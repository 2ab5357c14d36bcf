/**
 * @module
 * The list and the polls of a simulated instance. It mirrors `PeerList` and `Polls`. A response takes one tick.
 */

import type { Poll } from "../../../../src/cluster/auto/decide/instance.ts";
import { latestStatus } from "../../../../src/cluster/auto/decide/survey.ts";
import { readList, tickMs, type World } from "./world.ts";

const silentMs = 2_000;

export class SimPolls {
  #addresses: readonly string[] = [];
  readonly #world: World;
  readonly #dnsPhase: number;
  readonly #latest = new Map<string, Poll>();
  readonly #inFlight = new Map<string, { readonly result: Poll; readonly dueAtMs: number }>();
  #changedAtMs = 0;
  #readAtMs = 0;
  #rotation = 0;

  constructor(world: World, dnsPhase: number) {
    this.#world = world;
    this.#dnsPhase = dnsPhase;
    this.readList();
  }

  get count(): number {
    return this.#addresses.length;
  }

  get stableMs(): number {
    return this.#world.plan.hasFixedList ? Infinity : this.#readAtMs - this.#changedAtMs;
  }

  get all(): Poll[] {
    return this.#addresses.map(
      (address) => this.#latest.get(address) ?? { address, failure: "has not responded yet", isPending: true },
    );
  }

  /** How long to leave a free slot to the peers that do not respond. */
  get slotDelayMs(): number {
    const silent = this.all.filter((poll) => "failure" in poll);
    return Math.min(silent.length * 750 + (silent.some(({ last }) => last?.wantsSlot) ? 4_000 : 0), 10_000);
  }

  /** Returns whether the list has changed. */
  readList(): boolean {
    const addresses = readList(this.#world, this.#dnsPhase);
    this.#readAtMs = this.#world.nowMs;
    if (addresses === this.#addresses) return false;
    this.#addresses = addresses;
    this.#changedAtMs = this.#readAtMs;
    for (const known of [this.#latest, this.#inFlight])
      for (const address of known.keys()) if (!addresses.includes(address)) known.delete(address);
    return true;
  }

  /** Polls the addresses that have no result or an urgent one, and one of the others. */
  refresh(isUrgent: (poll: Poll) => boolean): void {
    const { instances, plan, nowMs, listings } = this.#world;
    const others = this.all.filter((poll) => this.#latest.has(poll.address) && !isUrgent(poll));
    others.splice(this.#rotation++ % Math.max(1, others.length), 1);
    const skipped = new Set(others.map(({ address }) => address));
    for (const address of this.#addresses) {
      if (skipped.has(address) || this.#inFlight.has(address)) continue;
      const status = instances.get(address)?.shown ?? null;
      const hangs = status === null && plan.hangsWhenGone && listings.at(-1)?.addresses.includes(address) === false;
      const result = status === null ? { address, failure: "does not respond" } : { address, status };
      this.#inFlight.set(address, { result, dueAtMs: nowMs + (hangs ? silentMs : tickMs) });
    }
  }

  /** Records the results that are due. Returns whether one differs from the previous one. */
  receive(): boolean {
    let isChanged = false;
    for (const [address, { result, dueAtMs }] of this.#inFlight) {
      if (dueAtMs > this.#world.nowMs) continue;
      this.#inFlight.delete(address);
      const previous = this.#latest.get(address);
      const last = previous && latestStatus(previous);
      const poll = "status" in result || last === undefined ? result : { ...result, last };
      isChanged ||= previous === undefined || "status" in previous !== "status" in poll || latestStatus(poll) !== last;
      this.#latest.set(address, poll);
    }
    return isChanged;
  }
}
