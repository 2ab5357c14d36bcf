/**
 * @module
 * Checks that each read index covers everything that any node knew to be committed when the read was requested.
 */

import type { RaftActorEffects, RaftActorInput } from "../../../../src/actors/raft/input.ts";
import type { SimulatedProcess } from "../node/process.ts";
import type { World } from "../world.ts";
import type { Ledger } from "./ledger.ts";

/** Detects a read that is granted too early, even if no client has written in the meantime. */
export class ReadChecker {
  readonly #world: World;
  readonly #ledger: Ledger;
  /** The commit index at the time of each request, by process and read id. */
  readonly #requested = new WeakMap<SimulatedProcess, Map<number, number>>();

  constructor(world: World, ledger: Ledger) {
    this.#world = world;
    this.#ledger = ledger;
  }

  before(process: SimulatedProcess, inputs: readonly RaftActorInput[]): void {
    for (const input of inputs) {
      if (input.kind !== "fromIngress") continue;
      const { message } = input;
      if (message.kind !== "readIndex" && message.kind !== "leaseRead") continue;
      this.#requestsOf(process).set(message.readId, this.#ledger.commitIndex);
    }
  }

  after(process: SimulatedProcess, { toIngress }: RaftActorEffects): void {
    for (const message of toIngress) {
      if (message.kind === "readRejected") this.#requestsOf(process).delete(message.readId);
      if (message.kind !== "readGranted") continue;
      const { readId, readIndex } = message;
      const committed = this.#requestsOf(process).get(readId) ?? 0;
      this.#requestsOf(process).delete(readId);
      this.#world.check(readIndex >= committed, "Read safety", () => {
        return `${process.id} may read at ${readIndex}, and ${committed} was committed when it asked`;
      });
    }
  }

  #requestsOf(process: SimulatedProcess): Map<number, number> {
    const known = this.#requested.get(process);
    if (known !== undefined) return known;
    const created = new Map<number, number>();
    this.#requested.set(process, created);
    return created;
  }
}
