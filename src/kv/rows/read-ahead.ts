/**
 * @module
 * Range scans for a state machine that can only do point reads synchronously.
 *
 * Storage reads ranges asynchronously. So a command scans through this buffer, and if the rows are not loaded yet,
 * `RowsMissingError` names them. The caller loads them and the command retries. Loaded rows are valid until the next
 * batch is written.
 */

import { compareBytes, keyName, successorOf } from "./keys.ts";
import type { Row, Scan } from "./row.ts";

/** A request for more rows of a scan: read at least `rowsMin` rows of `rest`, `add` them, and continue. */
export interface WantedRows {
  readonly scan: Scan;
  /** The unread part of the scan. */
  readonly rest: Scan;
  readonly rowsMin: number;
}

export class RowsMissingError extends Error implements WantedRows {
  readonly scan: Scan;
  readonly rest: Scan;
  readonly rowsMin: number;

  constructor({ scan, rest, rowsMin }: WantedRows) {
    super("rows have to be read first");
    this.name = "RowsMissingError";
    this.scan = scan;
    this.rest = rest;
    this.rowsMin = rowsMin;
  }
}

interface LoadedScan {
  readonly rows: Row[];
  complete: boolean;
}

const firstReadRows = 256;
/** The limit for a scan's first read. Each further read doubles the rows loaded. */
const firstReadRowsMax = 1024;

export class ReadAhead {
  readonly #scans = new Map<string, LoadedScan>();
  /**
   * Maps the rest of an incomplete scan to that scan. A caller that scans only the rest no longer needs the earlier
   * rows.
   */
  readonly #parentOfRest = new Map<string, string>();
  /** The scans whose rows were dropped for that reason. They are read again only on request. */
  readonly #passed = new Set<string>();
  /** The total over all scans. A command that scans far gets more rows per read. */
  #rowsRead = 0;

  /** Appends the scan's next rows. `complete` means that there are no more. */
  add(scan: Scan, rows: readonly Row[], complete: boolean): void {
    const loaded = this.#loadedOf(scan);
    for (const row of rows) loaded.rows.push(row);
    this.#rowsRead += rows.length;
    loaded.complete = complete;
  }

  /** The rows of the scan, in its order. Throws `RowsMissingError` on reaching rows that are not loaded. */
  *rows(scan: Scan): Generator<Row> {
    if (compareBytes(scan.from, scan.to) >= 0) return;
    const loaded = this.#loadedOf(scan);
    for (let at = 0; ; at++) {
      const row = loaded.rows[at];
      if (row !== undefined) yield row;
      else if (loaded.complete) return;
      else throw new RowsMissingError(this.#missing(scan, loaded));
    }
  }

  /** The reads needed for `missing` and for the upcoming scans, without duplicates. */
  wanted(missing: WantedRows, upcoming: readonly Scan[]): readonly WantedRows[] {
    const wanted = new Map<LoadedScan, WantedRows>([[this.#loadedOf(missing.scan), missing]]);
    for (const scan of upcoming) {
      if (this.#passed.has(nameOf(scan))) continue;
      const loaded = this.#loadedOf(scan);
      if (!loaded.complete && loaded.rows.length === 0 && !wanted.has(loaded))
        wanted.set(loaded, this.#missing(scan, loaded));
    }
    return [...wanted.values()];
  }

  clear(): void {
    this.#scans.clear();
    this.#parentOfRest.clear();
    this.#passed.clear();
    this.#rowsRead = 0;
  }

  /** Doubles the loaded rows each time, so that all retries together cost at most twice the last run. */
  #missing(scan: Scan, { rows }: LoadedScan): WantedRows {
    const last = rows.at(-1);
    if (last === undefined) {
      return { scan, rest: scan, rowsMin: Math.min(firstReadRowsMax, Math.max(firstReadRows, this.#rowsRead)) };
    }
    const rowsMin = Math.max(firstReadRows, rows.length);
    const rest = scan.order === "asc" ? { ...scan, from: successorOf(last.key) } : { ...scan, to: last.key };
    this.#parentOfRest.set(nameOf(rest), nameOf(scan));
    return { scan, rest, rowsMin };
  }

  #loadedOf(scan: Scan): LoadedScan {
    const name = nameOf(scan);
    let loaded = this.#scans.get(name);
    if (loaded === undefined) {
      const parent = this.#parentOfRest.get(name);
      if (parent !== undefined && this.#scans.delete(parent)) this.#passed.add(parent);
      loaded = { rows: [], complete: false };
      this.#scans.set(name, loaded);
    }
    return loaded;
  }
}

function nameOf({ from, to, order, allowsGaps }: Scan): string {
  return `${order}${allowsGaps ? " with gaps" : ""} ${from.length} ${keyName(from)}${keyName(to)}`;
}

interface Keyed<Value> {
  readonly key: Uint8Array;
  readonly value: Value;
}

/** Merges `changes` into `base`. Both are sorted by `isBefore` and have unique keys. A null value deletes the key. */
export function* overlaid<Value>(
  base: Iterable<Keyed<Value>>,
  changes: readonly Keyed<Value | null>[],
  isBefore: (one: Uint8Array, other: Uint8Array) => boolean,
): Generator<Keyed<Value>> {
  let at = 0;
  for (const baseRow of base) {
    for (; ; at++) {
      const change = changes[at];
      if (change === undefined || !isBefore(change.key, baseRow.key)) break;
      if (change.value !== null) yield { key: change.key, value: change.value };
    }
    const change = changes[at];
    if (change === undefined || isBefore(baseRow.key, change.key)) {
      yield baseRow;
      continue;
    }
    at++;
    if (change.value !== null) yield { key: change.key, value: change.value };
  }
  for (; at < changes.length; at++) {
    const change = changes[at];
    if (change !== undefined && change.value !== null) yield { key: change.key, value: change.value };
  }
}

/** Whether a key comes before another in that order. */
export function isBefore(order: Scan["order"]): (one: Uint8Array, other: Uint8Array) => boolean {
  return order === "asc" ? (one, other) => compareBytes(one, other) < 0 : (one, other) => compareBytes(one, other) > 0;
}
