/**
 * @module
 * The checks of restores. They use what the backups contain and which nodes have run, not what file names claim.
 */

import type { Founding } from "../../../src/cluster/auto/decide/instance.ts";
import type { SimBackup, Store } from "./store.ts";

export type RestoreInvariant = "one backup" | "best backup" | "final backups suffice" | "no silent loss" | "evidence";

/** How long after the last stop an upload may end, and still be restored. */
const promisedWaitMs = 30_000;

export class RestoreChecker {
  readonly counts: Record<"complete" | "incomplete", number> = { complete: 0, incomplete: 0 };
  readonly #fail: (invariant: RestoreInvariant, detail: string) => void;
  /** The name of each node's final backup, until the node runs again. */
  readonly #finals = new Map<string, string>();
  /** When the disks were lost, and the voters of the cluster that had them. */
  #end: { readonly atMs: number; readonly voters: readonly string[] } = { atMs: 0, voters: [] };
  /** The nodes of the latest cluster that could not write their markers, and have warned of a silent loss. */
  readonly #unmarked = new Set<string>();

  constructor(fail: (invariant: RestoreInvariant, detail: string) => void) {
    this.#fail = fail;
  }

  finalSaved(nodeId: string, name: string): void {
    this.#finals.set(nodeId, name);
  }

  nodeStarted(nodeId: string): void {
    this.#finals.delete(nodeId);
    this.#unmarked.add(nodeId);
  }

  marked(nodeId: string): void {
    this.#unmarked.delete(nodeId);
  }

  /** `voters` is undefined if no node has existed since the last time. */
  allDisksLost(atMs: number, voters: readonly string[] = this.#end.voters): void {
    this.#end = { atMs, voters };
  }

  pruned(name: string, stored: readonly SimBackup[], voters: readonly string[]): void {
    const stopped = voters.find((id) => this.#finals.get(id) === name);
    if (stopped !== undefined) this.#fail("evidence", `${name} was pruned, and its voter ${stopped} has not run since`);
    if (stored.length === 1 && stored[0]?.name === name) this.#fail("evidence", `the only backup ${name} was pruned`);
  }

  /** Every first voter must start from a verified copy of the backup that the founding names. */
  voterCreated({ lineage }: Founding, nodeId: string, file: SimBackup | null): void {
    const named = lineage?.restore?.backup ?? undefined;
    if (file?.name !== named) this.#fail("one backup", `${nodeId} starts from ${file?.name}, not from ${named}`);
  }

  /** The first node of a cluster starts without the acknowledged writes `lost`. */
  clusterStarted({ lineage }: Founding, lost: readonly string[], store: Store): void {
    const { backup = null, isComplete = false } = lineage?.restore ?? {};
    const origin = `the cluster starts from ${backup ?? "nothing"}`;
    const endMs = this.#end.atMs;
    const arrivesBy = (name: string, limitMs: number): boolean => {
      const sent = store.sent.get(name);
      return sent !== undefined && sent.endMs <= limitMs && !sent.isDamaged;
    };
    for (const { name, writes } of store.backups.filter((each) => arrivesBy(each.name, endMs))) {
      if (backup === null || lost.some((write) => writes.includes(write)))
        this.#fail("best backup", `${origin}, although ${name} has more`);
    }
    if (lost.length > 0 && this.#unmarked.size === 0) {
      // A founding that finds no backup does not wait for any.
      const limitMs = backup === null ? endMs : endMs + promisedWaitMs;
      const finished = this.#end.voters.filter((id) => arrivesBy(this.#finals.get(id) ?? "", limitMs));
      if (finished.length * 2 > this.#end.voters.length)
        this.#fail("final backups suffice", `${origin}, and lacks ${lost[0]}`);
      // An empty founding always warns.
      if (backup !== null && isComplete)
        this.#fail("no silent loss", `${origin} without a warning, and lacks ${lost[0]}`);
    }
    if (backup !== null) this.counts[isComplete ? "complete" : "incomplete"] += 1;
    this.#unmarked.clear();
  }
}
