/**
 * @module
 * The loop of an instance, as a function from its state and an input to effects (docs/architecture/auto.md, "The
 * loop"). `Instance` and the simulation of deploys both run it.
 *
 * One *task*, such as starting the node, runs at a time; polls and backups run in the background. Other step functions
 * decide about backups (`stepBackups`), a node's requests to join and leave (`stepMember`), the wait for its removal
 * (`stepLeaving`), the attempts at a final backup (`stepAttempts`), stop signals (`stepSignal`), and the order of a
 * stop (`stepStop`).
 */

import { unobserved } from "../../cluster/join/observation.ts";
import { twinOf } from "../decide/copies.ts";
import { isReplacing } from "../decide/late-deploy.ts";
import { hasStoppedFor } from "../decide/recovery.ts";
import { listStableMs } from "../decide/survey.ts";
import type { InstanceRecord } from "../decide/types.ts";
import { act, giveUpStandby, retire, startLeaving } from "./act.ts";
import { onAnnounced, publish } from "./announce.ts";
import { onBackupsInput, onStartLogEnd } from "./backups.ts";
import { close, markClosing, onLeaveEnded } from "./closing.ts";
import type { FinishedTask, LoopEffect, LoopInput, TaskFailure } from "./effects.ts";
import { stableMsOf } from "./list.ts";
import { foundingNode, type NodeState, newNode, recordObservation } from "./node.ts";
import { finishRecovery, onConversion, onForgotten, onLogEnd, rejectRecovery } from "./recovery.ts";
import { isJoining, pauseMsOf, updateResting } from "./resting.ts";
import { enqueue, type LoopContext, type LoopState, type LoopStep, log, noteChange } from "./state.ts";
import { situationOf } from "./views.ts";

const retryMsMax = 30_000;

/** Changes `state` in place. The caller sends `tick` at `state.dueAtMs`, until the phase is `ended`. */
export function stepLoop(state: LoopState, input: LoopInput, context: LoopContext): readonly LoopEffect[] {
  const step: LoopStep = { ...context, state, effects: [] };
  onInput(step, input);
  updateResting(step);
  while (state.task === null) {
    const effect = state.queue.shift();
    if (effect === undefined) break;
    if (effect.kind === "task") state.task = effect.task;
    step.effects.push(effect);
  }
  return step.effects;
}

function onInput(step: LoopStep, input: LoopInput): void {
  const { state, nowMs } = step;
  switch (input.kind) {
    case "tick":
      return onTick(step);
    case "finished":
      state.task = null;
      state.dueAtMs = nowMs;
      return onFinished(step, input.task);
    case "failed":
      return onFailure(step, input.failure);
    case "listRead": {
      const before = state.listText;
      state.listText = `${state.list.addresses.join()} ${stableMsOf(state.list) >= listStableMs}`;
      return state.listText === before ? undefined : onChange(step);
    }
    case "pollChanged":
      return onChange(step);
    case "woken":
      state.atMs.woken = nowMs;
      if (isJoining(state)) step.effects.push({ kind: "observe" });
      return;
    case "backups":
      state.dueAtMs = nowMs;
      return onBackupsInput(step, input.input);
    case "nodeStarted":
    case "nodeObserved":
    case "nodeStopped":
      return state.node === null ? undefined : onNodeInput(step, state.node, input);
    case "recoveryRequested":
      // A request during another one shares its outcome. An automatic one gives way, since it may wait without limit.
      if (state.recovery.request?.isAutomatic) state.recovery.request = null;
      state.recovery.request ??= { ...input.order, atMs: nowMs };
      return onChange(step);
    case "markClosing":
      return markClosing(step);
    case "markDraining":
      state.process = { ...state.process, isDraining: input.isDraining };
      return publish(step, true);
    case "startLeaving":
      markClosing(step);
      return twinOf(situationOf(state, step)) === undefined ? startLeaving(step) : undefined;
    case "stop":
      state.isStopRequested = true;
      state.dueAtMs = nowMs;
  }
}

function onTick(step: LoopStep): void {
  const { state, nowMs } = step;
  onBackupsInput(step, { kind: "tick" });
  if (state.task !== null || state.phase === "ended") {
    state.dueAtMs = nowMs + pauseMsOf(state, nowMs);
  } else if (state.phase === "loading") {
    if (hasStoppedFor(state.record, state.record)) enqueue(step, { kind: "resumeRecovery" });
    enqueue(step, { kind: "loadNode" }, { kind: "startBackups" });
  } else if (state.isStopRequested) {
    close(step);
  } else if (nowMs < state.atMs.retry) {
    state.dueAtMs = state.atMs.retry;
  } else if (state.failure !== null) {
    onFailure(step, state.failure);
  } else {
    act(step);
  }
  // An upload that waited for the usual pause would be up to half a second late.
  const shipAtMs = state.backups?.shipping.dueAtMs ?? nowMs;
  if (shipAtMs > nowMs) state.dueAtMs = Math.min(state.dueAtMs, shipAtMs);
}

function onChange(step: LoopStep): void {
  noteChange(step);
  // No decision follows, but clients must still see the slot that this instance frees.
  if (step.state.phase === "leaving") publish(step);
}

function onNodeInput(step: LoopStep, node: NodeState, input: Extract<LoopInput, { kind: `node${string}` }>): void {
  const { state } = step;
  switch (input.kind) {
    case "nodeStarted":
      // A slow first start is no outage. Later starts must not hide one.
      if (!node.hasStarted) state.atMs.led = step.nowMs;
      node.hasStarted = true;
      node.creation = null;
      node.isRunning = true;
      if (node.isLeaving) startLeaving(step);
      publish(step);
      return onChange(step);
    case "nodeObserved":
      node.logEnd = input.logEnd;
      return recordObservation(node, input.observation, state.config.cluster.raftAddr) ? onChange(step) : undefined;
    case "nodeStopped":
      node.isRunning = false;
      node.observation = unobserved;
      state.failure ??= input.failure;
      if (input.failure === null) node.isAccepted = false;
      else onChange(step);
  }
}

function onFinished(step: LoopStep, task: FinishedTask): void {
  const { state, nowMs } = step;
  switch (task.kind) {
    case "loadNode":
      setNode(state, task.ids === null ? null : newNode(task.ids));
      return finishRecovery(step);
    case "startBackups":
      state.phase = "starting";
      return;
    case "writeRecord":
      if (task.record.id !== state.record.id) onForgotten(step, task.record);
      if (isInNewCluster(state.record, task.record)) state.atMs.led = nowMs;
      if (state.record.stage.kind === "promised" && task.record.stage.kind === "settled")
        state.foundedClusterId = task.record.stage.clusterId;
      state.record = task.record;
      state.atMs.record = nowMs;
      return onChange(step);
    case "openServer":
    case "publishServer":
    case "closeServer":
      state.server = ({ openServer: "open", publishServer: "published", closeServer: "closed" } as const)[task.kind];
      return;
    case "prepareFounding":
      state.node = foundingNode(task.founding, task.identity, task.isRestored);
      state.atMs.led = nowMs; // A restore can take minutes.
      return;
    case "retireNode":
      return onRetired(step, task);
    case "announce":
      return onAnnounced(step, task);
    case "readLogEnd":
      return "isForStart" in task ? onStartLogEnd(step, task.position) : onLogEnd(step, task);
    case "replaceCluster":
      return onConversion(step, task.rejection);
    case "leave":
      return onLeaveEnded(step, task.outcome);
    case "resumeRecovery":
    case "startNode":
    case "stopNode":
    case "removeFiles":
      return;
  }
}

function isInNewCluster({ stage: before }: InstanceRecord, { stage }: InstanceRecord): boolean {
  return stage.kind === "settled" && (before.kind !== "settled" || before.clusterId !== stage.clusterId);
}

function setNode(state: LoopState, node: NodeState | null): void {
  state.node = node;
  state.failure = null;
  state.isNewcomer = node === null;
  state.announced = null;
}

function onRetired(step: LoopStep, { fate, path }: Extract<FinishedTask, { kind: "retireNode" }>): void {
  const { state } = step;
  const id = state.node?.id;
  const isForgotten = state.record.stage.kind !== "settled";
  const isAutomatic = state.record.replacing !== undefined || isReplacing(state.record, state.node?.clusterId ?? "");
  setNode(state, null);
  if (fate === "noSlot") state.atMs.noSlot = step.nowMs;
  // Such a node has never voted, so its files hold nothing that the voters lack.
  if (fate === "noSlot" || fate === "disposable") {
    enqueue(step, { kind: "removeFiles", path });
  } else if (fate === "replaced") {
    const cause = `the cluster of ${id} was ${isForgotten ? "given up" : "replaced by a recovery"}`;
    const advice = "remove them when all is well";
    // The instance that starts an automatic replacement logs the only warning.
    log(step, isAutomatic ? "info" : "warn", `${cause}. The old files stay in ${path}: ${advice}`);
  } else if (state.pollsAtStop === null) {
    const cause = fate === "dropped" ? "was dropped" : "is also run by another instance";
    log(step, "warn", `${id} ${cause}. Its files stay in ${path} until this instance has caught up again`);
  }
}

/** A failure ends an instance that is not ready yet, unless a restart resyncs the node. Otherwise a retry follows. */
function onFailure(step: LoopStep, failure: TaskFailure): void {
  const { state, nowMs } = step;
  const { task, node, phase } = state;
  state.task = null;
  state.failure = null;
  state.dueAtMs = nowMs;
  state.queue = [];
  if (phase !== "starting" && phase !== "running") return endWith(state, failure);
  if (task?.kind === "startNode" && failure.kind === "removed") return retire(step);
  if (task !== null && "isForStart" in task) {
    log(step, "warn", `cannot compare this node's log with the later cluster: ${failure.message}`);
    return onStartLogEnd(step, null);
  }
  if (task?.kind === "readLogEnd" && state.recovery.request !== null) rejectRecovery(step, failure.message);
  if (state.isStopRequested) return;
  if (node?.isStandby === true && node.isNew && !node.isRunning && task?.kind !== "retireNode") {
    giveUpStandby(step, failure.message);
    return retire(step);
  }
  if (!state.isReady && failure.kind !== "loss") return endWith(state, failure);
  const pauseMs = Math.min(250 * 2 ** state.failures++, retryMsMax);
  state.waitsFor = failure.message;
  state.atMs.retry = nowMs + pauseMs;
  log(step, "error", `${failure.message}. The instance tries again in ${pauseMs / 1_000} s`);
}

function endWith(state: LoopState, { error }: TaskFailure): void {
  state.phase = "ended";
  state.result = { error };
}
