/**
 * @module
 * A read view of a simulated state. It reads the live rows, since no simulated time passes while it is in use.
 */

import { metaKey } from "../../../src/kv/rows/keys.ts";
import type { Scan } from "../../../src/kv/rows/row.ts";
import type { Row, RowCursor, RowView } from "../../../src/storage/state/state-storage.ts";
import type { StateRows } from "./node/state-disk.ts";

export function rowViewOf(rows: StateRows): RowView {
  // Every batch rewrites this row.
  const initialMeta = rows.get(metaKey);
  const scan = ({ from, to, order }: Scan): RowCursor => {
    let rest: readonly Row[] | null = null;
    return {
      next(rowsMax) {
        if (rows.get(metaKey) !== initialMeta) throw new Error("the state changed while a view was being read");
        rest ??= order === "desc" ? rows.rows(from, to).toReversed() : rows.rows(from, to);
        const read = rest.slice(0, rowsMax);
        rest = rest.slice(rowsMax);
        return Promise.resolve(read);
      },
      close: () => Promise.resolve(),
    };
  };
  return { get: (key) => rows.get(key), scan, close: () => Promise.resolve() };
}
