/**
 * @module
 * Rows sorted by key, so that the cost of a range scan is proportional to its result.
 */

import type { Row } from "../../../../src/storage/state/state-storage.ts";

export class SortedRows {
  readonly #rows = new Map<string, Row>();
  /** The `keyName` of every key, ascending, which is also byte order. */
  readonly #names: string[] = [];

  copy(): SortedRows {
    const copy = new SortedRows();
    for (const [name, row] of this.#rows) copy.#rows.set(name, row);
    copy.#names.push(...this.#names);
    return copy;
  }

  get(name: string): Row | undefined {
    return this.#rows.get(name);
  }

  set(name: string, row: Row): void {
    if (!this.#rows.has(name)) {
      const position = this.#position(name);
      if (position === this.#names.length) this.#names.push(name);
      else this.#names.splice(position, 0, name);
    }
    this.#rows.set(name, row);
  }

  delete(name: string): void {
    if (this.#rows.delete(name)) this.#names.splice(this.#position(name), 1);
  }

  /** Appends the rows with names in [from, to) to `found`, in order, until it holds `rowsMax`. */
  collect(from: string, to: string, rowsMax: number, found: Row[]): void {
    const end = this.#position(to);
    for (let at = this.#position(from); at < end && found.length < rowsMax; at += 1) {
      const row = this.#rows.get(this.#names[at] ?? "");
      if (row !== undefined) found.push(row);
    }
  }

  /** The position of `name`, or where it would be inserted: usually at the end. */
  #position(name: string): number {
    let to = this.#names.length;
    if (to === 0 || (this.#names[to - 1] ?? "") < name) return to;
    let from = 0;
    while (from < to) {
      const middle = (from + to) >>> 1;
      if ((this.#names[middle] ?? "") < name) from = middle + 1;
      else to = middle;
    }
    return from;
  }
}
