/**
 * @module
 * Point reads that work at any time in a row view, also once its `get` does not.
 */

import { keyName, successorOf } from "../../../kv/rows/keys.ts";
import type { Row, RowReader } from "../../../kv/rows/row.ts";
import { type RowView, ScanRequiredError } from "../state-storage.ts";

export type PointReader = Pick<RowView, "get" | "getAllowingGaps">;

/** Like `get`, but may leave out large values. */
export function getAllowingGaps(rows: PointReader, key: Uint8Array): Row | undefined {
  return rows.getAllowingGaps ? rows.getAllowingGaps(key) : getComplete(rows, key);
}

function getComplete(rows: RowReader, key: Uint8Array): Row | undefined {
  const value = rows.get(key);
  return value && { key, value };
}

export async function readRow(rows: RowView, key: Uint8Array): Promise<Uint8Array | undefined> {
  return (await readPoint(rows, key, false))?.value;
}

/** Like `readRow`, but may leave out large values if `allowsGaps` is true. */
export async function readPoint(rows: RowView, key: Uint8Array, allowsGaps: boolean): Promise<Row | undefined> {
  try {
    return allowsGaps ? getAllowingGaps(rows, key) : getComplete(rows, key);
  } catch (error) {
    if (!(error instanceof ScanRequiredError)) throw error;
  }
  const cursor = rows.scan({ from: key, to: successorOf(key), order: "asc", allowsGaps });
  try {
    return (await cursor.next(1))[0];
  } finally {
    await cursor.close();
  }
}

/** Runs `compute` again for each row that needs a scan. So it must read few rows, and have no effects. */
export async function withRows<Result>(rows: RowView, compute: (reader: RowReader) => Result): Promise<Result> {
  const loaded = new Map<string, Uint8Array | undefined>();
  const get = (key: Uint8Array) => (loaded.has(keyName(key)) ? loaded.get(keyName(key)) : rows.get(key));
  for (;;) {
    try {
      return compute({ get });
    } catch (error) {
      if (!(error instanceof ScanRequiredError)) throw error;
      loaded.set(keyName(error.key), await readRow(rows, error.key));
    }
  }
}
