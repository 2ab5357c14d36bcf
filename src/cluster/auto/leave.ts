/**
 * @module
 * How a closing instance leaves its cluster. The leader decides on the removal. This only tells whether waiting for it
 * can succeed, so that a cluster whose instances all stop does not keep each of them for the full time.
 */

import { sleep } from "../../base/async/timer.ts";
import { leaveMsMax } from "../options/defaults.ts";
import type { Poll } from "./decide/instance.ts";
import type { HostedNode } from "./hosted-node.ts";

const checkMs = 100;
const promotionMsMax = 2_000;
/** The time for a listed instance that is no voter and has not responded yet: it is silent while its node starts. */
const unseenGraceMs = 2_000;

export interface Departure {
  readonly node: Pick<HostedNode, "id" | "clusterId" | "observation" | "isRunning" | "observe" | "leave">;
  readonly name: string;
  readonly expect: number;
  readonly electionTimeoutMs: number;
  /** Polls the other listed instances again. */
  readonly poll: () => Promise<readonly Poll[]>;
}

/** Resolves with null once the removal is committed, or with the reason why the node stays a member. */
export async function leave(departure: Departure): Promise<string | null> {
  const { node } = departure;
  const cancellation = new AbortController();
  const timer = setTimeout(() => cancellation.abort(`it was not removed within ${leaveMsMax / 1_000} s`), leaveMsMax);
  let removal: Promise<boolean> | undefined;
  let possibleAtMs = performance.now();
  let hadSuccessor = false;
  while (!cancellation.signal.aborted) {
    const [polls] = await Promise.all([departure.poll(), node.observe()]);
    if (!node.isRunning) cancellation.abort("its node has stopped");
    // A successor falls silent while its node starts.
    hadSuccessor ||= hasSuccessor(departure, polls);
    const obstacle = obstacleOf(departure, polls, hadSuccessor);
    if (obstacle === null) {
      possibleAtMs = performance.now();
      removal ??= node.leave(cancellation.signal).finally(() => cancellation.abort("its node has stopped"));
    } else if (performance.now() - possibleAtMs >= obstacle.graceMs) {
      cancellation.abort(obstacle.reason);
    }
    await sleep(checkMs, cancellation.signal);
  }
  clearTimeout(timer);
  if ((await removal) !== true) return String(cancellation.signal.reason);
  if (hadSuccessor) await awaitSuccessor(departure);
  return null;
}

/** In a replacement, the leader promotes the successor right after the removal. Waits until that shows. */
async function awaitSuccessor({ node, expect, poll }: Departure): Promise<void> {
  const deadlineMs = performance.now() + promotionMsMax;
  while (performance.now() < deadlineMs) {
    const nodes = (await poll()).flatMap((each) => ("status" in each ? (each.status.node ?? []) : []));
    if (nodes.filter(({ clusterId, state }) => clusterId === node.clusterId && state === "voter").length >= expect)
      return;
    await sleep(checkMs);
  }
}

/** Why the leader cannot remove this node now, and how long that may last before the node gives up. */
function obstacleOf(
  departure: Departure,
  polls: readonly Poll[],
  hadSuccessor: boolean,
): { readonly reason: string; readonly graceMs: number } | null {
  const { node, expect, electionTimeoutMs } = departure;
  const { state, hasLeader, members } = node.observation;
  if (state === "dropped" || state === "noFreeSlot") return null;
  const voters = members.filter(({ id, role }) => id !== node.id && role === "voter").length;
  if (state === "voter" && voters < expect && !hadSuccessor) {
    const reason = `expect is ${expect}, and no other instance can take its place`;
    return { reason, graceMs: polls.length > voters ? unseenGraceMs : 0 };
  }
  // A removed node has no leader, and may still be waiting for a member to confirm its removal.
  const seesLeader = (poll: Poll): boolean =>
    "status" in poll && poll.status.node?.clusterId === node.clusterId && poll.status.node.hasLeader;
  return hasLeader || polls.some(seesLeader)
    ? null
    : { reason: "the cluster has no leader", graceMs: 4 * electionTimeoutMs };
}

/** Whether an instance that stays could become a voter. A closing one without a node no longer responds. */
function hasSuccessor({ node, name }: Departure, polls: readonly Poll[]): boolean {
  const { members } = node.observation;
  if (members.some(({ role, healthy, leaving }) => role === "learner" && healthy && !leaving)) return true;
  return polls.some((poll) => {
    if (!("status" in poll) || poll.status.name !== name) return false;
    const { stage, node: peerNode } = poll.status;
    if (stage.kind === "settled" && stage.clusterId !== node.clusterId) return false;
    // A voter that restarts is "joining" for a moment, and a newcomer at a voter's address only replaces that one.
    if (members.some(({ role, httpAddr }) => role === "voter" && httpAddr === poll.status.httpAddr)) return false;
    return peerNode === null || peerNode.state === "joining";
  });
}
