/**
 * @module
 * Checks keys with an expiry against true time: no wrong clock deletes one early, and no call finds one that is overdue.
 */

import type { IngressRequest } from "../../../../src/actors/ingress/request.ts";
import type { RaftActorEffects } from "../../../../src/actors/raft/input.ts";
import { rightClockMsMax, trueWallMs } from "../node/machine.ts";
import type { SimulatedProcess } from "../node/process.ts";
import type { World } from "../world.ts";
import type { Ledger } from "./ledger.ts";

/** Checks a key that a call has used, at the revision that the call saw. */
export type CheckKey = (key: Uint8Array, revision: number) => void;

export class ExpiryChecker {
  readonly #world: World;
  readonly #ledger: Ledger;
  /** The committed revision when each process started, and how many of its requests the leader has declined. */
  readonly #processes = new WeakMap<SimulatedProcess, { readonly startRevision: number; declines: number }>();
  /** Whether a single voter has led with a wrong clock, which no other clock can reveal. */
  #wasUnchecked = false;

  constructor(world: World, ledger: Ledger) {
    this.#world = world;
    this.#ledger = ledger;
  }

  after(process: SimulatedProcess, { toIngress }: RaftActorEffects): void {
    const { core } = process.raft;
    const seen = this.#processes.get(process) ?? { startRevision: this.#ledger.model.revision, declines: 0 };
    this.#processes.set(process, seen);
    this.#wasUnchecked ||=
      core?.role === "leader" && core.configuration.voters.length === 1 && process.machine.hasWrongClock;
    for (const message of toIngress) {
      if (message.kind !== "expireResponse" || message.index === null) continue;
      if (message.index === 0) seen.declines += 1;
      this.#world.coverage.sometimes(
        message.index === 0 ? "a leader declined to delete a key" : "an overdue key was deleted for a call",
      );
    }
    const earlyMs = this.#ledger.model.expiredToMs - trueWallMs(this.#world);
    this.#world.check(
      this.#wasUnchecked || earlyMs <= rightClockMsMax,
      "No key expires early",
      () => `keys were deleted ${earlyMs} ms early`,
    );
  }

  /** Called when a request is sent. Only the records that its node must know are checked. */
  onRequest(process: SimulatedProcess, { kind }: IngressRequest): CheckKey {
    const { model } = this.#ledger;
    const seen = this.#processes.get(process);
    if (seen === undefined) return () => undefined;
    const { declines, startRevision } = seen;
    const known = Math.max(process.view?.revision() ?? 0, startRevision);
    const overdueBefore = Math.min(process.machine.wallMs(), trueWallMs(this.#world) - rightClockMsMax);
    return (key, revision) => {
      const record = model.at(key, revision);
      if (record?.expiresAt === undefined || record.modRevision > known) return;
      const isExcused = this.#wasUnchecked || seen.declines > declines;
      this.#world.check(isExcused || record.expiresAt >= overdueBefore, "An overdue key is absent", () => {
        return `a ${kind} at ${process.id} finds ${JSON.stringify(record)} at revision ${revision}`;
      });
    };
  }
}
