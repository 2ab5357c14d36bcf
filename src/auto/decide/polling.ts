/**
 * @module
 * How often an instance polls, and which peers. Every instance polls, so the cost grows with the square of their number.
 */

import { votersMax } from "../../raft/members/policy.ts";
import { latestStatus } from "./survey.ts";
import { type Poll } from "./types.ts";

export interface Poller {
  readonly hasNode: boolean;
  /** Whether the instance is not ready yet, or sees a slot for itself. */
  readonly needsSlot: boolean;
}

/** The time between two rounds among `count` instances. `usualMs` is the shortest for an instance that is not eager. */
export function pollPauseMs(count: number, isEager: boolean, usualMs: number): number {
  return isEager ? Math.min(Math.max(50, 15 * count), 1_000) : Math.min(Math.max(usualMs, 50 * count), 4_000);
}

/** Selects the peers that each round polls, given the `polls` of this cluster's nodes. The others take turns. */
export function urgentPolls(polls: readonly Poll[], { hasNode, needsSlot }: Poller): (poll: Poll) => boolean {
  const leading = polls.flatMap((poll) =>
    "status" in poll && poll.status.node?.hasLeader === true ? [poll.status] : [],
  );
  const mayJoin = needsSlot || leading.some(({ node }) => node !== null && node.freeSlots > 0);
  // Instances without a node matter only to find a cluster, and to agree on who takes a free slot.
  if (leading.length === 0 || (!hasNode && mayJoin)) return () => true;
  const voters = leading.filter(({ node, mode }) => node?.state === "voter" && mode === "staying");
  const needsStandbys = mayJoin || new Set(voters.map(({ raftAddr }) => raftAddr)).size < votersMax;
  return (poll) => {
    const status = latestStatus(poll);
    // An address that has never responded may bring a copy of this directory, or hold the cluster version back.
    if (status === undefined) return true;
    if (status.node === null) return false;
    return needsStandbys || !("status" in poll) || status.node.state !== "standby" || !status.node.isCaughtUp;
  };
}
