/**
 * @module
 * Describes how many further voters a cluster can lose.
 */

import type { ListedMember } from "../../../../client/api/members.ts";
import { plural } from "../../../../client/inspect/format.ts";

/** `matchIndex` is null while the voter's health is unknown. */
export type VoterHealth = Pick<ListedMember, "id" | "healthy" | "matchIndex">;

/** Completes "The cluster has …", as in `3 voters and survives the loss of 1`. */
export function describeQuorum(voters: readonly VoterHealth[]): string {
  const count = plural(voters.length, "voter");
  if (voters.some(({ matchIndex }) => matchIndex === null)) return `${count}, whose health is unknown`;
  const unhealthy = voters.filter(({ healthy }) => !healthy).map(({ id }) => id);
  const losses = Math.floor((voters.length - 1) / 2) - unhealthy.length;
  if (unhealthy.length === 0)
    return `${count} and survives ${losses === 0 ? "no loss of a voter" : `the loss of ${losses}`}`;
  const start = `${count}. While ${unhealthy.join(", ")} ${unhealthy.length === 1 ? "is" : "are"} unhealthy, it`;
  if (losses < 0) return `${start} has no healthy majority`;
  return `${start} survives ${losses === 0 ? "no further loss" : `the loss of ${losses} more`}`;
}
