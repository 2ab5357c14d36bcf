/**
 * @module
 * Keeps value files from being removed under a reader.
 *
 * The store advances an *epoch* before it points to a new file, and after LevelDB has lost its last pointer to a file. A
 * reader pins all epochs from the current one on, takes its view of LevelDB, and then gives up the epochs that have not
 * begun. So its view points only to files that were born by its last epoch, and had not died by its first.
 *
 * Each span of pinned epochs has a slot in a table: two cells, for its start and its end. The table of ingress is in
 * shared memory. If the store misses a pin there, that reader takes its view after the store has looked, and so after the
 * file's death. A span never changes its slot, so the store misses no reader that was open before.
 */

/** The shared memory that store and ingress use for this. */
export interface ValueCells {
  get(cell: "valueEpoch"): number;
  set(cell: "valueEpoch", value: number): void;
  /** The table of ingress. */
  readonly pinnedEpochs: BigInt64Array;
}

/** The epochs in [from, to). */
export interface Span {
  readonly from: number;
  readonly to: number;
}

export interface Pin {
  /** Call it once the view is taken. */
  narrow(): void;
  release(): void;
}

interface PinnedSpan {
  readonly slot: number;
  readonly from: number;
  to: number;
  readers: number;
  /** How many of its pins are not narrowed yet. */
  wide: number;
}

/** The end of a span that includes all future epochs. */
export const lastEpoch: number = Number.MAX_SAFE_INTEGER;

/** The pins of one thread, which is the only writer of their table. */
export class Pins {
  readonly #cells: ValueCells;
  readonly #table: BigInt64Array;
  /** The oldest first. */
  readonly #spans: PinnedSpan[] = [];
  readonly #freeSlots: number[];

  /** Without a table, no other thread sees the pins. */
  constructor(cells: ValueCells, table: BigInt64Array = new BigInt64Array(cells.pinnedEpochs.length)) {
    this.#cells = cells;
    this.#table = table;
    this.#freeSlots = Array.from({ length: table.length / 2 }, (_, slot) => slot);
  }

  add(): Pin {
    const span = this.#spanFrom(this.#cells.get("valueEpoch"));
    span.readers++;
    span.wide++;
    this.#publish(span);
    let stage: "wide" | "narrow" | "released" = "wide";
    const narrow = (): void => {
      if (stage !== "wide") return;
      stage = "narrow";
      span.to = this.#cells.get("valueEpoch") + 1;
      span.wide--;
      this.#publish(span);
    };
    const release = (): void => {
      if (stage === "released") return;
      if (stage === "wide") span.wide--;
      stage = "released";
      span.readers--;
      this.#publish(span);
      if (span.readers > 0) return;
      this.#spans.splice(this.#spans.indexOf(span), 1);
      this.#freeSlots.push(span.slot);
    };
    return { narrow, release };
  }

  /** Whether a reader of this thread may need a file that lived during these epochs. */
  holds(life: Span): boolean {
    return isPinnedIn(this.#table, life);
  }

  /** Readers that begin in the same epoch share a span. While the table is full, readers extend the newest span. */
  #spanFrom(from: number): PinnedSpan {
    const newest = this.#spans.at(-1);
    if (newest !== undefined && (newest.from === from || this.#freeSlots.length === 0)) return newest;
    const span = { slot: this.#freeSlots.pop() ?? 0, from, to: from + 1, readers: 0, wide: 0 };
    this.#spans.push(span);
    Atomics.store(this.#table, 2 * span.slot, BigInt(from));
    return span;
  }

  /** A free slot ends at epoch 0. */
  #publish({ slot, to, readers, wide }: PinnedSpan): void {
    const end = wide > 0 ? lastEpoch : to;
    Atomics.store(this.#table, 2 * slot + 1, BigInt(readers > 0 ? end : 0));
  }
}

const published = new WeakMap<ValueCells, Pins>();

/** The pins of ingress. Its views on all generations share them, because the table has one writer. */
export function publishedPins(cells: ValueCells): Pins {
  return published.getOrInsertComputed(cells, () => new Pins(cells, cells.pinnedEpochs));
}

/** Whether a reader in the table may need a file that lived during these epochs. Any thread may call this. */
export function isPinnedIn(table: BigInt64Array, life: Span): boolean {
  for (let cell = 0; cell < table.length; cell += 2)
    if (life.from < Atomics.load(table, cell + 1) && Atomics.load(table, cell) < life.to) return true;
  return false;
}

/** Returns the new epoch. Only the store calls this. */
export function advanceEpoch(cells: ValueCells): number {
  const epoch = cells.get("valueEpoch") + 1;
  cells.set("valueEpoch", epoch);
  return epoch;
}

/** Cells for a state that no other thread reads. */
export function localValueCells(slots: number = 8): ValueCells {
  let epoch = 0;
  return {
    get: () => epoch,
    set: (_cell, value) => {
      epoch = value;
    },
    pinnedEpochs: new BigInt64Array(2 * slots),
  };
}
