/**
 * @module
 * The loop's part of a recovery: holds the request, and turns the steps of `decideRecovery` into tasks.
 */

import { assert } from "../../base/errors/assert.ts";
import { endSearch, newSearch, searchBackup } from "../backups/recovering.ts";
import { ensureWithdrawn } from "../backups/replacing.ts";
import { decideRecovery, hasStoppedFor } from "../decide/recovery.ts";
import { processesOf } from "../decide/survey.ts";
import type { InstanceRecord, Situation } from "../decide/types.ts";
import { replacedLine } from "../founding-line.ts";
import { withBackups } from "./backups.ts";
import type { FinishedTask, NextRecoveryStep } from "./effects.ts";
import { claimReplacement, onAttemptFailed, watchOutage } from "./late-deploy.ts";
import { listFailureOf } from "./list.ts";
import { enqueue, type LoopStep, log } from "./state.ts";

/** Null if no recovery concerns the instance now. */
export function nextRecoveryStep(step: LoopStep, situation: Situation): NextRecoveryStep | null {
  const { state, nowMs } = step;
  const { request, outage, isUnfinished } = state.recovery;
  if (isUnfinished) return { kind: "replace" };
  if (request === null) return stepWithoutRequest(step, situation);
  if (request.isAutomatic && processesOf(situation).some((peer) => peer.outage === undefined))
    return { kind: "reject", reason: "a listed instance has just started, or has found a leader" };
  const listFailure = listFailureOf(state.list);
  const next = decideRecovery(situation, { ...request, ageMs: nowMs - request.atMs, listFailure });
  // An instance that was named dead but responds is awaited, because it falls silent while its node stops.
  if (next?.kind === "stop" || hasStoppedFor(situation.record, situation.record))
    request.dead = request.dead.filter(
      (dead) => !situation.polls.some((poll) => "status" in poll && poll.address === dead),
    );
  if (next?.kind !== "replace") return next;
  // A download may outlast the time that a request allows for a passing obstacle.
  request.atMs = nowMs;
  return request.isAutomatic && outage !== null ? claimReplacement(step, situation, outage) : replaceFromBest(step);
}

function stepWithoutRequest(step: LoopStep, situation: Situation): NextRecoveryStep | null {
  const { backups, record } = step.state;
  const next = decideRecovery(situation, null);
  if (next !== null && next.kind !== "wait") return next;
  const { claim, ...unclaimed } = record;
  if (claim !== undefined && backups !== null && withBackups(step, backups, ensureWithdrawn))
    return { kind: "write", record: unclaimed };
  return watchOutage(step, situation) ?? next;
}

/** With `restore`, the conversion waits for the search for a backup that is ahead of the log. */
function replaceFromBest(step: LoopStep): NextRecoveryStep {
  const { backups, recovery, record } = step.state;
  if (backups?.config.restore !== true) return { kind: "replace" };
  const logEnd = record.stage.kind === "settled" ? record.stage.stop?.logEnd : undefined;
  assert(logEnd !== undefined, "only a stopped node is converted");
  const search = (recovery.search ??= newSearch(step.nowMs));
  const result = withBackups(step, backups, (inner) => searchBackup(inner, search, logEnd));
  if (result.kind === "wait") return result;
  recovery.notes = result.notes;
  for (const note of result.notes) log(step, "warn", note);
  return { kind: "replace", backup: result.backup };
}

function endRequest({ state: { recovery, backups } }: LoopStep): void {
  if (recovery.search !== null && backups !== null) endSearch(backups);
  recovery.request = null;
  recovery.search = null;
}

export function performRecovery(step: LoopStep, next: Exclude<NextRecoveryStep, { kind: "wait" }>): void {
  const { recovery } = step.state;
  switch (next.kind) {
    case "stop":
      return enqueue(step, { kind: "stopNode" }, { kind: "openServer" }, { ...next, kind: "readLogEnd" });
    case "write":
      return enqueue(step, { kind: "writeRecord", record: next.record });
    case "reject":
      return rejectRecovery(step, next.reason);
    case "replace":
      enqueue(step, {
        kind: "replaceCluster",
        isRetry: recovery.isUnfinished,
        backup: next.backup ?? null,
        ...(next.automatic && { automatic: next.automatic }),
      });
      recovery.isUnfinished = true;
      return;
    case "follow":
      enqueue(step, { kind: "stopNode" }, { kind: "openServer" });
      return enqueue(step, { kind: "retireNode", fate: "replaced" }, { kind: "loadNode" });
  }
}

export function onLogEnd(step: LoopStep, task: Extract<FinishedTask, { kind: "readLogEnd"; attempts: unknown }>): void {
  const { record, node, queue } = step.state;
  assert(record.stage.kind === "settled" && node !== null, "only a member stops voting");
  const stop = { attempts: task.attempts, logEnd: { ...task.position, nodeId: node.id, voters: task.voters } };
  enqueue(step, { kind: "writeRecord", record: { ...record, stage: { ...record.stage, stop } } });
  const isAutomatic = task.attempts.every((attempt) => attempt.isAutomatic);
  const message = `${node.id} has stopped voting, for ${isAutomatic ? "an automatic recovery" : "balsa recover"}`;
  queue.push({ kind: "log", level: isAutomatic ? "info" : "warn", message });
}

export function onConversion(step: LoopStep, rejection: string | null): void {
  if (rejection === null) return enqueue(step, { kind: "loadNode" });
  step.state.recovery.isUnfinished = false;
  rejectRecovery(step, rejection);
}

/** Call it when the directory's node was loaded. */
export function finishRecovery(step: LoopStep): void {
  const { recovery, config, node, record, backups } = step.state;
  const oldFiles = `Its old files stay in ${config.root} as *.replaced`;
  if (node?.recoveredFrom !== undefined && node.clusterId === record.claim?.clusterId) {
    const { clusterId, term, index } = node.recoveredFrom;
    const source = `the latest of the logs and of the backups in ${backups?.config.location} (term ${term}, index ${index})`;
    log(step, "warn", `${replacedLine(clusterId, source)}. This instance starts it. ${oldFiles}`);
  } else if (recovery.isUnfinished) log(step, "warn", `this instance starts a replacement cluster. ${oldFiles}`);
  if (!recovery.isUnfinished) return;
  recovery.isUnfinished = false;
  endRequest(step);
}

/** Call it when a record from `forgottenRecord` is on disk. */
export function onForgotten(step: LoopStep, { forgot, replacing }: InstanceRecord): void {
  endRequest(step);
  log(
    step,
    replacing === undefined ? "warn" : "info",
    `this instance has given up the cluster ${forgot}, and is empty again`,
  );
}

export function rejectRecovery(step: LoopStep, reason: string): void {
  const { recovery } = step.state;
  const isAutomatic = recovery.request?.isAutomatic === true;
  endRequest(step);
  if (isAutomatic && recovery.outage !== null) {
    onAttemptFailed(recovery.outage, reason, step.nowMs);
    return log(step, "info", `the automatic recovery is withdrawn: ${reason}`);
  }
  recovery.rejection = { count: (recovery.rejection?.count ?? 0) + 1, reason };
  log(step, "warn", `balsa recover was rejected: ${reason}`);
}
