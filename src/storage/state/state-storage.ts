/**
 * @module
 * The storage interface of the state: ordered rows of bytes, with atomic batches and consistent snapshots. Only the
 * store's thread uses it; other threads read through a `StateView`.
 */

import type { Order, Row, RowChanges, RowReader, Scan } from "../../kv/rows/row.ts";

export type { Row } from "../../kv/rows/row.ts";

/**
 * Rows with keys in [from, to), ascending by default. A read stops at `rowsMax` or `bytesMax`, but returns at least one
 * row if there is any.
 */
export interface RowRange {
  readonly from: Uint8Array;
  readonly to: Uint8Array;
  readonly rowsMax: number;
  readonly bytesMax: number;
  readonly order?: Order;
  /** Whether the reader can do without the values of records. */
  readonly allowsGaps?: boolean;
}

/** Every method throws a StorageError when the environment fails. Nothing may be written after a failed write. */
export interface StateStorage extends RowReader {
  /**
   * Atomic, and visible to all threads when it resolves. Not synced: it survives a process crash, but not a power loss.
   */
  write(rows: RowChanges): Promise<void>;
  read(range: RowRange): Promise<readonly Row[]>;
  /** The keys in [from, to), in order, in batches. */
  keys(from: Uint8Array, to: Uint8Array): AsyncIterable<readonly Uint8Array[]>;
  /** A view of the current rows that later writes do not affect. */
  snapshot(): StateSnapshot;
  close(): Promise<void>;
}

/** Must be closed, before its storage. `get` works only until the caller first waits. */
export interface StateSnapshot extends RowReader {
  /** The next rows in key order, about `snapshotStepBytes` of them; none at the end. */
  next(): Promise<readonly Row[]>;
  /** Between two calls of `next`: the rows below `key` are not needed. Some of them may still come. */
  skipTo?(key: Uint8Array): void;
  close(): Promise<void>;
}

/**
 * How much a snapshot returns per call; a single row may exceed it. LevelDB returns each row as two buffers. If few are
 * alive at a time, the garbage collector frees them quickly. Otherwise it copies them, and the heap grows.
 */
export const snapshotStepBytes: number = 64 * 1024;

/** A row view can no longer `get` this row synchronously. A scan still reads it (read/point-reads.ts). */
export class ScanRequiredError extends Error {
  readonly key: Uint8Array;

  constructor(key: Uint8Array) {
    super("a row view that has waited can only be scanned");
    this.name = "ScanRequiredError";
    this.key = key;
  }
}

/**
 * A consistent view of the rows, for a thread that only reads. Must be closed, before its storage. `get` may throw
 * `ScanRequiredError` once the caller has waited for I/O or a timer, and a batch was written meanwhile.
 */
export interface RowView extends RowReader {
  /** The cursor must be closed, before this view. */
  scan(scan: Scan): RowCursor;
  /** Like `get`, with gaps in place of large values, if the storage keeps those apart. */
  getAllowingGaps?(key: Uint8Array): Row | undefined;
  /** The row as of this view or any later time, if `get` can throw `ScanRequiredError`. */
  getLatest?(key: Uint8Array): Uint8Array | undefined;
  close(): Promise<void>;
}

export interface RowCursor {
  /** The next rows: at most `rowsMax`, about `cursorBytes` of them; none at the end. One call at a time. */
  next(rowsMax: number): Promise<readonly Row[]>;
  close(): Promise<void>;
}

/** How much a cursor returns per call; a single row may exceed it. */
export const cursorBytes: number = 256 * 1024;
