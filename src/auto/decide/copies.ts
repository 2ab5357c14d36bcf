/**
 * @module
 * What an instance does when another process has its node's identity, because a data directory was copied. Two such
 * processes could each vote, or each lead a cluster of their own.
 */

import { addressOf, describePolls, type HostingPeer, processesOf } from "./survey.ts";
import type { HostedNodeView, InstanceAction, Situation } from "./types.ts";
import { wait } from "./waits.ts";

/** How long two copies wait for the other voters to accept one of them. */
const acceptanceMs = 5_000;

/** The other process with this node's identity. */
export function twinOf(situation: Situation): HostingPeer | undefined {
  const id = situation.node?.id;
  return processesOf(situation).find((peer): peer is HostingPeer => peer.node !== null && peer.node.id === id);
}

/** Null if the node may run as usual. */
export function decideAboutTwin(situation: Situation, node: HostedNodeView): InstanceAction | null {
  const twin = twinOf(situation);
  const isOnlyVoter = node.state === "voter" && node.voters.length === 1;
  if (twin === undefined) {
    // No other voter would reject a copy, so every listed address gets a chance to show one first.
    const isUnchecked = situation.polls.some((poll) => "isPending" in poll) && situation.process.readyAtMs === null;
    return isOnlyVoter && isUnchecked ? { kind: "run", waitsFor: wait("silent-peer", describePolls(situation)) } : null;
  }
  const isRivalled = twin.node.isAccepted && twin.mode !== "halted";
  if (node.isAccepted && !isRivalled) return null;
  // A standby's files hold nothing that the voters lack.
  if (node.state === "standby" || (node.state === "joining" && twin.node.state === "standby"))
    return { kind: "retire" };

  const cause = `${addressOf(situation, twin)} runs the node ${node.id} too: their data directories are copies of one`;
  const advice =
    "Each instance needs a directory of its own that starts empty, so keep it out of images (.dockerignore)";
  if (isRivalled && !node.isAccepted)
    return { kind: "halt", message: `${cause}. The other voters accept that one, so this one stops. ${advice}` };
  // A halt closes the port for a moment. A twin that is starting could miss this process then, and become ready.
  const isStarting =
    situation.process.readyAtMs !== null && twin.processId !== "" && twin.readyAtMs === null && twin.mode === "staying";
  if ((!isOnlyVoter || isStarting) && situation.twinAgeMs < acceptanceMs)
    return { kind: "run", waitsFor: wait("copied-directory", cause) };
  const remedy =
    "Both stop, and no files are deleted. Keep the directory with the current data, and move the other away";
  return { kind: "halt", message: `${cause}. ${remedy}. ${advice}` };
}
