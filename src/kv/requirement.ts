/**
 * @module
 * The cluster version that a transaction needs, beyond the lowest one in which writes are proposed.
 *
 * A transaction waits for that version. It is rejected 2 s after a read barrier has shown that the node is not merely
 * behind.
 */

import type { Transaction } from "./transaction.ts";

/** The highest `clusterVersion` of a put in any branch; 0 if none has one. */
export function requiredVersionOf({ success, failure }: Transaction): number {
  let highest = 0;
  for (const operation of success.concat(failure)) {
    if (operation.kind === "txn") highest = Math.max(highest, requiredVersionOf(operation.transaction));
    if (operation.kind === "put") highest = Math.max(highest, operation.clusterVersion ?? 0);
  }
  return highest;
}
