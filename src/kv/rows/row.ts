/**
 * @module
 * The storage interface below the state machine: ordered rows of bytes, read individually and written in batches.
 */

export interface Row {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  /** What `value` lacks, ascending. Only a read with `allowsGaps` sets it. */
  readonly gaps?: readonly Gap[];
}

/** The value of a record, which a read has left out of a row. */
export interface Gap {
  /** Its offset in the rest of the row. */
  readonly at: number;
  readonly length: number;
  /** Its CRC-32. */
  readonly checksum: number;
}

/** One row of a batch: its new value, or null to delete it. No key appears twice in a batch. */
export interface RowChange {
  readonly key: Uint8Array;
  readonly value: Uint8Array | null;
}

/** The rows of one batch. Must be iterable more than once. */
export interface RowChanges extends Iterable<RowChange> {
  readonly length: number;
  /** A last iteration that frees their memory as it goes. Each row is valid only until the next is requested. */
  consume?(): Iterable<RowChange>;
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
  /** Whether the reader can do without the values of records. */
  readonly allowsGaps?: boolean;
}
