/**
 * @module
 * How empty instances found a cluster once they have passed `gates.ts` (docs/architecture/auto.md). One proposes, and
 * all promise. The voters then agree by single-decree Paxos on whether the founding takes place. No node exists before
 * they have.
 *
 * An instance that cannot read cluster version 18 blocks a founding and a recovery. An empty instance settles in the
 * cluster of such a peer without joining, and so founds no empty one later.
 */

import { votersMax } from "../../raft/members/policy.ts";
import { compareProgress, parseBackupName, rankBackups } from "./backup-name.ts";
import { obstacleToEmptyStart, obstacleToFounding } from "./gates.ts";
import { replacedClusterId } from "./late-deploy.ts";
import { foundedLineage, type RestorePlan, restorePlan } from "./restore.ts";
import { addressOf, byId, describePolls, latestStatus, outlastsRestart, peersOf } from "./survey.ts";
import {
  connectionRefused,
  type FoundingProposal,
  type InstanceAction,
  type InstanceRecord,
  type InstanceStatus,
  identityOf,
  type Participant,
  type Promised,
  type Situation,
  type Vote,
} from "./types.ts";
import { wait } from "./waits.ts";

/** How long a voter keeps showing the outcome to the others before it starts its node. */
const outcomeShownMs = 500;

/** Instances that start together refuse connections for a while, which needs no advice. */
const adviceDelayMs = 10_000;

const firstDeployAdvice =
  "A new cluster needs every listed peer, and one that refuses may be starting, stopped, listed with a wrong port, " +
  "or running without Balsa. Only if this app has never run Balsa, list just the instances with Balsa, and start " +
  'them together: see "The first deploy" in docs/operate/deploys.md';

/** How long a voter waits for progress. It grows with each attempt, so that slow polls cannot prevent a founding. */
function timeoutMs(attempt: number): number {
  return 2_000 * Math.min(attempt, 5);
}

/** For an empty instance whose peers know no cluster. */
export function decideEmpty(situation: Situation): InstanceAction {
  const { record } = situation;
  const peers = peersOf(situation);
  const candidates = candidatesOf(situation);
  const offer = peers
    .flatMap(({ stage }) => (stage.kind === "promised" ? [stage.founding] : []))
    .find((founding) => roundIn(founding, record) === record.round);
  if (offer !== undefined) {
    const isAcceptable =
      sameIds(candidates, participantsOf(offer)) &&
      acceptsOrigin(situation, offer) &&
      offer.replaces === replacedClusterId(situation);
    return isAcceptable ? promise(record, offer) : nextRound(record);
  }
  if (candidates === null) {
    const obstacle = obstacleToFounding(situation) ?? wait("agreeing", describePolls(situation));
    return mayBeFirstDeploy(situation) ? wait(obstacle.code, `${obstacle.reason}. ${firstDeployAdvice}`) : obstacle;
  }
  for (const peer of peers) {
    const delay = delayBy(peer, candidates);
    if (delay !== null) return wait("agreeing", `${describePolls(situation)}; ${addressOf(situation, peer)} ${delay}`);
  }
  const plan = situation.backups === undefined ? null : restorePlan(situation, peers);
  if ((plan?.holders[0] ?? candidates[0]?.id) === record.id) return promise(record, proposal(situation, peers, plan));
  return wait("agreeing", `${describePolls(situation)}; one of them is about to propose a new cluster`);
}

/** The listed instances, sorted by id, or null if this instance must not found a cluster with them now. */
export function candidatesOf(situation: Situation): Participant[] | null {
  if (situation.record.stage.kind === "settled" || obstacleToFounding(situation) !== null) return null;
  return [situation.record, ...peersOf(situation)].map(({ id, round }) => ({ id, round })).sort(byId);
}

/** Whether the proposal starts from a backup at least as advanced as all that this instance sees, and can load it. */
export function acceptsOrigin(situation: Situation, { voters, lineage }: FoundingProposal): boolean {
  const { backups, record } = situation;
  const name = lineage?.restore?.backup ?? null;
  if (backups === undefined) return name === null;
  const [best] = rankBackups(backups.names);
  const offered = name === null ? null : parseBackupName(name);
  if (offered === null) return best === undefined && obstacleToEmptyStart(situation) === null;
  if (voters.some(({ id }) => id === record.id) && backups.verified !== name) return false;
  const [first] = rankBackups([...backups.names, offered.name]).filter((each) => each.name === name);
  return best === undefined || (first !== undefined && compareProgress(first, best) >= 0);
}

/** Whether a peer may run without Balsa. Any sign of an earlier cluster rules it out: a shorter list could hide voters. */
function mayBeFirstDeploy({ options, record, backups, destination, polls, ageMs }: Situation): boolean {
  const instances = [record, ...polls.flatMap((poll) => latestStatus(poll) ?? [])];
  const hadCluster =
    instances.some(({ stage, forgot }) => stage.kind === "settled" || forgot !== undefined) ||
    (backups?.names.length ?? 0) > 0 ||
    destination?.isInUse === true;
  const mayStartEmpty = options.found && destination?.config.mayStartEmpty !== false;
  if (hadCluster || !mayStartEmpty || ageMs < adviceDelayMs) return false;
  return polls.some((poll) => "failure" in poll && poll.failure === connectionRefused && poll.last === undefined);
}

function delayBy(peer: InstanceStatus, candidates: readonly Participant[]): string | null {
  if (peer.stage.kind === "promised") return "takes part in an unfinished founding";
  if (peer.candidates === null) return "is not ready to form a cluster, and its log says why";
  if (!sameIds(peer.candidates, candidates)) return "has a different list of peers";
  // A peer that has seen everyone's current round no longer responds to earlier proposals.
  const isCurrent = peer.candidates.every(({ round }, index) => round === candidates[index]?.round);
  return isCurrent ? null : "has not noticed yet that the last founding failed";
}

function proposal(situation: Situation, peers: readonly InstanceStatus[], plan: RestorePlan | null): FoundingProposal {
  const { options, record, unusedId } = situation;
  const all = [{ ...options, ...record }, ...peers.toSorted(byId)];
  const voters = plan === null ? all.slice(0, votersMax) : all.filter(({ id }) => plan.holders.includes(id));
  const replaces = replacedClusterId(situation);
  const clusterVersionMax = Math.min(...[situation.process, ...peers].map((each) => each.clusterVersionMax));
  return {
    clusterId: unusedId,
    voters: voters.map(({ id, round, httpAddr, raftAddr }) => ({
      id,
      round,
      ...identityOf({ id, round }),
      httpAddr,
      raftAddr,
    })),
    clients: all.filter((each) => !voters.includes(each)).map(({ id, round }) => ({ id, round })),
    expect: options.expect,
    dropAfterMs: options.dropAfterMs,
    clusterVersionMax,
    // A replacement passes its checks only with the final backups of a majority.
    lineage: foundedLineage(situation, plan && replaces !== undefined ? { ...plan, isComplete: true } : plan),
    ...(replaces && { replaces }),
  };
}

/** For an instance that has promised a founding. */
export function decidePromised(situation: Situation, own: Promised): InstanceAction {
  const { record } = situation;
  const { founding } = own;
  const peers = peersOf(situation);
  const states = promisesOf(situation, founding);
  const voters = states.filter(({ id }) => positionOf(founding, id) >= 0);
  const outcome = outcomeShownBy(peers, founding) ?? chosenOutcome(voters, founding);
  if (outcome === "abandon") return nextRound(record);
  if (outcome === "found") return settle(record, founding);

  const position = positionOf(founding, record.id);
  if (position === 0 && own.ballot === 0 && own.vote === null) {
    const haveAllPromised = states.length === participantsOf(founding).length;
    if (haveAllPromised) return voteOnceChecked(situation, own);
    // Every vote for "found" descends from the proposer's, so the founding cannot have taken place.
    if (situation.recordAgeMs >= timeoutMs(record.round)) return nextRound(record);
  }
  // A slow store may delay the proposer's vote for any time. While it responds, it either votes or gives up by itself.
  const awaitsCheck = voters.some((voter) => voter.id !== record.id && isAboutToCheck({ id: voter.id, stage: voter }));
  const isWaiting = position < 0 || (awaitsCheck && voters.every(({ ballot }) => ballot === 0));
  const next = isWaiting ? null : nextPaxosState(own, voters, situation);
  return next === null ? wait("agreeing", describeWait(situation, founding, voters)) : writeStage(record, next);
}

/** With `restore`, the proposer votes only once its origin marker is written, and nothing else has changed. */
function voteOnceChecked({ record, destination }: Situation, own: Promised): InstanceAction {
  const needsCheck = destination !== undefined && own.founding.lineage?.restore !== undefined;
  const outcome = destination?.check?.clusterId === own.founding.clusterId ? destination.check.outcome : null;
  if (!needsCheck || outcome === "confirmed")
    return writeStage(record, { ...own, vote: { ballot: 0, outcome: "found" } });
  if (outcome === "withdrawn") return nextRound(record);
  return wait("agreeing", `this instance records the new cluster among the backups in ${destination.config.location}`);
}

/** The founding that this instance has proposed with `restore`, once all have promised it and until it votes. */
export function foundingToCheck(situation: Situation): FoundingProposal | null {
  const { id, stage } = situation.record;
  if (stage.kind !== "promised" || !isAboutToCheck({ id, stage })) return null;
  const { founding } = stage;
  return promisesOf(situation, founding).length === participantsOf(founding).length ? founding : null;
}

function isAboutToCheck({ id, stage }: Pick<InstanceRecord, "id" | "stage">): boolean {
  if (stage.kind !== "promised" || stage.founding.lineage?.restore === undefined) return false;
  return positionOf(stage.founding, id) === 0 && stage.ballot === 0 && stage.vote === null;
}

function promisesOf(situation: Situation, { clusterId }: FoundingProposal): (Promised & { readonly id: string })[] {
  return [situation.record, ...peersOf(situation)].flatMap(({ id, stage }) =>
    stage.kind === "promised" && stage.founding.clusterId === clusterId ? [{ ...stage, id }] : [],
  );
}

/**
 * Whether a settled voter should delay its node. An instance does not respond while its node starts, so a voter that
 * has not seen the outcome yet would start its own only afterwards.
 */
export function awaitsOtherVoters(situation: Situation, founding: FoundingProposal): boolean {
  const isUninformed = ({ id, stage }: InstanceStatus): boolean =>
    stage.kind === "promised" && positionOf(founding, id) >= 0;
  return situation.recordAgeMs < outcomeShownMs && peersOf(situation).some(isUninformed);
}

/** The outcome, if a peer has acted on it, or can never promise. */
function outcomeShownBy(peers: readonly InstanceStatus[], founding: FoundingProposal): Vote["outcome"] | null {
  const { clusterId } = founding;
  if (peers.some(({ stage }) => stage.kind === "settled" && stage.clusterId === clusterId)) return "found";
  const hasLeft = (peer: InstanceStatus): boolean => {
    const round = roundIn(founding, peer);
    // A status from an earlier round is stale, and proves nothing.
    if (round === undefined || peer.round < round) return false;
    if (peer.round > round || peer.stage.kind === "settled") return true;
    return peer.stage.kind === "promised" && peer.stage.founding.clusterId !== clusterId;
  };
  return peers.some(hasLeft) ? "abandon" : null;
}

/** The outcome for which a majority of the voters has voted in one ballot. */
function chosenOutcome(voters: readonly Promised[], founding: FoundingProposal): Vote["outcome"] | null {
  const votes = votesOf(voters);
  const isChosen = ({ ballot }: Vote): boolean =>
    votes.filter((vote) => vote.ballot === ballot).length >= majorityOf(founding);
  return votes.find(isChosen)?.outcome ?? null;
}

/** A voter's next step, if it has one. The voter at position `ballot % voters` leads a ballot. */
function nextPaxosState(own: Promised, voters: readonly Promised[], situation: Situation): Promised | null {
  const { record, recordAgeMs } = situation;
  const position = positionOf(own.founding, record.id);
  const size = own.founding.voters.length;
  const ballot = Math.max(...voters.map((voter) => voter.ballot));
  if (ballot > own.ballot) return { ...own, ballot };
  const hasQuorum = (some: readonly Promised[]): boolean => some.length >= majorityOf(own.founding);
  if (own.vote?.ballot !== ballot) {
    const [latest] = votesOf(voters).sort((a, b) => b.ballot - a.ballot);
    if (latest?.ballot === ballot) return { ...own, vote: latest };
    const leads = ballot > 0 && ballot % size === position;
    if (leads && hasQuorum(voters.filter((voter) => voter.ballot === ballot))) {
      return { ...own, vote: { ballot, outcome: latest?.outcome ?? "abandon" } };
    }
  }
  // Later voters wait longer, so that ballots rarely compete.
  const attempts = Math.floor(ballot / size);
  if (recordAgeMs < timeoutMs(record.round + attempts) * (1 + position / 2) || !hasQuorum(voters)) return null;
  return { ...own, ballot: (attempts + 1) * size + position };
}

function describeWait(situation: Situation, founding: FoundingProposal, voters: readonly Promised[]): string {
  const state = `${describePolls(situation)}; a founding is in progress`;
  if (voters.length >= majorityOf(founding) || situation.recordAgeMs < timeoutMs(1)) return state;
  const addresses = founding.voters.map(({ httpAddr }) => httpAddr).join(", ");
  const advice = `${state}, and needs ${majorityOf(founding)} of its voters (${addresses})`;
  if (!outlastsRestart(situation, situation.recordAgeMs)) return advice;
  return `${advice}. Only if too few of their disks are left, restart this instance on an empty directory: it holds no data yet`;
}

function promise(record: InstanceRecord, founding: FoundingProposal): InstanceAction {
  const { clusterId, lineage, replaces } = founding;
  // Each participant records the claim, so that it is withdrawn even if the proposer is lost.
  const claim = replaces !== undefined && lineage !== undefined && { claim: { clusterId, lineage } };
  return writeStage({ ...record, ...claim }, { kind: "promised", founding, ballot: 0, vote: null });
}

function settle(
  { claim: _claim, replacing: _replacing, ...record }: InstanceRecord,
  founding: FoundingProposal,
): InstanceAction {
  const { clusterId, expect, lineage, replaces = null } = founding;
  const toStore = positionOf(founding, record.id) >= 0 ? founding : null;
  const stage = { kind: "settled", clusterId, expect, replaces, founding: toStore, hadNode: false } as const;
  return writeStage(record, {
    ...stage,
    ...(lineage && { lineage }),
    ...(replaces && toStore && { isFirstStart: true }),
  });
}

/** Leaves or declines every founding that names the current round. */
function nextRound(record: InstanceRecord): InstanceAction {
  return writeStage({ ...record, round: record.round + 1 }, { kind: "empty" });
}

export function writeStage(record: InstanceRecord, stage: InstanceRecord["stage"]): InstanceAction {
  return { kind: "write", record: { ...record, stage } };
}

function participantsOf({ voters, clients }: FoundingProposal): Participant[] {
  return [...voters, ...clients];
}

function roundIn(founding: FoundingProposal, instance: Participant): number | undefined {
  return participantsOf(founding).find(({ id }) => id === instance.id)?.round;
}

/** The instance's position among the voters, or -1. */
function positionOf({ voters }: FoundingProposal, instanceId: string): number {
  return voters.findIndex(({ id }) => id === instanceId);
}

function majorityOf({ voters }: FoundingProposal): number {
  return Math.floor(voters.length / 2) + 1;
}

function votesOf(voters: readonly Promised[]): Vote[] {
  return voters.flatMap(({ vote }) => vote ?? []);
}

function sameIds(some: readonly Participant[] | null, others: readonly Participant[]): boolean {
  return some?.length === others.length && some.every(({ id }) => others.some((other) => other.id === id));
}

/** Whether an instance would have to run a node: to found a cluster, or because a voter's slot is free. */
export function needsNode({ record, polls }: Situation): boolean {
  const statuses = polls.flatMap((poll) => ("status" in poll ? [poll.status] : []));
  if (record.stage.kind === "settled") return statuses.some(({ node }) => (node?.freeSlots ?? 0) > 0);
  return polls.every((poll) => !("isPending" in poll)) && statuses.every(({ stage }) => stage.kind !== "settled");
}

export function delayFounding(action: InstanceAction, situation: Situation): InstanceAction {
  const isDelayed = action.kind === "found" && awaitsOtherVoters(situation, action.founding);
  return isDelayed ? wait("agreeing", "the other voters have not seen the outcome of the founding") : action;
}
