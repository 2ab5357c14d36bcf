/**
 * @module
 * Remembers long runs of tombstones, so that readers can jump over them (docs/architecture/storage.md, "Deleted keys").
 *
 * A run states a fact about certain revisions, so it never becomes wrong. The history extends it to other revisions.
 * All bounds and names are the `keyName` of row keys.
 *
 * Tombstones could be stored apart from the keys instead. That would change the format of the state and of snapshots,
 * need a migration that survives a crash and a full disk, and cost each deletion a second row.
 *
 * The state machine has its own cache (`src/kv/rows/known-spans.ts`), and each cache learns separately.
 */

import { countBefore } from "../../../kv/rows/sorted.ts";

export interface RunLimits {
  /** Fewer tombstones cost less to read than to remember. */
  readonly rowsMin: number;
  /** A jump costs about as much as this many rows. */
  readonly jumpRows: number;
  /** A scan remembers this many keys within one run. Later changes may add as many again. */
  readonly keysMax: number;
  readonly runsMax: number;
  readonly bytesMax: number;
}

const runLimits: RunLimits = {
  rowsMin: 128,
  jumpRows: 32,
  keysMax: 256,
  runsMax: 1024,
  bytesMax: 4 * 1024 * 1024,
};

const keyOverheadBytes = 80;

/** A key that may exist within a run. */
export interface RunKey {
  readonly name: string;
  /** It is absent from this revision up to the run's `through`. Infinity if it may still exist. */
  readonly goneAt: number;
}

/** At each revision from `since` to `through`, no key exists in [from, to) other than `keys`, which are ascending. */
export interface DeletedRun {
  readonly from: string;
  to: string;
  since: number;
  through: number;
  keys: readonly RunKey[];
  /** An estimate of its tombstones. */
  rows: number;
}

/** The creation or deletion of a key. */
export interface Flip {
  readonly name: string;
  readonly revision: number;
  readonly exists: boolean;
}

export class DeletedRuns {
  readonly limits: RunLimits;
  /** With their sizes; the most recently used last. They may overlap. */
  readonly #runs = new Map<DeletedRun, number>();
  #bytes = 0;

  constructor(limits: RunLimits = runLimits) {
    this.limits = limits;
  }

  /** An estimate of the memory in use. */
  get bytes(): number {
    return this.#bytes;
  }

  overlapping(from: string, to: string): DeletedRun[] {
    const found: DeletedRun[] = [];
    for (const run of this.#runs.keys()) if (run.from < to && from < run.to) found.push(run);
    return found;
  }

  /** Replaces the older runs within it. */
  add(run: DeletedRun): void {
    for (const other of this.overlapping(run.from, run.to))
      if (run.from <= other.from && other.to <= run.to && other.through <= run.through) this.#remove(other);
    this.#measure(run);
    this.#evict();
  }

  markUsed(run: DeletedRun): void {
    const bytes = this.#runs.get(run);
    if (bytes === undefined) return;
    this.#runs.delete(run);
    this.#runs.set(run, bytes);
  }

  /**
   * `flips` are all those above `after` and up to `through`, in order. They extend every run that they can, so that
   * readers of different ranges do not each read the same history.
   */
  advance(after: number, through: number, flips: readonly Flip[]): void {
    const last = new Map<string, RunKey>();
    for (const { name, revision, exists } of flips) last.set(name, { name, goneAt: exists ? Infinity : revision });
    const changed = [...last.values()].sort(byName);
    for (const run of this.#runs.keys()) {
      if (run.through < after || run.through >= through) continue;
      run.through = through;
      const first = firstNotBelow(changed, run.from);
      if ((changed[first]?.name ?? run.to) >= run.to) continue;
      this.#addKeys(run, changed.slice(first, firstNotBelow(changed, run.to)));
      this.#measure(run);
    }
    this.#evict();
  }

  #addKeys(run: DeletedRun, changed: readonly RunKey[]): void {
    const keysMax = 2 * this.limits.keysMax;
    let keys = merged(run.keys, changed);
    for (const { goneAt } of changed) if (goneAt !== Infinity) run.rows++;
    if (keys.length > keysMax) {
      for (const { goneAt } of keys) if (goneAt !== Infinity) run.since = Math.max(run.since, goneAt);
      keys = keys.filter(({ goneAt }) => goneAt === Infinity);
      run.to = keys[keysMax]?.name ?? run.to;
    }
    run.keys = keys.slice(0, keysMax);
  }

  #measure(run: DeletedRun): void {
    const bytes = run.keys.reduce(
      (sum, { name }) => sum + name.length + keyOverheadBytes,
      run.from.length + run.to.length,
    );
    this.#bytes += bytes - (this.#runs.get(run) ?? 0);
    this.#runs.set(run, bytes);
  }

  #remove(run: DeletedRun): void {
    this.#bytes -= this.#runs.get(run) ?? 0;
    this.#runs.delete(run);
  }

  #evict(): void {
    for (const run of this.#runs.keys()) {
      if (this.#runs.size <= this.limits.runsMax && this.#bytes <= this.limits.bytesMax) return;
      this.#remove(run);
    }
  }
}

/** The run at an earlier revision. `flips` are all those above that revision and up to the run's `since`, in order. */
export function rewound(run: DeletedRun, revision: number, flips: readonly Flip[]): DeletedRun {
  const first = new Map<string, RunKey>();
  for (const { name, exists } of flips)
    if (run.from <= name && name < run.to && !first.has(name))
      first.set(name, { name, goneAt: exists ? revision : Infinity });
  return { ...run, since: revision, through: revision, keys: merged(run.keys, [...first.values()]) };
}

/** The position of the first key that is not below `name`. */
export function firstNotBelow(keys: readonly RunKey[], name: string): number {
  return countBefore(keys, (key) => key.name < name);
}

/** Ascending. `newer` wins where both have a key. */
function merged(older: readonly RunKey[], newer: readonly RunKey[]): RunKey[] {
  return [...older, ...newer].sort(byName).filter(({ name }, at, all) => all[at + 1]?.name !== name);
}

function byName(one: RunKey, other: RunKey): number {
  return one.name < other.name ? -1 : Number(one.name > other.name);
}
