/**
 * @module
 * Whether the cluster could lose a voter, which a newcomer waits for.
 *
 * The leader takes an election timeout to notice a dead voter, and a deploy may kill the next one sooner. So a voter
 * counts only if it has itself responded to this process.
 */

import { describePolls, nodesOf } from "./survey.ts";
import type { Situation } from "./types.ts";
import { type Wait, wait } from "./waits.ts";

/** Why a newcomer is not ready yet, or null. */
export function awaitedResilience(situation: Situation, clusterId: string): Wait | null {
  if (!situation.isNewcomer || situation.options.expect === 1 || toleratesLoss(situation, clusterId)) return null;
  return wait("not-resilient", `${describePolls(situation)}; the cluster could not yet lose a voter`);
}

function toleratesLoss(situation: Situation, clusterId: string): boolean {
  const { node, options, process } = situation;
  const own = node === null ? [] : [{ node, raftAddr: options.raftAddr, mode: process.mode }];
  const witnesses = [...own, ...nodesOf(situation, clusterId)].filter(
    (each) => each.node.hasLeader && each.mode === "staying",
  );
  const live = witnesses.filter((each) => each.node.state === "voter");
  if (!live.some((each) => each.node.toleratesLoss)) return false;
  const addresses = new Set(live.map(({ raftAddr }) => raftAddr));
  const hasSpare = (count: number, voters: number): boolean => (count - 1) * 2 > voters;
  // Reports of different age may name different voters. A node that has just joined names none.
  const reports = witnesses.map((each) => each.node.voters).filter((voters) => voters.length > 0);
  return reports.every((voters) => hasSpare(new Set(voters.filter((one) => addresses.has(one))).size, voters.length));
}
