/**
 * @module
 * The cluster version that a transaction needs, beyond the lowest one in which writes are proposed.
 *
 * A transaction waits for that version. It is rejected 2 s after a read barrier has shown that the node is not merely
 * behind.
 */

import { groupRateClusterVersion } from "../base/queue-format.ts";
import { countComparesClusterVersion, groupsClusterVersion } from "./limits.ts";
import { ticketOf } from "./queue/tickets.ts";
import { isWide, sizeOf, type Transaction, type TransactionOperation } from "./transaction.ts";

export interface Requirement {
  readonly version: number;
  /** What needs it, in the plural. */
  readonly feature: string;
}

export const wideTransactions: Requirement = {
  version: groupsClusterVersion,
  feature: "transactions of more than 128 operations or compares",
};

const countCompares: Requirement = { version: countComparesClusterVersion, feature: "tx.list and compares of ranges" };

/** The highest requirement in any branch. Undefined if there is none. */
export function requirementOf(transaction: Transaction): Requirement | undefined {
  return higherOf(requirementOfParts(transaction), isWide(sizeOf(transaction)) ? wideTransactions : undefined);
}

function requirementOfParts({ compares, success, failure }: Transaction): Requirement | undefined {
  let highest = compares.some((compare) => "range" in compare) ? countCompares : undefined;
  for (const operation of success.concat(failure)) {
    if (operation.kind === "txn") highest = higherOf(highest, requirementOfParts(operation.transaction));
    if (operation.kind !== "put") continue;
    highest = higherOf(highest, requirementOfPut(operation));
    const version = operation.clusterVersion;
    if (version !== undefined) highest = higherOf(highest, { version, feature: "the options of this call" });
  }
  return highest;
}

/** The rules are in descending order of their versions. */
function requirementOfPut(put: Extract<TransactionOperation, { kind: "put" }>): Requirement | undefined {
  if (put.track && ticketOf(put)?.rateMax !== undefined)
    return { version: groupRateClusterVersion, feature: "the rates of groups" };
  if (put.track) return { version: groupsClusterVersion, feature: "groups and batches" };
  return undefined;
}

/** Returns the requirement with the higher version, or `one` if the versions are equal. */
function higherOf(one: Requirement | undefined, other: Requirement | undefined): Requirement | undefined {
  return (other?.version ?? 0) > (one?.version ?? 0) ? other : one;
}
