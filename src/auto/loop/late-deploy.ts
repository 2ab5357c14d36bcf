/**
 * @module
 * The recovery that instances start by themselves after a late deploy (docs/architecture/auto.md). One function checks
 * its conditions: before the nodes stop, and in each step from then on.
 *
 * - If an instance has data, the instance with the latest log requests its own recovery. The responders get two minutes
 *   to stop. After a failed attempt, the pause before the next doubles, from 5 s to 10 minutes. An operator's request
 *   takes over an attempt. Unlike `balsa recover`, an automatic attempt goes on if a majority of the voters is listed
 *   but elects no leader.
 * - If none has data, the instances forget the cluster, and note in `replacing` that no operator has agreed. Their
 *   founding needs conditions 3 to 5 too, and names the cluster that it replaces.
 */

import { assessmentOf, ensureListedAfter } from "../backups/files.ts";
import type { Assessment } from "../backups/history/assess.ts";
import { endSearch } from "../backups/recovering.ts";
import { ensureClaimed, planReplacement, type Replacement, startsAt } from "../backups/replacing.ts";
import { ensureFetched } from "../backups/restoring.ts";
import type { BackupsStep } from "../backups/state.ts";
import { shortHash } from "../decide/backup-name.ts";
import { instanceStatusOf } from "../decide/decide.ts";
import { forgottenRecord } from "../decide/forgetting.ts";
import {
  currentClusterId,
  leadsReplacement,
  logsAmong,
  obstacleInFleet,
  outageMsMin,
  recovererAmong,
} from "../decide/late-deploy.ts";
import { replacementLineage } from "../decide/restore.ts";
import { processesOf } from "../decide/survey.ts";
import { comparePositions, type InstanceStatus, type LogEnd, type Situation } from "../decide/types.ts";
import { wait } from "../decide/waits.ts";
import { withBackups } from "./backups.ts";
import type { NextRecoveryStep } from "./effects.ts";
import { listFailureOf } from "./list.ts";
import type { LoopStep, OutageState, RecoveryDelay } from "./state.ts";

const relistMs = 2_000;
const retryMsMin = 5_000;
const retryMsMax = 600_000;

interface Plan extends Replacement {
  readonly assessment: Assessment;
  /** This instance's log, which is the latest. Undefined if no instance has data. */
  readonly log: LogEnd | undefined;
}

/** Call it while there is no request. Makes a request if the conditions hold, or gives up a cluster without data. */
export function watchOutage(step: LoopStep, situation: Situation): NextRecoveryStep | null {
  const { state, nowMs } = step;
  const { recovery, backups } = state;
  if (situation.leaderlessMs < outageMsMin || currentClusterId(situation) === undefined) {
    if (recovery.outage !== null && backups !== null && state.record.stage.kind === "settled") endSearch(backups);
    recovery.outage = null;
    return null;
  }
  recovery.outage ??= { sinceMs: nowMs, destination: null, delay: null, failures: 0, retryAtMs: nowMs };
  const { outage } = recovery;
  if (nowMs < outage.retryAtMs) return null;
  const plan = planRecovery(step, situation, outage);
  outage.delay = "reason" in plan ? plan : null;
  if ("reason" in plan) return null;
  if (state.record.claim !== undefined) {
    outage.delay = obstacle("the last attempt is not yet marked as withdrawn among the backups");
    return null;
  }
  const { clusterId } = plan.cluster;
  if (plan.log === undefined)
    return { kind: "write", record: { ...forgottenRecord(situation, clusterId), replacing: clusterId } };
  recovery.request = { dead: [], forget: undefined, isAutomatic: true, atMs: nowMs };
  return null;
}

/** Call it in each step once the listed nodes have stopped for this instance's attempt. */
export function claimReplacement(step: LoopStep, situation: Situation, outage: OutageState): NextRecoveryStep {
  const { record, backups } = step.state;
  const plan = planRecovery(step, situation, outage);
  if ("reason" in plan) return { kind: "reject", reason: plan.reason };
  const { claim } = record;
  const { assessment, backup, end, log, stopped } = plan;
  if (claim === undefined) {
    const lineage = replacementLineage(situation, backup, end);
    return { kind: "write", record: { ...record, claim: { clusterId: step.unusedId, lineage } } };
  }
  if (backups === null || log === undefined || !startsAt(claim, plan))
    return { kind: "reject", reason: "a later backup has arrived" };
  if (!withBackups(step, backups, (inner) => ensureClaimed(inner, assessment, claim)))
    return wait("recovering", `recovering: recording the new cluster in ${backups.config.location}`);
  const automatic = { clusterId: claim.clusterId, stopped };
  return { kind: "replace", backup: comparePositions(backup, log) > 0 ? backup : null, automatic };
}

/** Each attempt stops the nodes and may leave files in the destination, so the pause between attempts grows. */
export function onAttemptFailed(outage: OutageState, reason: string, nowMs: number): void {
  outage.delay = obstacle(reason);
  outage.retryAtMs = nowMs + Math.min(retryMsMin * 2 ** outage.failures++, retryMsMax);
}

/** Only the instance that acts for all gets a plan. */
function planRecovery(step: LoopStep, situation: Situation, outage: OutageState): Plan | RecoveryDelay {
  const { backups, list } = step.state;
  const clusterId = currentClusterId(situation) ?? "";
  const all = [instanceStatusOf(situation), ...processesOf(situation)];
  if (backups === null) return obstacle("this instance lacks backups.restore");
  const inFleet = obstacleInFleet(situation, all, clusterId) ?? listFailureOf(list);
  if (inFleet !== null) return obstacle(inFleet);
  return withBackups(step, backups, (inner) => planFromBackups(inner, outage, all, clusterId));
}

function planFromBackups(
  step: BackupsStep,
  outage: OutageState,
  all: readonly InstanceStatus[],
  clusterId: string,
): Plan | RecoveryDelay {
  const { state, situation } = step;
  const { files, config } = state;
  const { id, claim } = situation.record;
  ensureListedAfter(step, files.listedAtMs + relistMs);
  const assessment = assessmentOf(state, step);
  if (files.listFailure !== null)
    return obstacle(`the backups in ${config.location} cannot be listed: ${files.listFailure}`);
  if (assessment === null || files.listedFromMs < outage.sinceMs)
    return obstacle(`${config.location} has not listed the backups`);
  // Two machines may have different directories at one path, so the best backup is compared too.
  outage.destination = shortHash(`${config.location} ${assessment.history.clusters.get(clusterId)?.backups[0]?.name}`);
  const logs = logsAmong(all);
  const replacement = planReplacement(state, assessment, { clusterId, logs, claim });
  if (typeof replacement === "string") {
    // The destination shows a peer's claim as a later cluster. That peer checks the same conditions.
    const claimant = all.find((instance) => instance.id !== id && leadsReplacement(instance, clusterId));
    return claimant === undefined ? obstacle(replacement) : progress(`${claimant.httpAddr} leads it: see its log`);
  }
  const other = all.find((instance) => instance.outage?.destination !== outage.destination);
  if (other?.outage?.destination === null)
    return progress(`${other.httpAddr} has yet to list the backups: see its log`);
  if (other !== undefined) return obstacle(`${other.httpAddr} does not show the same destination and backups`);
  const recoverer = recovererAmong(all);
  if (recoverer === undefined)
    return (isFoundingBlocked(all) ? obstacle : progress)("the founding of its replacement has not finished");
  if (recoverer.id !== id)
    return progress(`${recoverer.httpAddr} has yet to verify the best backup and recover: see its log`);
  const { name } = replacement.backup;
  const fetch = ensureFetched(step, { kind: "fetch", name, isForRecovery: true });
  if (fetch.failure !== null) return obstacle(`the best backup ${name} cannot be verified: ${fetch.failure}`);
  if (fetch.state !== "verified") return progress(`${name} is still being fetched`);
  return { ...replacement, assessment, log: logs[0] };
}

/** Whether an instance cannot restore, or has promised a founding of which a voter is gone. */
function isFoundingBlocked(all: readonly InstanceStatus[]): boolean {
  const voters = all.flatMap(({ stage }) => (stage.kind === "promised" ? stage.founding.voters : []));
  return all.some(({ backups }) => backups?.obstacle) || voters.some((voter) => !all.some(({ id }) => id === voter.id));
}

function obstacle(reason: string): RecoveryDelay {
  return { kind: "obstacle", reason };
}

function progress(reason: string): RecoveryDelay {
  return { kind: "progress", reason };
}
