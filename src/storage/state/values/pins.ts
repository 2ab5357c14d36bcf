/**
 * @module
 * Keeps value files from being removed under a reader.
 *
 * The store advances an *epoch* before it points to a new file, and after LevelDB has lost its last pointer to a file. A
 * reader pins all epochs from the current one on, takes its view of LevelDB, and then gives up the epochs that have not
 * begun. So its view points only to files that were born by its last epoch, and had not died by its first.
 *
 * Ingress publishes one span that covers all its pins. If the store misses a pin there, that reader takes its view after
 * the store has looked, and so after the file's death.
 */

type ValueCell = "valueEpoch" | "valuesPinnedFrom" | "valuesPinnedTo";

/** The shared counters that store and ingress use for this. */
export interface ValueCells {
  get(cell: ValueCell): number;
  set(cell: ValueCell, value: number): void;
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

/** The pins of one thread. */
export class Pins {
  readonly #cells: ValueCells;
  readonly #onChange: (all: Span) => void;
  /** The oldest first. Readers that began in the same epoch share a span. */
  readonly #spans: { from: number; to: number; readers: number }[] = [];
  /** How many pins are not narrowed yet. */
  #wide = 0;

  constructor(cells: ValueCells, onChange: (all: Span) => void = () => undefined) {
    this.#cells = cells;
    this.#onChange = onChange;
  }

  add(): Pin {
    const from = this.#cells.get("valueEpoch");
    const last = this.#spans.at(-1);
    const span = last?.from === from ? last : { from, to: from + 1, readers: 0 };
    if (span !== last) this.#spans.push(span);
    span.readers++;
    this.#wide++;
    this.#publish();
    let stage: "wide" | "narrow" | "released" = "wide";
    return {
      narrow: () => {
        if (stage !== "wide") return;
        stage = "narrow";
        span.to = this.#cells.get("valueEpoch") + 1;
        this.#wide--;
        this.#publish();
      },
      release: () => {
        if (stage === "released") return;
        if (stage === "wide") this.#wide--;
        stage = "released";
        if (--span.readers === 0) this.#spans.splice(this.#spans.indexOf(span), 1);
        this.#publish();
      },
    };
  }

  /** Whether a reader of this thread may need a file that lived during these epochs. */
  holds(life: Span): boolean {
    return this.#spans.some(({ from, to }) => overlap(life, { from, to: this.#endOf(to) }));
  }

  #endOf(to: number): number {
    return this.#wide > 0 ? Number.MAX_SAFE_INTEGER : to;
  }

  #publish(): void {
    let to = 0;
    for (const span of this.#spans) to = Math.max(to, span.to);
    this.#onChange({ from: this.#spans[0]?.from ?? 0, to: this.#endOf(to) });
  }
}

const published = new WeakMap<ValueCells, Pins>();

/** The pins of ingress. Its views on all generations share them, because the cells have one writer. */
export function publishedPins(cells: ValueCells): Pins {
  const pins =
    published.get(cells) ??
    new Pins(cells, ({ from, to }) => {
      cells.set("valuesPinnedFrom", from);
      cells.set("valuesPinnedTo", to);
    });
  published.set(cells, pins);
  return pins;
}

/** Whether ingress may need a file that lived during these epochs. Each cell alone covers every reader that is open. */
export function isPinnedByIngress(cells: ValueCells, life: Span): boolean {
  return overlap(life, { from: cells.get("valuesPinnedFrom"), to: cells.get("valuesPinnedTo") });
}

/** Returns the new epoch. Only the store calls this. */
export function advanceEpoch(cells: ValueCells): number {
  const epoch = cells.get("valueEpoch") + 1;
  cells.set("valueEpoch", epoch);
  return epoch;
}

/** Cells for a state that no other thread reads. */
export function localValueCells(): ValueCells {
  const values = { valueEpoch: 0, valuesPinnedFrom: 0, valuesPinnedTo: 0 };
  return {
    get: (cell) => values[cell],
    set: (cell, value) => {
      values[cell] = value;
    },
  };
}

function overlap(one: Span, other: Span): boolean {
  return one.from < other.to && other.from < one.to;
}
