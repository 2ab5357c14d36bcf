/**
 * @module
 * One decision of a running instance, and the effects that carry it out.
 */

import { StartError } from "../../base/errors/balsa-error.ts";
import { seeSymptom } from "../../base/errors/symptoms.ts";
import { votersMax } from "../../raft/members/policy.ts";
import { twinOf } from "../decide/copies.ts";
import { decide } from "../decide/decide.ts";
import { forgottenRecord } from "../decide/forgetting.ts";
import { delayFounding, needsNode } from "../decide/founding.ts";
import { urgentPolls } from "../decide/polling.ts";
import { areVotersClosing, slotReservedMs } from "../decide/slots.ts";
import { knowsLeader, listStableMs } from "../decide/survey.ts";
import { type InstanceAction, type Situation } from "../decide/types.ts";
import { versionError } from "../decide/versions.ts";
import { wait } from "../decide/waits.ts";
import { foundingLine } from "../founding-line.ts";
import { announceState } from "./announce.ts";
import { awaitedBackup, checkStart, onStartLogEnd, recordedNode } from "./backups.ts";
import { stableMsOf } from "./list.ts";
import { joiningNode, type NodeState } from "./node.ts";
import { slotDelayMs, startRound } from "./poll-book.ts";
import { nextRecoveryStep, performRecovery } from "./recovery.ts";
import { decisionPauseMsOf, isQuiet, pauseMsOf, restingPollMs } from "./resting.ts";
import { enqueue, type LoopStep, log } from "./state.ts";
import { hasFailedAsStandby, nodePolls, situationOf, twoClustersAlarmOf } from "./views.ts";
import { isLineDue } from "./wait-log.ts";

export const listReadMs = 250;
/** How long an instance that refuses to start keeps showing its node's identity, so that the other copy stops too. */
const haltShownMs = 3_000;
/** The pause between two steps of the check before a start. A response of the store ends it. */
const startCheckMs = 25;

type Doable = Exclude<InstanceAction, { kind: "reject" }>;

/** Unless the instance waits, the next decision is due at once. */
export function act(step: LoopStep): void {
  const { state, effects, nowMs } = step;
  const { node, config, record } = state;
  if (record.stage.kind === "settled") state.lastArrival = record.stage.arrival ?? state.lastArrival;
  const situation = situationOf(state, step);
  state.twinSeenAtMs = twinOf(situation) === undefined ? null : (state.twinSeenAtMs ?? nowMs);
  if (knowsLeader(situation)) state.atMs.led = nowMs;
  const recovery = nextRecoveryStep(step, situation);
  if (recovery !== null && recovery.kind !== "wait") return performRecovery(step, recovery);
  const mayRun = state.halt === null && recovery === null;
  if (mayRun && config.nodeObstacle !== null && !state.isReady && needsNode(situation))
    return fail(step, config.nodeObstacle);
  const decided = recovery ?? nextAction(step, situation);
  if (decided.kind === "reject") return fail(step, new StartError(decided.message));
  const action = node?.isRunning === false && mayRun ? startNode(step, node, decided, situation) : decided;
  if (action === null) return;
  if (state.phase === "starting") effects.push({ kind: "confirmTakeOver" });
  state.phase = "running";
  const needsServer = node?.isRunning !== true && action.kind !== "found" && action.kind !== "join";
  if (needsServer && state.server === "closed") return enqueue(step, { kind: "openServer" });
  if (recovery !== null && state.server === "open") return enqueue(step, { kind: "publishServer" });
  watch(step, situation);
  refresh(step);
  perform(step, action);
}

/** Returns null if the node starts or is about to, and otherwise what the instance does instead. */
function startNode(step: LoopStep, node: NodeState, decided: Doable, situation: Situation): Doable | null {
  // A recovered node's cluster needs its lineage before its first write. A new node is recorded once it exists on disk.
  if (node.creation === null && recordedNode(step.state) === null && decided.kind === "write") {
    enqueue(step, { kind: "writeRecord", record: decided.record });
    return null;
  }
  const check = checkStart(step);
  if (check.kind === "wait") return check;
  if (check.kind === "giveWay") return { kind: "write", record: forgottenRecord(situation, node.clusterId) };
  if (check.kind === "start") enqueue(step, { kind: "closeServer" }, { kind: "startNode" });
  else if (check.kind === "checking") {
    refresh(step);
    step.state.dueAtMs = step.nowMs + startCheckMs;
  } else if (node.creation === null) enqueue(step, { kind: "readLogEnd", isForStart: true });
  else onStartLogEnd(step, node.logEnd); // A node without files has an empty log.
  return null;
}

/** Stops the node, and sets its files aside. */
export function retire(step: LoopStep): void {
  const { state } = step;
  const observed = state.node?.observation.state;
  const isDisposable = state.node?.isStandby === true && (observed === "dropped" || state.node.isNew);
  const kept = twinOf(situationOf(state, step)) === undefined ? "dropped" : "copied";
  const fate = observed === "noFreeSlot" ? "noSlot" : isDisposable ? "disposable" : kept;
  enqueue(step, { kind: "stopNode" }, { kind: "retireNode", fate });
}

export function giveUpStandby(step: LoopStep, reason: string): void {
  if (hasFailedAsStandby(step.state, step.nowMs)) return;
  step.state.atMs.standbyFailed = step.nowMs;
  log(step, "warn", `this instance holds no copy of the data, and goes on as a client: ${reason}`);
}

export function startLeaving({ state: { node }, effects }: LoopStep): void {
  if (node === null) return;
  node.isLeaving = true;
  if (node.isRunning) effects.push({ kind: "startLeaving" });
}

function nextAction(step: LoopStep, situation: Situation): InstanceAction {
  const { halt, isReady } = step.state;
  if (halt === null) return delayJoin(step, delayFounding(decide(situation), situation), situation);
  const isShown = step.nowMs - halt.atMs >= haltShownMs || twinOf(situation)?.mode !== "staying";
  return !isReady && isShown ? { kind: "reject", message: halt.message } : wait("copied-directory", halt.message);
}

/**
 * Among more instances than slots, delays a join while peers are silent, so that clients start no threads. A ready
 * client also leaves a standby's slot to a newcomer that it has not seen yet. Voters that all close cannot wait for that.
 */
function delayJoin({ state, nowMs }: LoopStep, action: InstanceAction, situation: Situation): InstanceAction {
  const { polls } = situation;
  state.slotSeenAtMs = action.kind === "join" ? (state.slotSeenAtMs ?? nowMs) : null;
  if (action.kind !== "join" || polls.length <= votersMax) return action;
  if (!action.asStandby && areVotersClosing(situation, action.clusterId)) return action;
  const delayMs = Math.max(slotDelayMs(polls), action.asStandby && state.isReady ? slotReservedMs : 0);
  if (nowMs - (state.slotSeenAtMs ?? nowMs) >= delayMs) return action;
  const waitsFor = state.isReady ? null : wait("slots", "a peer that does not respond may be taking the free slot");
  return { kind: "client", addresses: action.addresses, waitsFor };
}

function perform(step: LoopStep, action: Doable): void {
  const { state, nowMs } = step;
  switch (action.kind) {
    case "write":
      return enqueue(step, { kind: "writeRecord", record: action.record });
    case "found": {
      const { level, message } = foundingLine(action.founding, action.identity.nodeId);
      log(step, level, message);
      return enqueue(step, { ...action, kind: "prepareFounding" });
    }
    case "join":
      state.node = joiningNode(action);
      return log(step, "info", `joining the cluster ${action.clusterId} as ${action.identity.nodeId}`);
    case "retire":
      return retire(step);
    case "halt":
      state.halt = { message: action.message, atMs: nowMs };
      state.process = { ...state.process, mode: "halted" };
      if (state.isReady) log(step, "error", action.message);
      return enqueue(step, { kind: "stopNode" });
    case "client":
    case "wait":
    case "run":
      if (action.kind === "client") state.memberAddresses = action.addresses;
      announceState(step, (action.kind === "wait" ? action : (action.waitsFor ?? awaitedBackup(step)))?.reason ?? null);
      state.dueAtMs = nowMs + decisionPauseMsOf(state, nowMs);
  }
}

/** Logs alarms, and has a standby leave whose disk fills. */
function watch(step: LoopStep, situation: Situation): void {
  const { logs, node } = step.state;
  const alarm = twoClustersAlarmOf(step.state, situation);
  if (isLineDue(logs.alarm, alarm, step.nowMs)) log(step, "error", `alarm: ${alarm}. ${seeSymptom.alarm}`);
  const error = versionError(situation);
  if (isLineDue(logs.version, error, step.nowMs)) log(step, "error", error);
  if (node?.observation.state !== "standby" || !node.observation.isShortOfSpace) return;
  giveUpStandby(step, "its disk is nearly full");
  startLeaving(step);
}

/** Starts the read of the list and the polls that are due. */
function refresh({ state, effects, nowMs }: LoopStep): void {
  const { list, atMs } = state;
  const pauseMs = pauseMsOf(state, nowMs);
  const stableMs = stableMsOf(list);
  // The list counts as stable only up to its last read, so one is due as soon as it would allow a founding.
  const unprovenMs = stableMs < listStableMs ? listStableMs - stableMs : Number.POSITIVE_INFINITY;
  // A timer may fire a little early, and a resting instance has only one tick for each read.
  const readMs = Math.max(listReadMs, 2 * pauseMs) * (state.isResting ? 0.9 : 1);
  if (nowMs - atMs.listRead >= Math.min(readMs, unprovenMs)) {
    atMs.listRead = nowMs;
    effects.push({ kind: "readList" });
  }
  if (nowMs - atMs.polled < (state.isResting ? 0.95 * restingPollMs : 0.8 * pauseMs)) return;
  atMs.polled = nowMs;
  const poller = { hasNode: state.node !== null, needsSlot: !state.isReady || state.slotSeenAtMs !== null };
  const addresses = startRound(state.polls, list.addresses, urgentPolls(nodePolls(state), poller));
  effects.push({ kind: "poll", addresses, isQuiet: isQuiet(state, nowMs) });
}

function fail({ state }: LoopStep, error: StartError): void {
  state.failure = { kind: "other", message: error.message, error };
}
