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

interface Piece {
  readonly rows: Row[];
  complete: boolean;
}

const rowsAtFirst = 256;
/** The limit for a scan's first read. Each further read doubles the rows loaded. */
const rowsAtFirstMax = 8192;

export class ReadAhead {
  readonly #pieces = new Map<string, Piece>();
  /**
   * Maps the rest of an incomplete scan to that scan. A caller that scans only the rest no longer needs the earlier
   * rows.
   */
  readonly #left = new Map<string, string>();
  /** The total over all scans. A command that scans far gets more rows per read. */
  #rowsRead = 0;

  /** Appends the scan's next rows. `complete` means that there are no more. */
  add(scan: Scan, rows: readonly Row[], complete: boolean): void {
    const piece = this.#pieceOf(scan);
    for (const row of rows) piece.rows.push(row);
    this.#rowsRead += rows.length;
    piece.complete = complete;
  }

  /** The rows of the scan, in its order. Throws `RowsMissingError` on reaching rows that are not loaded. */
  *rows(scan: Scan): Generator<Row> {
    if (compareBytes(scan.from, scan.to) >= 0) return;
    const piece = this.#pieceOf(scan);
    for (let at = 0; ; at++) {
      const row = piece.rows[at];
      if (row !== undefined) yield row;
      else if (piece.complete) return;
      else throw new RowsMissingError(this.#missing(scan, piece));
    }
  }

  /** The reads needed for `missing` and for the upcoming scans, without duplicates. */
  wanted(missing: WantedRows, soon: readonly Scan[]): readonly WantedRows[] {
    const wanted = new Map<Piece, WantedRows>([[this.#pieceOf(missing.scan), missing]]);
    for (const scan of soon) {
      const piece = this.#pieceOf(scan);
      if (!piece.complete && piece.rows.length === 0 && !wanted.has(piece))
        wanted.set(piece, this.#missing(scan, piece));
    }
    return [...wanted.values()];
  }

  clear(): void {
    this.#pieces.clear();
    this.#left.clear();
    this.#rowsRead = 0;
  }

  /** Doubles the loaded rows each time, so that all retries together cost at most twice the last run. */
  #missing(scan: Scan, { rows }: Piece): WantedRows {
    const last = rows.at(-1);
    if (last === undefined) {
      return { scan, rest: scan, rowsMin: Math.min(rowsAtFirstMax, Math.max(rowsAtFirst, this.#rowsRead)) };
    }
    const rowsMin = Math.max(rowsAtFirst, rows.length);
    const rest = scan.order === "asc" ? { ...scan, from: successorOf(last.key) } : { ...scan, to: last.key };
    this.#left.set(nameOf(rest), nameOf(scan));
    return { scan, rest, rowsMin };
  }

  #pieceOf(scan: Scan): Piece {
    const name = nameOf(scan);
    let piece = this.#pieces.get(name);
    if (piece === undefined) {
      this.#pieces.delete(this.#left.get(name) ?? "");
      piece = { rows: [], complete: false };
      this.#pieces.set(name, piece);
    }
    return piece;
  }
}

function nameOf({ from, to, order }: Scan): string {
  return `${order} ${from.length} ${keyName(from)}${keyName(to)}`;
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
  for (const under of base) {
    for (; ; at++) {
      const change = changes[at];
      if (change === undefined || !isBefore(change.key, under.key)) break;
      if (change.value !== null) yield { key: change.key, value: change.value };
    }
    const change = changes[at];
    if (change === undefined || isBefore(under.key, change.key)) {
      yield under;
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
