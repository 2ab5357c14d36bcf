/**
 * @module
 * The safety checks of the simulation of `auto`.
 */

import type { InstanceRecord, NodeIncarnation, Vote } from "../../../src/auto/decide/types.ts";
import { type CoreNode, textOf } from "../../support/core-node.ts";

export type Invariant =
  "one cluster" | "one outcome" | "fresh identity" | "no write lost" | "voter count" | "forms when faults stop";

export class Violation extends Error {
  readonly invariant: Invariant;

  constructor(invariant: Invariant, detail: string) {
    super(`${invariant}: ${detail}`);
    this.invariant = invariant;
  }
}

export class Checker {
  /** The writes that a leader has applied after proposing them. */
  readonly acknowledged: string[] = [];
  /** How each founding ended, by cluster id. */
  readonly outcomes: Map<string, Vote["outcome"]> = new Map();
  #clusterId: string | null = null;
  readonly #identities = new Set<string>();
  readonly #only: Invariant | undefined;

  /** `only` limits the checks to one, to show that it would fail on its own. */
  constructor(only?: Invariant) {
    this.#only = only;
  }

  fail(invariant: Invariant, detail: string): void {
    if ((this.#only ?? invariant) === invariant) throw new Violation(invariant, detail);
  }

  recordWritten({ stage: before }: InstanceRecord, { stage }: InstanceRecord): void {
    if (before.kind === "promised" && stage.kind !== "promised") {
      const { clusterId } = before.founding;
      const outcome = stage.kind === "settled" ? "found" : "abandon";
      if ((this.outcomes.get(clusterId) ?? outcome) !== outcome) {
        this.fail("one outcome", `${clusterId} was both founded and abandoned`);
      }
      this.outcomes.set(clusterId, outcome);
    }
    if (stage.kind === "promised" && stage.founding.voters.length < stage.founding.expect) {
      this.fail("voter count", `a founding has only ${stage.founding.voters.length} voters`);
    }
    if (stage.kind !== "settled") return;
    this.#clusterId ??= stage.clusterId;
    if (this.#clusterId !== stage.clusterId) {
      this.fail("one cluster", `${this.#clusterId} and ${stage.clusterId} both exist`);
    }
  }

  nodeCreated({ nodeId, incarnation }: NodeIncarnation): void {
    for (const name of [nodeId, incarnation]) {
      if (this.#identities.has(name)) this.fail("fresh identity", `a second node is ${name}`);
      this.#identities.add(name);
    }
  }

  /** `node` has just applied a write that it proposed. */
  acknowledge(node: CoreNode, write: string): void {
    this.requireWrites(node);
    this.acknowledged.push(write);
  }

  requireWrites(node: CoreNode): void {
    const commands = new Set(node.commands);
    const lost = this.acknowledged.find((write) => !commands.has(write));
    if (lost !== undefined) this.fail("no write lost", `${node.id} lacks ${lost}`);
  }

  /** Without a majority, no node need have every write. But each must remain in some log or state, for a recovery. */
  requireSurvival(survivors: readonly CoreNode[]): void {
    const entries = survivors.flatMap(({ disk }) => [...disk.applied, ...disk.entries]);
    const stored = new Set(entries.flatMap((entry) => (entry.kind === "command" ? [textOf(entry.command)] : [])));
    const lost = this.acknowledged.find((write) => !stored.has(write));
    if (lost !== undefined) this.fail("no write lost", `no surviving disk has ${lost}`);
  }

  /** A replacement removes a voter before it promotes the next, so there may be one fewer than `expect`. */
  requireVoterCount({ disk, id }: CoreNode, expect: number): void {
    const { length } = disk.configuration.voters;
    if (length > 5 || (length > 0 && length < expect - 1)) {
      this.fail("voter count", `${id} has applied ${length} voters, with expect ${expect}`);
    }
  }
}
