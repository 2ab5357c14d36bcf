/**
 * @module
 * Rows in order, for a machine that can only read one row at a time at once.
 *
 * Storage reads ranges in the background. So whoever executes a command asks here, and when the rows have not
 * been read yet, `RowsMissingError` says which are wanted: they are read, and the command is executed anew. What has
 * been read is good until the next batch is written.
 */

import { compareBytes, keyName, successorOf } from "./keys.ts";
import type { Row, Scan } from "./row.ts";

/** More rows of this scan are wanted: read `rest`, at least `rowsMin` of it, `add` them, and go on. */
export interface WantedRows {
  readonly scan: Scan;
  /** What of the scan has not been read. */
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
/** Of a scan that has not begun; one that goes on is given as many as it has. */
const rowsAtFirstMax = 8192;

export class ReadAhead {
  readonly #pieces = new Map<string, Piece>();
  /** What is left of pieces that ended too soon: who asks for that alone has done with them. */
  readonly #left = new Map<string, string>();
  /** Of all pieces: a command that walks far is given more at a time. */
  #rowsRead = 0;

  /** The rows that follow those of the scan that are here already; `complete` when there are no more. */
  add(scan: Scan, rows: readonly Row[], complete: boolean): void {
    const piece = this.#pieceOf(scan);
    for (const row of rows) piece.rows.push(row);
    this.#rowsRead += rows.length;
    piece.complete = complete;
  }

  /** The rows of the scan, in its order. Throws `RowsMissingError` where no more have been read. */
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

  /** What is to be read for `missing`, and for scans that will be wanted soon; none of them twice. */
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

  /** Each time as many rows as there are, so that beginning again costs no more than twice the last run. */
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

/** `base` with `changes` laid over it; both in the order given, no key twice in either. Null takes a key away. */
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
