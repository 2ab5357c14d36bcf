/**
 * @module
 * The cluster version that a transaction needs, beyond the lowest one in which writes are proposed.
 *
 * A transaction waits for that version. It is rejected 2 s after a read barrier has shown that the node is not merely
 * behind.
 */

import { groupRateClusterVersion } from "../base/queue-format.ts";
import { countComparesClusterVersion } from "./limits.ts";
import { parseTicket } from "./queue/tickets.ts";
import type { Transaction } from "./transaction.ts";

export interface Requirement {
  readonly version: number;
  /** What needs it, in the plural. */
  readonly feature: string;
}

const groupRates: Requirement = { version: groupRateClusterVersion, feature: "the rates of groups" };
const countCompares: Requirement = { version: countComparesClusterVersion, feature: "tx.list and compares of ranges" };

/** The highest requirement in any branch. Undefined if there is none. */
export function requirementOf({ compares, success, failure }: Transaction): Requirement | undefined {
  let highest = compares.some((compare) => "range" in compare) ? countCompares : undefined;
  for (const operation of success.concat(failure)) {
    if (operation.kind === "txn") highest = higherOf(highest, requirementOf(operation.transaction));
    if (operation.kind !== "put") continue;
    if (operation.track && parseTicket(operation)?.rateMax !== undefined) highest = higherOf(highest, groupRates);
    const version = operation.clusterVersion;
    if (version !== undefined) highest = higherOf(highest, { version, feature: "the options of this call" });
  }
  return highest;
}

/** Returns the requirement with the higher version, or `one` if the versions are equal. */
function higherOf(one: Requirement | undefined, other: Requirement | undefined): Requirement | undefined {
  return (other?.version ?? 0) > (one?.version ?? 0) ? other : one;
}
