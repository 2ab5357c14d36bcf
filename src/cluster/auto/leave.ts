/**
 * @module
 * How a closing instance leaves its cluster. The leader decides on the removal. This only tells whether waiting for it
 * can succeed, so that a cluster whose instances all stop does not keep each of them for the full time.
 */

import { sleep } from "../../base/async/timer.ts";
import type { Observation } from "../join/managed-member.ts";
import { leaveMsMax } from "../options/defaults.ts";
import type { Poll } from "./decide/instance.ts";
import type { HostedNode } from "./hosted-node.ts";

const checkMs = 100;
/** A starting instance does not respond while its port passes from the main thread to its node. */
const startingMs = 2_000;

export interface Departure {
  readonly node: HostedNode;
  readonly name: string;
  readonly expect: number;
  readonly electionTimeoutMs: number;
  /** Polls the other listed instances again. */
  poll(): Promise<readonly Poll[]>;
}

/** Resolves with null once the removal is committed, or with the reason why the node stays a member. */
export async function leave(departure: Departure): Promise<string | null> {
  const { node } = departure;
  const cancellation = new AbortController();
  const timer = setTimeout(() => cancellation.abort(`it was not removed within ${leaveMsMax / 1_000} s`), leaveMsMax);
  let removal: Promise<boolean> | undefined;
  let possibleAtMs = performance.now();
  while (!cancellation.signal.aborted) {
    const [polls] = await Promise.all([departure.poll(), node.observe()]);
    if (!node.isRunning) cancellation.abort("its node has stopped");
    const obstacle = obstacleToLeaving(departure, node.observation, polls);
    if (obstacle === null) {
      possibleAtMs = performance.now();
      removal ??= node.leave(cancellation.signal).finally(() => cancellation.abort("its node has stopped"));
    } else if (performance.now() - possibleAtMs >= obstacle.graceMs) {
      cancellation.abort(obstacle.reason);
    }
    await sleep(checkMs, cancellation.signal);
  }
  clearTimeout(timer);
  return (await removal) === true ? null : String(cancellation.signal.reason);
}

/** Why the leader cannot remove this node now, and how long that may last before the node gives up. */
export function obstacleToLeaving(
  {
    node,
    name,
    expect,
    electionTimeoutMs,
  }: Omit<Departure, "poll" | "node"> & { node: Pick<HostedNode, "id" | "clusterId"> },
  { state, hasLeader, members }: Observation,
  polls: readonly Poll[],
): { readonly reason: string; readonly graceMs: number } | null {
  if (state === "dropped" || state === "noFreeSlot") return null;
  const others = members.filter(({ id }) => id !== node.id);
  const hasSuccessor =
    others.some(({ role, healthy, leaving }) => role === "learner" && healthy && !leaving) ||
    polls.some((poll) => {
      if (!("status" in poll) || poll.status.name !== name) return false;
      const { stage, node: peerNode } = poll.status;
      if (stage.kind === "settled" && stage.clusterId !== node.clusterId) return false;
      return peerNode?.state !== "voter";
    });
  if (state === "voter" && others.filter(({ role }) => role === "voter").length < expect && !hasSuccessor) {
    const reason = `expect is ${expect}, and no other instance can take its place`;
    return { reason, graceMs: polls.length > others.length ? startingMs : 0 };
  }
  return hasLeader ? null : { reason: "the cluster has no leader", graceMs: 4 * electionTimeoutMs };
}
