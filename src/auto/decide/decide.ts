/**
 * @module
 * The next step of an instance of `auto`, as a pure function of its situation (docs/architecture/auto.md).
 */

import { votersMax } from "../../raft/members/policy.ts";
import { decideAboutTwin } from "./copies.ts";
import { holdsNoData, isForgotten } from "./forgetting.ts";
import { candidatesOf, decideEmpty, decidePromised, writeStage } from "./founding.ts";
import { arrivalIn, expectsRecovery, newVoterMark, outageMsMin } from "./late-deploy.ts";
import { awaitedResilience } from "./resilience.ts";
import { recoveredLineage } from "./restore.ts";
import { awaitedStandbys, entryPoints, needsSlot, slotFor } from "./slots.ts";
import { addressOf, describePolls, knowsLeader, outdatedPeers, outlastsRestart, peersOf } from "./survey.ts";
import {
  type Expect,
  type HostedNodeView,
  type InstanceAction,
  type InstanceStatus,
  identityOf,
  type SettledStage,
  type Situation,
} from "./types.ts";
import { wait } from "./waits.ts";

type SettledPeer = InstanceStatus & { readonly stage: SettledStage };

export function decide(situation: Situation): InstanceAction {
  const { options, record, node } = situation;
  const { stage } = record;
  if (record.name !== options.name) {
    return { kind: "reject", message: `the data directory belongs to "${record.name}", not to "${options.name}"` };
  }
  if (stage.kind === "settled" && stage.expect !== options.expect) return rejectExpect(stage.expect, situation);
  if (node !== null) return withArrival(situation, decideWithNode(situation, node));
  if (stage.kind === "settled") return withArrival(situation, decideWithoutNode(situation, stage));
  if (stage.kind === "promised") return decidePromised(situation, stage);
  return decideWithoutCluster(situation);
}

/** Before the action, records that a newcomer has seen a leader, or is about to be ready. */
function withArrival(situation: Situation, action: InstanceAction): InstanceAction {
  const { record, lastArrival } = situation;
  if (record.stage.kind !== "settled" || action.kind === "write") return action;
  const { arrival, joinedAtMs, ...stage } = record.stage;
  const isReady = "waitsFor" in action && action.waitsFor === null;
  if (arrival === undefined) {
    // The voters may stop while `joinedAtMs` is written, so that the instance never becomes ready.
    const isLate = joinedAtMs !== undefined && lastArrival !== undefined && !isReady && !knowsLeader(situation);
    return isLate ? writeStage(record, { ...stage, arrival: lastArrival }) : action;
  }
  if (isReady) return writeStage(record, { ...stage, joinedAtMs: situation.wallMs });
  const hasFoundLeader = arrival === "withoutLeader" && arrivalIn(situation, stage.clusterId).arrival === "withLeader";
  return hasFoundLeader ? writeStage(record, { ...stage, arrival: "withLeader" }) : action;
}

function decideWithoutCluster(situation: Situation): InstanceAction {
  const peers = currentPeers(situation);
  const [first] = peers;
  if (first === undefined) return followOutdated(situation) ?? decideEmpty(situation);
  const alarm = alarmOf(situation);
  if (alarm !== null) return wait("two-clusters", alarm);
  const { clusterId, expect } = first.stage;
  if (isForgotten(situation, clusterId) && !peers.some(({ node }) => node?.state === "voter" && node.hasLeader)) {
    const reason = `${addressOf(situation, first)} still holds data of the cluster ${clusterId}, which was given up`;
    return wait("given-up", `${describePolls(situation)}; ${reason}. Its log says how to go on`);
  }
  return expect === situation.options.expect ? follow(situation, first.stage) : rejectExpect(expect, situation);
}

/** The instance cannot join the cluster of an outdated peer. It records it, so that it founds no empty one in its place. */
function followOutdated(situation: Situation): InstanceAction | null {
  for (const { stage } of outdatedPeers(situation)) {
    if (stage.kind !== "settled" || isForgotten(situation, stage.clusterId)) continue;
    return stage.expect === situation.options.expect ? follow(situation, stage) : rejectExpect(stage.expect, situation);
  }
  return null;
}

/** What the instance shows to its peers. */
export function instanceStatusOf(situation: Situation): InstanceStatus {
  const { record, outage } = situation;
  const { name, id, round, stage, forgot, replacing } = record;
  const node = shownNode(situation);
  const { expect, httpAddr, raftAddr } = situation.options;
  const candidates = candidatesOf(situation);
  const wantsSlot = needsSlot(situation);
  const backups = stage.kind === "settled" ? undefined : situation.backups;
  const shown = { name, id, round, stage, expect, httpAddr, raftAddr, candidates, wantsSlot, node };
  const restores = situation.backups !== undefined;
  const optional = { ...(forgot && { forgot }), ...(replacing && { replacing }), ...(outage && { outage }) };
  return {
    ...shown,
    restores,
    ...optional,
    ...newVoterMark(situation),
    ...(backups && { backups }),
    ...situation.process,
  };
}

/** A closing voter shows its slot as free, so that instances without a node prepare to take it. */
function shownNode({ node, process, record: { stage } }: Situation): HostedNodeView | null {
  if (stage.kind === "settled" && stage.stop !== undefined) return null;
  if (node?.state !== "voter" || process.mode !== "closing") return node;
  return { ...node, toleratesLoss: false, freeSlots: Math.max(1, node.freeSlots) };
}

/** The error to log if there are two clusters of this name. Each keeps running. */
export function alarmOf(situation: Situation): string | null {
  const { name, stage } = situation.record;
  const places = new Map(currentPeers(situation).map((peer) => [peer.stage.clusterId, addressOf(situation, peer)]));
  if (stage.kind === "settled") places.set(stage.clusterId, "this instance");
  if (places.size < 2) return null;
  const clusters = [...places].map(([clusterId, place]) => `${clusterId} (${place})`).sort();
  return (
    `${places.size} clusters have the name "${name}": ${clusters.join(", ")}. They never merge. ` +
    "Keep one: stop the instances of the others, and move their data directories away. Those may hold writes that it lacks"
  );
}

function decideWithNode(situation: Situation, node: HostedNodeView): InstanceAction {
  const { record, options } = situation;
  const { stage } = record;
  if (stage.kind !== "settled" || stage.clusterId !== node.clusterId) {
    // The node was created by `balsa recover` or without `auto`, or the record was lost.
    const replaces = stage.kind === "settled" ? stage.clusterId : null;
    const { clusterId } = node;
    const { claim, ...unclaimed } = record;
    const claimed = claim?.clusterId === clusterId ? claim.lineage : undefined;
    return writeStage(claimed === undefined ? record : unclaimed, {
      kind: "settled",
      clusterId,
      expect: options.expect,
      replaces,
      founding: null,
      hadNode: true,
      lineage: claimed ?? recoveredLineage(stage.kind === "settled" ? stage.lineage : undefined, situation),
      ...(claimed && { isFirstStart: true }),
    });
  }
  if (!stage.hadNode) return writeStage(record, { ...stage, founding: null, hadNode: true });
  if (node.state === "dropped" || node.state === "noFreeSlot") return { kind: "retire" };
  const aboutTwin = decideAboutTwin(situation, node);
  if (aboutTwin !== null) return aboutTwin;
  if (!node.hasLeader) return { kind: "run", waitsFor: wait("no-leader", describeNoLeader(situation, stage)) };
  const { isFirstStart, ...started } = stage;
  if (isFirstStart) return writeStage(record, started);
  // With fewer voters, a standby is about to be promoted.
  const hasItsRole = node.state === "voter" || (node.isCaughtUp && node.voters.length === votersMax);
  return {
    kind: "run",
    waitsFor: hasItsRole
      ? awaitedResilience(situation, stage.clusterId)
      : wait("catching-up", "this node is catching up"),
  };
}

function decideWithoutNode(situation: Situation, stage: SettledStage): InstanceAction {
  const { record } = situation;
  if (stage.hadNode) return writeStage({ ...record, round: record.round + 1 }, withoutNode(stage));
  const successor = currentPeers(situation).find((peer) => peer.stage.replaces === stage.clusterId);
  const hasLeader = entryPoints(situation, stage.clusterId).some(({ node }) => node.hasLeader);
  if (successor !== undefined && !hasLeader) return follow(situation, successor.stage);
  const { clusterId, founding } = stage;
  const voter = founding?.voters.find(({ id }) => id === record.id);
  if (founding !== null && voter !== undefined) {
    return { kind: "found", founding, identity: { nodeId: voter.nodeId, incarnation: voter.incarnation } };
  }

  const addresses = entryPoints(situation, clusterId).map((peer) => addressOf(situation, peer));
  if (addresses.length === 0) return wait("no-leader", describeNoLeader(situation, stage));
  const slot = slotFor(situation, clusterId);
  if (slot !== null) {
    // Not derived from the record, which may be a copy or an old backup: its identity could be that of a voter.
    const identity = identityOf({ id: situation.unusedId, round: record.round });
    return { kind: "join", clusterId, addresses, identity, ...slot };
  }
  const waitsFor = awaitedResilience(situation, clusterId) ?? awaitedStandbys(situation, clusterId);
  return { kind: "client", addresses, waitsFor };
}

function follow(situation: Situation, followed: SettledStage): InstanceAction {
  const { replacing: _replacing, ...record } = situation.record;
  const { forgot, ...remembering } = record;
  const { arrival: _arrival, joinedAtMs: _joinedAtMs, ...stage } = withoutNode(followed);
  const arrival = arrivalIn(situation, stage.clusterId);
  return writeStage(forgot === stage.clusterId ? remembering : record, { ...stage, founding: null, ...arrival });
}

function withoutNode({ stop: _stop, isFirstStart: _isFirstStart, ...stage }: SettledStage): SettledStage {
  return { ...stage, hadNode: false };
}

function describeNoLeader(situation: Situation, stage: SettledStage): string {
  const voter = entryPoints(situation, stage.clusterId).find(({ node }) => node.hasLeader);
  if (voter !== undefined)
    return `${describePolls(situation)}; ${addressOf(situation, voter)} has a leader, but this node has none yet`;
  if (outdatedPeers(situation).length > 0) return describePolls(situation);
  const state = `${describePolls(situation)}; the cluster has no leader`;
  if (expectsRecovery(situation, stage.clusterId)) {
    // From then on, `announce` adds how far the recovery is.
    if (situation.leaderlessMs >= outageMsMin) return state;
    return `${state}. If that lasts ${outageMsMin / 1_000} s, an automatic recovery is due: keep the instances running`;
  }
  if (showsMajority(situation, stage)) return state;
  const advice = `${state}, and needs a majority of its voters to run on their directories`;
  if (!outlastsRestart(situation, situation.leaderlessMs)) {
    const isNew = situation.foundedClusterId === stage.clusterId;
    if (isNew) return `${state} yet: it is new, and waits for its voters to start their nodes`;
    const hasPolledAll = situation.polls.length > 0 && situation.polls.every((poll) => !("isPending" in poll));
    return hasPolledAll ? advice : `${describePolls(situation)}; this instance knows no leader yet`;
  }
  return `${advice}. Only if a majority has lost its disks for good, run \`balsa recover --endpoints URL\` with the URL of a remaining instance`;
}

/** Whether a majority of the voters probably runs, so that an election is enough. */
function showsMajority(situation: Situation, { clusterId }: SettledStage): boolean {
  const { options, polls, node } = situation;
  const isVoter = (peer: InstanceStatus): boolean => peer.node?.clusterId === clusterId && peer.node.state === "voter";
  // A founder has no node until it has restored the backup, which can take minutes.
  const isFounder = ({ stage }: InstanceStatus) => stage.kind === "settled" && stage.founding?.clusterId === clusterId;
  const others = peersOf(situation).filter((peer) => isVoter(peer) || isFounder(peer));
  if (node?.state !== "voter") return others.length * 2 > (node?.voters.length || votersMax);
  if (node.voters.length > 0) return (others.length + 1) * 2 > node.voters.length;
  return (others.length + 1) * 2 > Math.min(Math.max(options.expect, polls.length), votersMax);
}

function rejectExpect(expect: Expect, { options }: Situation): InstanceAction {
  const message = `the cluster "${options.name}" was created with expect ${expect}, not ${options.expect}`;
  return { kind: "reject", message };
}

/** The peers that belong to a cluster, except those without data whose cluster was replaced or given up. */
function currentPeers(situation: Situation): SettledPeer[] {
  const peers = peersOf(situation)
    .filter((peer): peer is SettledPeer => peer.stage.kind === "settled")
    // An outdated response of this process may show its previous id.
    .filter(({ processId }) => processId !== situation.process.processId)
    .filter((peer) => !holdsNoData(peer) || !isForgotten(situation, peer.stage.clusterId));
  const replaced = [situation.record, ...peers].map(({ stage }) => (stage.kind === "settled" ? stage.replaces : null));
  return peers.filter(({ stage, node }) => node !== null || !replaced.includes(stage.clusterId));
}
