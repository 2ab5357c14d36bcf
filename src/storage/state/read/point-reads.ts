/**
 * @module
 * Point reads that work at any time in a row view, also once its `get` does not.
 */

import { keyName, successorOf } from "../../../kv/rows/keys.ts";
import type { RowReader } from "../../../kv/rows/row.ts";
import { type RowView, ScanRequiredError } from "../state-storage.ts";

export async function readRow(rows: RowView, key: Uint8Array): Promise<Uint8Array | undefined> {
  try {
    return rows.get(key);
  } catch (error) {
    if (!(error instanceof ScanRequiredError)) throw error;
  }
  const cursor = rows.scan({ from: key, to: successorOf(key), order: "asc" });
  try {
    return (await cursor.next(1))[0]?.value;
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
