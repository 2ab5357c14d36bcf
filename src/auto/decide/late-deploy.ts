/**
 * @module
 * Whether the listed instances may replace their stopped cluster without an operator, as far as the polls show that
 * (docs/architecture/auto.md). `backups/replacing.ts` has the conditions on the destination.
 *
 * Instances that were never ready would have restored, had they started a moment later. A voter that first became ready
 * within ten minutes before the outage belongs to the same deploy.
 *
 * A newcomer marks itself as ready in its record just before it becomes ready. If the cluster stops in between, the
 * process removes the mark. If the process crashes before it can, the instance counts as one that has been ready.
 *
 * Each voter measures the ten minutes of condition 2 by its own clock, and shows the result as `isNewVoter` in its
 * status. After a restart, it counts the outage from that restart. A wrong clock cannot affect conditions 3 to 5.
 */

import { holdsNoData } from "./forgetting.ts";
import { byLatestLog, hasStoppedFor, logEndOf } from "./recovery.ts";
import { byId, nodesOf, processesOf } from "./survey.ts";
import type { InstanceRecord, InstanceStatus, LogEnd, SettledStage, Situation } from "./types.ts";

/** How long every listed instance must have been without a leader. */
export const outageMsMin = 30_000;

/** A voter that has joined at most this long before an outage counts as a part of the deploy that has caused it. */
const deployMsMax = 600_000;

type Arrived = Pick<InstanceStatus, "stage" | "replacing" | "isNewVoter">;

/** The instance's cluster, or the cluster that the listed instances have given up in order to replace it. */
export function currentClusterId(situation: Situation): string | undefined {
  const { stage } = situation.record;
  return stage.kind === "settled" ? stage.clusterId : replacedClusterId(situation);
}

/** The cluster that a founding has to replace. */
export function replacedClusterId(situation: Situation): string | undefined {
  if (situation.backups === undefined) return undefined;
  return [situation.record, ...processesOf(situation)].find(({ replacing }) => replacing !== undefined)?.replacing;
}

/** The `arrival` of an instance that settles in a peer's cluster. */
export function arrivalIn(situation: Situation, clusterId: string): Pick<SettledStage, "arrival"> {
  const { stage, forgot, replacing } = situation.record;
  const isNew = stage.kind === "settled" ? stage.arrival !== undefined : forgot === replacing;
  if (!isNew || situation.backups === undefined || situation.process.readyAtMs !== null) return {};
  const hasLeader =
    situation.node?.hasLeader === true ||
    nodesOf(situation, clusterId).some(({ node }) => node.state === "voter" && node.hasLeader);
  return { arrival: hasLeader ? "withLeader" : "withoutLeader" };
}

/** The `isNewVoter` of this instance's status. Each instance decides that itself, so no two clocks are compared. */
export function newVoterMark(situation: Situation): Pick<InstanceStatus, "isNewVoter"> {
  const { node, wallMs, leaderlessMs } = situation;
  const { stage } = situation.record;
  if (stage.kind !== "settled" || stage.joinedAtMs === undefined || node === null || node.hasLeader) return {};
  // A node that starts or stops shows no log. `obstacleAt` waits for it.
  const log = logEndOf({ stage, node });
  if (log !== undefined && !log.voters.includes(log.nodeId)) return {};
  // The difference is negative if the clock was set back.
  return Math.abs(wallMs - leaderlessMs - stage.joinedAtMs) <= deployMsMax ? { isNewVoter: true } : {};
}

/** Whether the instance has given up the replacement that it has claimed in the destination. */
export function isClaimAbandoned(record: InstanceRecord): boolean {
  const { stage, claim } = record;
  if (claim === undefined) return false;
  return stage.kind === "promised" ? stage.founding.clusterId !== claim.clusterId : !hasStoppedFor(record, record);
}

/** Whether the instance belongs to an automatic replacement of this cluster. An operator's is never known as complete. */
export function hasReplaced({ stage }: InstanceRecord, clusterId: string): boolean {
  return stage.kind === "settled" && stage.replaces === clusterId && stage.lineage?.origin?.parent?.isComplete === true;
}

/** Whether the instance takes part in an attempt to replace this cluster automatically. */
export function isReplacing({ stage }: InstanceRecord, clusterId: string): boolean {
  if (stage.kind !== "settled") return stage.kind === "promised" && stage.founding.replaces === clusterId;
  return stage.clusterId === clusterId && stage.stop?.attempts.some(({ isAutomatic }) => isAutomatic) === true;
}

/** Whether the instance leads such an attempt, and so claims the replacement in the destination. */
export function leadsReplacement(instance: InstanceRecord, clusterId: string): boolean {
  const { id, stage } = instance;
  if (!isReplacing(instance, clusterId)) return false;
  return stage.kind === "promised" ? stage.founding.voters[0]?.id === id : hasStoppedFor(instance, instance);
}

/** Whether the instances will probably recover without an operator. Only the log depends on it. */
export function expectsRecovery(situation: Situation, clusterId: string): boolean {
  const { backups, options, polls, record } = situation;
  if (backups === undefined || !options.found || polls.length < options.expect) return false;
  const peers = processesOf(situation);
  const all = [{ ...record, ...newVoterMark(situation) }, ...peers];
  if (peers.some(({ restores }) => !restores) || !followsLateDeploy(all, clusterId)) return false;
  const hasJustArrived = ({ stage, outage }: InstanceStatus): boolean =>
    stage.kind === "settled" && stage.arrival !== undefined && outage === undefined;
  return situation.isRecoveryHeldUp !== true || peers.some(hasJustArrived);
}

/** Conditions 1 and 2. `all` has the status of this instance and of its peers. Null if they hold. */
export function obstacleInFleet(
  situation: Situation,
  all: readonly InstanceStatus[],
  clusterId: string,
): string | null {
  const { polls, options } = situation;
  const unable = all.find(({ restores }) => !restores);
  if (unable !== undefined) return `${unable.httpAddr} lacks backups.restore`;
  for (const poll of polls) if ("failure" in poll) return `${poll.address} ${poll.failure}`;
  const listed = new Set(polls.flatMap((poll) => ("status" in poll ? [poll.status.id] : [])));
  if (!listed.has(situation.record.id)) return "this instance is not listed";
  if (listed.size !== all.length) return "a listed instance has another name, or a copy of another's directory";
  if (listed.size < options.expect) return `that needs ${options.expect} listed instances, not ${listed.size}`;
  for (const instance of all) {
    const obstacle = obstacleAt(instance, clusterId, listed);
    if (obstacle !== null) return `${instance.httpAddr} ${obstacle}`;
  }
  if (followsLateDeploy(all, clusterId)) return null;
  return "no listed instance is a newcomer that was still joining when the cluster stopped, so its voters may return";
}

/**
 * Condition 2. Instances of which none has been ready would have restored, had they not met an earlier newcomer. The
 * same holds if that newcomer was punctual, and has become a voter.
 */
function followsLateDeploy(all: readonly Arrived[], clusterId: string): boolean {
  const isLate = ({ stage, replacing }: Arrived): boolean =>
    stage.kind === "settled" ? stage.arrival === "withLeader" : replacing === clusterId;
  const wasReady = ({ stage }: Arrived): boolean => stage.kind === "settled" && stage.arrival === undefined;
  if (all.some(isLate) || !all.some(wasReady)) return true;
  const hasArrival = all.some(({ stage }) => stage.kind === "settled" && stage.arrival !== undefined);
  return hasArrival && all.filter(wasReady).every(({ isNewVoter }) => isNewVoter === true);
}

function obstacleAt(instance: InstanceStatus, clusterId: string, listed: ReadonlySet<string>): string | null {
  const { outage, mode, stage, node } = instance;
  if (outage === undefined) return `has not been without a leader for ${outageMsMin / 1_000} s`;
  if (!outage.found) return "has `found: false`";
  if (mode === "closing" || mode === "halted") return `is ${mode}`;
  if (stage.kind !== "settled") return null;
  if (stage.clusterId !== clusterId) return "belongs to another cluster";
  // An operator's recovery claims nothing in the destination, so no listing would show its cluster in time.
  if (stage.stop?.attempts.some(({ id, isAutomatic }) => isAutomatic !== true && !listed.has(id)) === true)
    return "has stopped voting for a `balsa recover` whose instance is no longer listed";
  const hasNode = node !== null || stage.founding !== null;
  return hasNode && logEndOf(instance) === undefined ? "has a node that is not running yet" : null;
}

/** The instance that acts for all: the one with the latest log, or else the first that still knows the cluster. */
export function recovererAmong(all: readonly InstanceStatus[]): InstanceStatus | undefined {
  return all.filter(({ stage }) => stage.kind === "settled").sort((a, b) => byLatestLog(a, b) || byId(a, b))[0];
}

/** The logs that are not empty, the latest first. */
export function logsAmong(all: readonly InstanceStatus[]): LogEnd[] {
  const holders = all.filter((instance) => !holdsNoData(instance));
  return holders.sort(byLatestLog).flatMap((instance) => logEndOf(instance) ?? []);
}
