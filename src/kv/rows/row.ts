/**
 * @module
 * The storage interface below the state machine: ordered rows of bytes, read individually and written in batches.
 */

export interface Row {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

/** One row of a batch: its new value, or null to delete it. No key appears twice in a batch. */
export interface RowChange {
  readonly key: Uint8Array;
  readonly value: Uint8Array | null;
}

/** The rows of one batch. Must be iterable more than once. */
export interface RowChanges extends Iterable<RowChange> {
  readonly length: number;
}

/** The rows as of the last batch written. */
export interface RowReader {
  get(key: Uint8Array): Uint8Array | undefined;
}

export type Order = "asc" | "desc";

/** A scan over the rows with keys in [from, to). */
export interface Scan {
  readonly from: Uint8Array;
  readonly to: Uint8Array;
  readonly order: Order;
}
