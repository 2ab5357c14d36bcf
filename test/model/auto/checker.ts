/**
 * @module
 * The safety checks of the simulation of `auto`.
 */

import type { Founding, InstanceRecord, NodeIdentity, Vote } from "../../../src/cluster/auto/decide/instance.ts";
import type { CoreNode } from "../../support/core-node.ts";
import { RestoreChecker, type RestoreInvariant } from "./restore-checker.ts";
import type { SimBackup, Store } from "./store.ts";

export type Invariant =
  | "one cluster"
  | "one outcome"
  | "fresh identity"
  | "no write lost"
  | "voter count"
  | "forms when faults stop"
  | RestoreInvariant;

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
  readonly restores: RestoreChecker = new RestoreChecker((invariant, detail) => this.fail(invariant, detail));
  #clusterId: string | null = null;
  /** The founding of the latest cluster that has had a node. */
  #founding: Founding | null = null;
  /** The acknowledged writes that this cluster has restored, and those that it has acknowledged itself. */
  #restored: string[] = [];
  #logged: string[] = [];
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
    if (stage.kind === "promised" && stage.founding.voters.length < votersMinOf(stage.founding)) {
      this.fail("voter count", `a founding has only ${stage.founding.voters.length} voters`);
    }
    if (stage.kind !== "settled") return;
    this.#clusterId ??= stage.clusterId;
    if (this.#clusterId !== stage.clusterId) {
      this.fail("one cluster", `${this.#clusterId} and ${stage.clusterId} both exist`);
    }
  }

  nodeCreated({ nodeId, incarnation }: NodeIdentity): void {
    for (const name of [nodeId, incarnation]) {
      if (this.#identities.has(name)) this.fail("fresh identity", `a second node is ${name}`);
      this.#identities.add(name);
    }
  }

  /** A first voter has been created from `file`, or empty. */
  voterCreated(founding: Founding, nodeId: string, file: SimBackup | null, store: Store | null): void {
    this.restores.voterCreated(founding, nodeId, file);
    if (this.#founding?.clusterId === founding.clusterId || this.#clusterId !== founding.clusterId) return;
    const [earlier, kept] = [[...this.#restored, ...this.#logged], new Set(file?.writes)];
    const lost = earlier.filter((write) => !kept.has(write));
    if (store !== null) this.restores.clusterStarted(founding, lost, store);
    this.#founding = founding;
    this.#restored = earlier.filter((write) => kept.has(write));
    this.#logged = [];
  }

  /** Only now may there be another cluster. */
  allDisksLost(nowMs: number, voters: readonly string[] | undefined): void {
    this.#clusterId = null;
    this.restores.allDisksLost(nowMs, voters);
  }

  /** `node` has just applied a write that it proposed. */
  acknowledge(node: CoreNode, write: string): void {
    this.requireWrites(node);
    this.acknowledged.push(write);
    this.#logged.push(write);
  }

  requireWrites(node: CoreNode): void {
    const commands = new Set(node.commands);
    const lost = this.#logged.find((write) => !commands.has(write));
    if (lost !== undefined) this.fail("no write lost", `${node.id} lacks ${lost}`);
  }

  /** A replacement removes a voter before it promotes the next, so there may be one fewer than `expect`. */
  requireVoterCount({ disk, id }: CoreNode, expect: number): void {
    const { length } = disk.configuration.voters;
    if (length > 5 || (length > 0 && length < Math.min(expect - 1, this.#founding?.voters.length ?? expect))) {
      this.fail("voter count", `${id} has applied ${length} voters, with expect ${expect}`);
    }
  }
}

/** The first voters of a restored cluster are the instances that have seen the backup, however few. */
function votersMinOf({ lineage, expect }: Founding): number {
  return typeof lineage?.restore?.backup === "string" ? 1 : expect;
}
