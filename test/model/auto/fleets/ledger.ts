/**
 * @module
 * What has really happened in a run: which clusters there were, what each has acknowledged, and what was logged.
 */

export type Invariant =
  | "one backup"
  | "best backup"
  | "separate series"
  | "uploads get their time"
  | "no running cluster is replaced"
  | "old disks serve no old data"
  | "no write is lost"
  | "a kill costs a second"
  | "a chain adds up"
  | "abandoned writes stay away"
  | "pruning loses nothing"
  | "restarts keep the history"
  | "recent states stay"
  | "evidence stays"
  | "a rollback is noticed"
  | "no rollback is imagined"
  | "a final backup is saved"
  | "a final backup stays final"
  | "a wait is covered"
  | "the last copy stays"
  | "no silent loss"
  | "one history"
  | "a running cluster stays current"
  | "only a late deploy is recovered"
  | "old files stay"
  | "the log is accurate"
  | "serves in the end";

export class Violation extends Error {
  readonly invariant: Invariant;

  constructor(invariant: Invariant, detail: string) {
    super(`${invariant}: ${detail}`);
    this.invariant = invariant;
  }
}

export interface Cluster {
  readonly id: string;
  readonly isAlone: boolean;
  /** The cluster whose backup or files it has started from, and the writes in those. */
  readonly parent: Cluster | undefined;
  readonly inherited: ReadonlySet<string>;
  readonly foundedAtMs: number;
  /** When it was founded, or last chosen by the operator. */
  rankedAtMs: number;
  readonly acknowledged: string[];
  /** Since when one of its nodes has always run; null while none does. */
  upSinceMs: number | null;
  /** Its warnings and errors. */
  readonly warnings: Set<string>;
}

export class Ledger {
  /** Oldest first. */
  readonly clusters: Map<string, Cluster> = new Map();
  /** Each acknowledged write, with its cluster and its time. */
  readonly writes: Map<string, { readonly cluster: Cluster; readonly atMs: number }> = new Map();
  /** The warnings and errors of each cluster, which may precede its first node. */
  readonly #warningsOf = new Map<string, Set<string>>();
  /** The warnings and errors of all instances. */
  readonly warnings: Set<string> = new Set();
  /** The names of the backups that prove the loss of writes by a rollback of all disks. */
  readonly abandoned: Set<string> = new Set();
  /** The change files that hold such writes, each with the last of them. */
  readonly abandonedChanges: Map<string, string> = new Map();
  /** How many clusters have lacked writes of a predecessor that owed them others. */
  boundedLosses = 0;
  /** When the disks of each cluster were last rolled back. */
  readonly rolledBackAtMs: Map<string, number> = new Map();
  /** The names of the backups that the operator has moved away. */
  readonly movedAway: Set<string> = new Set();
  /** Whether the operator has chosen a cluster, or one has acknowledged a write after its successor. */
  hasForked = false;
  readonly #only: Invariant | undefined;

  /** `only` limits the checks to one, to show that it fails on its own. */
  constructor(only?: Invariant) {
    this.#only = only;
  }

  fail(invariant: Invariant, detail: string): void {
    if ((this.#only ?? invariant) === invariant) throw new Violation(invariant, detail);
  }

  warningsOf(clusterId: string): Set<string> {
    const warnings = this.#warningsOf.get(clusterId) ?? new Set();
    this.#warningsOf.set(clusterId, warnings);
    return warnings;
  }

  /** The clusters of one series, the latest first. */
  ranked(isAlone: boolean): Cluster[] {
    const clusters = [...this.clusters.values()].filter((cluster) => cluster.isAlone === isAlone);
    return clusters.sort((a, b) => b.rankedAtMs - a.rankedAtMs);
  }

  acknowledgedAmong(writes: Iterable<string>): string[] {
    return [...writes].filter((write) => this.writes.has(write));
  }

  /** Whether the cluster has inherited or acknowledged this write. */
  has(cluster: Cluster, write: string): boolean {
    return cluster.inherited.has(write) || this.writes.get(write)?.cluster === cluster;
  }
}

export function hasWarned({ warnings }: Pick<Cluster, "warnings">, pattern: RegExp): boolean {
  return [...warnings].some((text) => pattern.test(text));
}

/** Whether the cluster has said that it serves although the destination may not show it. */
export function isUnmarked(cluster: Cluster): boolean {
  return hasWarned(cluster, /^cannot (mark the final backups|record this cluster)/);
}
