/**
 * @module
 * Evaluates the deletion of a page: a short range, except for its keys that have changed after a given revision.
 */

import { pageBytesMax, pageKeysMax } from "../limits.ts";
import type { KeyRange } from "../rows/keys.ts";
import type { Row } from "../rows/row.ts";
import type { Steps } from "../rows/steps.ts";
import type { Execution } from "./execution.ts";
import { forEachRecord } from "./transaction-run.ts";

/** The keys to delete, with their current rows. Null if the range is too large for a page. */
export function* rowsOfPage(
  { batch, itemsPerStep }: Execution,
  range: KeyRange,
  modRevisionMax: number,
): Steps<readonly Row[] | null> {
  const rows: Row[] = [];
  let keys = 0;
  let bytes = 0;
  const fits = (): boolean => keys <= pageKeysMax && bytes <= pageBytesMax;
  yield* forEachRecord({ itemsPerStep, range, order: "asc", source: batch }, ({ key, value: record }) => {
    keys++;
    bytes += key.length + record.value.length;
    if (record.modRevision <= modRevisionMax) rows.push({ key, value: record.row });
    return fits();
  });
  return fits() ? rows : null;
}
