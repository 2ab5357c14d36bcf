import type { Row } from "../../../../src/kv/rows/row.ts";
import { BlockRows } from "../../../../src/storage/snapshot/format.ts";

/** Packs all rows into one buffer. */
export function packRows(rows: readonly Row[]): Uint8Array<ArrayBuffer> {
  const packed = new BlockRows(0);
  for (const row of rows) packed.add(row);
  return packed.bytes.slice();
}
