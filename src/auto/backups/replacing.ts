/**
 * @module
 * What the destination must show before instances replace a cluster without an operator, and how they claim that
 * replacement there (docs/architecture/auto.md, "Claiming a replacement").
 *
 * Two kinds of node wait for their check of the destination however long it takes. One is a first voter of the
 * replacement, until it has had a leader. The other is an old node whose listed peer shows the replacement, or an
 * attempt at it.
 *
 * Another founding's origin marker blocks a replacement for two minutes. If that founding starts even later, its nodes
 * find the replacement, and wait. If the recovering instance loses its disk after it has written `.started`, before a
 * peer has seen the new cluster, nothing shows whether that cluster has run. The others then wait for an operator.
 *
 * A replacement after a late deploy never folds: a change file beyond its start shows writes that it would lose, so it
 * is rejected.
 */

import { type NamedBackup, shortHash } from "../decide/backup-name.ts";
import { isClaimAbandoned } from "../decide/late-deploy.ts";
import { comparePositions, type LogEnd, type LogPosition, type ReplacementClaim } from "../decide/types.ts";
import { describeFiles } from "./changes/fold-messages.ts";
import { changesBeyond } from "./changes/fold-plan.ts";
import { ensureListedAfter, ensureMarkers, isListed, prune } from "./files.ts";
import { type Assessment, missingMarkers, stoppedVoters } from "./history/assess.ts";
import type { ClusterHistory } from "./history/history.ts";
import { formatMarker } from "./history/markers.ts";
import type { BackupsState, BackupsStep } from "./state.ts";

/** A founding that has not started after this time has crashed. If it does start, it finds the later cluster, and waits. */
const foundingMsMax = 120_000;

export interface Replacement {
  readonly cluster: ClusterHistory;
  /** The cluster's best backup. */
  readonly backup: NamedBackup;
  /** The latest of that backup and the logs. */
  readonly end: LogPosition;
  /** The tags of the nodes that acknowledge no more writes. */
  readonly stopped: readonly string[];
}

export interface Replaced {
  readonly clusterId: string;
  /** The logs of the listed instances, the latest first. They must have stopped before the result is used. */
  readonly logs: readonly LogEnd[];
  readonly claim: ReplacementClaim | undefined;
}

/** Conditions 3 and 4. Returns the condition that is missing as a text. */
export function planReplacement(
  state: BackupsState,
  assessment: Assessment,
  { clusterId, logs, claim }: Replaced,
): Replacement | string {
  const { history } = assessment;
  const { location } = state.config;
  const cluster = history.clusters.get(clusterId);
  const backup = cluster?.backups[0];
  const rival = describeRival(state, assessment, clusterId, claim);
  if (rival !== null) return `the backups in ${location} show ${rival}`;
  if (cluster === undefined || backup === undefined) return `${location} has no backup of the cluster`;
  const [log] = logs;
  // At the same position, a final backup has the exact voters. A periodic backup names none.
  const isLogLatest = log !== undefined && (comparePositions(log, backup) || Number(backup.final === null)) > 0;
  const voters = isLogLatest ? log.voters.map(shortHash) : (backup.final?.voters ?? []);
  const stopped = [...stoppedVoters(history, cluster), ...logs.map(({ nodeId }) => shortHash(nodeId))];
  if (!isMajority(stopped, voters))
    return `no majority of the last voters is listed or has a current final backup in ${location}, so writes could be lost`;
  const end = isLogLatest ? log : backup;
  const beyond = changesBeyond(state.files.names, clusterId, end);
  if (beyond.length > 0) return `the logs and backups lack the writes in ${describeFiles(beyond)} in ${location}`;
  return { cluster, backup, end, stopped };
}

export function isMajority(nodes: readonly string[], voters: readonly string[]): boolean {
  return voters.filter((voter) => nodes.includes(voter)).length * 2 > voters.length;
}

/** Why the cluster is not the destination's current one; null if it is. */
function describeRival(
  { files }: BackupsState,
  { history, conflict }: Assessment,
  clusterId: string,
  claim: ReplacementClaim | undefined,
): string | null {
  if (conflict !== null) return "an open conflict between two clusters";
  const ownRank = history.clusters.get(clusterId)?.rank ?? 0;
  if (claim !== undefined && ownRank >= claim.lineage.generation) return "that an operator has just chosen the cluster";
  for (const { clusterId: otherId, hasRun } of history.clusters.values()) {
    if (otherId === clusterId) break;
    if (otherId === claim?.clusterId) continue;
    if (hasRun) return `that the later cluster ${otherId} has run or was chosen`;
    const marker = history.markers.find((one) => one.clusterId === otherId)?.name ?? "";
    const listedMs = files.listedFromMs - (files.seenAtMs.get(marker) ?? files.listedFromMs);
    if (listedMs < foundingMsMax) return `that the later cluster ${otherId} is being founded`;
  }
  return null;
}

/** Whether the claim's origin marker names the position that the replacement starts from. */
export function startsAt({ lineage }: ReplacementClaim, { end }: Replacement): boolean {
  const parent = lineage.origin?.parent ?? null;
  return parent !== null && comparePositions(parent, end) === 0;
}

/**
 * Writes the claim's origin marker and lists, and then writes its `.started` and lists. Returns whether both listings
 * have arrived. It has no time limit. Call it in each step, after `planReplacement` has accepted the latest listing.
 */
export function ensureClaimed(step: BackupsStep, { history }: Assessment, claim: ReplacementClaim): boolean {
  const { state, nowMs } = step;
  if (state.claimed?.clusterId !== claim.clusterId) state.claimed = { clusterId: claim.clusterId, markedAtMs: {} };
  const { markedAtMs } = state.claimed;
  const missing = missingMarkers(history, state.config.series, claim);
  for (const marker of ["origin", "started"] as const) {
    if (!ensureMarkers(step, missing[marker])) return false;
    if (!ensureListedAfter(step, (markedAtMs[marker] ??= nowMs))) return false;
  }
  return true;
}

/** Returns whether the record has an abandoned claim that the destination shows as withdrawn, and works towards that. */
export function ensureWithdrawn(step: BackupsStep): boolean {
  const { record } = step.situation;
  const { files, config } = step.state;
  if (record.claim === undefined || !isClaimAbandoned(record)) return false;
  const cluster = { clusterId: record.claim.clusterId, generation: record.claim.lineage.generation };
  const withdrawn = formatMarker(config.series, { kind: "withdrawn", ...cluster });
  if (!ensureListedAfter(step, Number.NEGATIVE_INFINITY) || !ensureMarkers(step, [withdrawn])) return false;
  // The `.withdrawn` file expires only after this one has gone.
  const started = formatMarker(config.series, { kind: "started", ...cluster });
  prune(step, [started]);
  return !isListed(files, started) || (files.attempts.get(started)?.failures ?? 0) > 0;
}
