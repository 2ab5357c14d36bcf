/**
 * @module
 * A whole chunk of history, decoded at once.
 */

import { changesOfChunk, type DecodedChange, decodeChange, summarizeChunk } from "../../../src/kv/rows/history.ts";
import { RecordFinder } from "../../../src/kv/rows/history-index.ts";
import type { Crc32 } from "../../../src/kv/rows/record.ts";
import type { RowReader } from "../../../src/kv/rows/row.ts";

export interface Chunk {
  readonly time: number;
  readonly changes: readonly DecodedChange[];
}

/**
 * Verifies the chunk, and every record of its changes. `rows` is the state, for the records that the chunk omits. Throws
 * `RecordFormatError`.
 */
export function decodeChunk(
  rowKey: Uint8Array,
  row: Uint8Array,
  crc32: Crc32,
  rows: RowReader = { get: () => undefined },
): Chunk {
  const { time } = summarizeChunk(rowKey, row, crc32);
  const records = new RecordFinder(rows);
  return { time, changes: Array.from(changesOfChunk(rowKey, row), (change) => decodeChange(change, records, crc32)) };
}
