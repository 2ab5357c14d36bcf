/**
 * @module
 * The loop's part of `balsa recover`: holds the operator's request, and turns the steps of `decideRecovery` into tasks.
 */

import { assert } from "../../base/errors/assert.ts";
import { endSearch, newSearch, searchBackup } from "../backups/recovering.ts";
import type { NamedBackup } from "../decide/backup-name.ts";
import { decideRecovery, hasStoppedFor, type RecoveryStep } from "../decide/recovery.ts";
import type { InstanceRecord, Situation } from "../decide/types.ts";
import { withBackups } from "./backups.ts";
import type { FinishedTask } from "./effects.ts";
import { listFailureOf } from "./list.ts";
import { enqueue, log, type Step } from "./state.ts";

/** A conversion starts from `backup`, if that is set. */
type NextStep = RecoveryStep & { readonly backup?: NamedBackup | null };

/** Null if no recovery concerns the instance now. */
export function nextRecoveryStep(step: Step, situation: Situation): NextStep | null {
  const { state, nowMs } = step;
  const { request, isUnfinished } = state.recovery;
  if (isUnfinished) return { kind: "replace" };
  if (request === null) return decideRecovery(situation, null);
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
  return replaceFromBest(step);
}

/** With `restore`, the conversion waits for the search for a backup that is ahead of the log. */
function replaceFromBest(step: Step): NextStep {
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

function endRequest({ state: { recovery, backups } }: Step): void {
  if (recovery.search !== null && backups !== null) endSearch(backups);
  recovery.request = null;
  recovery.search = null;
}

export function performRecovery(step: Step, next: Exclude<NextStep, { kind: "wait" }>): void {
  const { recovery } = step.state;
  switch (next.kind) {
    case "stop":
      return enqueue(step, { kind: "stopNode" }, { kind: "openServer" }, { ...next, kind: "readLogEnd" });
    case "write":
      return enqueue(step, { kind: "writeRecord", record: next.record });
    case "reject":
      return rejectRecovery(step, next.reason);
    case "replace":
      enqueue(step, { kind: "replaceCluster", isRetry: recovery.isUnfinished, backup: next.backup ?? null });
      recovery.isUnfinished = true;
      return;
    case "follow":
      enqueue(step, { kind: "stopNode" }, { kind: "openServer" });
      return enqueue(step, { kind: "retireNode", fate: "replaced" }, { kind: "loadNode" });
  }
}

export function onLogEnd(step: Step, task: Extract<FinishedTask, { kind: "readLogEnd" }>): void {
  const { record, node, queue } = step.state;
  assert(record.stage.kind === "settled" && node !== null, "only a member stops voting");
  const stop = { attempts: task.attempts, logEnd: { ...task.position, nodeId: node.id, voters: task.voters } };
  enqueue(step, { kind: "writeRecord", record: { ...record, stage: { ...record.stage, stop } } });
  queue.push({ kind: "log", level: "warn", message: `${node.id} has stopped voting, for balsa recover` });
}

export function onConversion(step: Step, rejection: string | null): void {
  if (rejection === null) return enqueue(step, { kind: "loadNode" });
  step.state.recovery.isUnfinished = false;
  rejectRecovery(step, rejection);
}

/** Call it when the directory's node was loaded. */
export function finishRecovery(step: Step): void {
  const { recovery, config } = step.state;
  if (!recovery.isUnfinished) return;
  recovery.isUnfinished = false;
  endRequest(step);
  log(step, "warn", `this instance starts a replacement cluster. Its old files stay in ${config.root} as *.replaced`);
}

/** Call it when a record from `forgottenRecord` is on disk. */
export function onForgotten(step: Step, { forgot }: InstanceRecord): void {
  endRequest(step);
  log(step, "warn", `this instance has given up the cluster ${forgot}, and is empty again`);
}

export function rejectRecovery(step: Step, reason: string): void {
  const { recovery } = step.state;
  endRequest(step);
  recovery.rejection = { count: (recovery.rejection?.count ?? 0) + 1, reason };
  log(step, "warn", `balsa recover was rejected: ${reason}`);
}
