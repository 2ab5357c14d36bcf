/**
 * @module
 * What follows from the state of an instance's loop. Nothing here changes it.
 */

import type { InstanceReport } from "../../actors/runtime/context.ts";
import { viewsOf } from "../backups/restoring.ts";
import { alarmsOf, type BackupAlarms } from "../backups/step.ts";
import { twinOf } from "../decide/copies.ts";
import { alarmOf, instanceStatusOf } from "../decide/decide.ts";
import type { DepartingNode } from "../decide/departure.ts";
import type { InstanceStatus, Poll, Situation } from "../decide/types.ts";
import { clusterVersionLimit } from "../decide/versions.ts";
import type { Ending } from "../hand-over/ending.ts";
import { stableMsOf } from "./list.ts";
import { nodeViewOf } from "./node.ts";
import { isOwnPoll, type OwnProcess, pollsOf } from "./poll-book.ts";
import type { LoopContext, LoopState } from "./state.ts";

/** How long an instance stays a plain client after it has failed as a standby. */
const standbyBackoffMs = 600_000;

/** After this long without a leader, a missing condition of the automatic recovery is an error. */
const longOutageMs = 60_000;

export interface Report extends InstanceReport {
  readonly status: InstanceStatus;
}

export function situationOf(state: LoopState, { nowMs, wallMs, unusedId }: LoopContext): Situation {
  const { config, atMs, node } = state;
  const { outage } = state.recovery;
  return {
    options: hasFailedAsStandby(state, nowMs) ? { ...config.cluster, standbys: 0 } : config.cluster,
    process: state.process,
    ageMs: nowMs - atMs.started,
    wallMs,
    twinAgeMs: nowMs - (state.twinSeenAtMs ?? nowMs),
    record: state.record,
    recordAgeMs: nowMs - atMs.record,
    leaderlessMs: nowMs - atMs.led,
    outage: outage === null ? undefined : { found: config.cluster.found, destination: outage.destination },
    isRecoveryHeldUp: isLongOutage(state, nowMs) && outage?.delay?.kind === "obstacle",
    polls: currentPolls(state),
    listAgeMs: stableMsOf(state.list),
    node: node === null ? null : nodeViewOf(node, config.cluster.raftAddr),
    recoveredFrom: node?.recoveredFrom,
    isNewcomer: state.isNewcomer && !state.isReady,
    lastArrival: state.process.readyAtMs === null ? state.lastArrival : undefined,
    foundedClusterId: state.isReady ? null : state.foundedClusterId,
    noSlotAgeMs: nowMs - atMs.noSlot,
    unusedId,
    // Last, because properties after a spread are slow to define.
    ...(state.backups?.config.restore === true && viewsOf(state.backups, nowMs)),
  };
}

export function isLongOutage({ recovery, atMs }: LoopState, nowMs: number): boolean {
  return recovery.outage !== null && nowMs - atMs.led >= longOutageMs;
}

/** What the HTTP port serves. */
export function reportOf(state: LoopState, context: LoopContext): Report {
  const situation = situationOf(state, context);
  // A ready node has checks of its own. A client is ready while it sees a leader.
  const waitsFor = state.isReady && state.node?.isRunning === true ? null : state.waitsFor;
  const { rejection, notes } = state.recovery;
  const isBackingUp = state.backups === null ? undefined : state.backups.saving.savingSinceMs !== null;
  const isComparing = state.backups === null ? undefined : state.backups.run?.hasCompared !== true;
  const { progress, awaitsSnapshot = false } = context;
  const copy = state.node?.isNew === true &&
    progress !== null && { appliedIndex: progress.appliedIndex, awaitsSnapshot };
  return {
    status: {
      ...instanceStatusOf(situation),
      ...(rejection && { rejection }),
      ...(notes.length > 0 && { recoveryNotes: notes }),
      ...(copy && { copy }),
      isBackingUp,
      isComparing,
    },
    alarm: twoClustersAlarmOf(state, situation),
    backupAlarm: backupAlarmsOf(state)?.lackedBackup ?? null,
    clusterVersionLimit: clusterVersionLimit(situation),
    waitsFor: state.pollsAtStop === null ? waitsFor : "the instance is closing",
  };
}

/** The peers or the destination may show a second cluster. */
export function twoClustersAlarmOf(state: LoopState, situation: Situation): string | null {
  return alarmOf(situation) ?? backupAlarmsOf(state)?.twoClusters ?? null;
}

/** Only a voter keeps listing the destination, and so would notice that an alarm has ended. */
function backupAlarmsOf({ backups, node }: LoopState): BackupAlarms | null {
  return backups !== null && node?.observation.state === "voter" ? alarmsOf(backups) : null;
}

export function hasFailedAsStandby({ atMs }: LoopState, nowMs: number): boolean {
  return nowMs - atMs.standbyFailed < standbyBackoffMs;
}

export function ownProcess({ process, config }: LoopState): OwnProcess {
  return { processId: process.processId, httpAddr: config.cluster.httpAddr };
}

export function currentPolls({ polls, list }: LoopState): readonly Poll[] {
  return pollsOf(polls, list.addresses);
}

export function otherPolls(state: LoopState): readonly Poll[] {
  const own = ownProcess(state);
  return currentPolls(state).filter((poll) => !isOwnPoll(poll, own));
}

/** The peers that run a node of this cluster. */
export function nodePolls(state: LoopState): readonly Extract<Poll, { status: unknown }>[] {
  const { stage } = state.record;
  const clusterId = stage.kind === "settled" ? stage.clusterId : "";
  return currentPolls(state)
    .filter((poll) => "status" in poll)
    .filter(({ status }) => status.node?.clusterId === clusterId);
}

/** The addresses at which nodes of this cluster were last seen, this instance's own first. */
export function knownMembers(state: LoopState): readonly string[] {
  const seen = nodePolls(state).map(({ status }) => status.httpAddr);
  const own = state.node === null || state.halt !== null ? [] : [state.config.cluster.httpAddr];
  return [...new Set([...own, ...seen, ...state.memberAddresses])];
}

/** The other nodes of this cluster; all other instances while none has responded. */
export function peerAddresses(state: LoopState): readonly string[] {
  const own = ownProcess(state);
  const nodes = nodePolls(state).filter((poll) => !isOwnPoll(poll, own));
  return (nodes.length > 0 ? nodes : otherPolls(state)).map(({ address }) => address);
}

export function isAlone(state: LoopState): boolean {
  return state.node?.observation.members.length === 1 && otherPolls(state).length === 0;
}

/** Whether a node from the directory is yet to run. Until it does, nothing can hand its vote over. */
export function isStarting({ phase, node }: LoopState): boolean {
  if (phase === "loading" || phase === "starting") return true;
  return node?.isRunning === true && !node.isNew && node.observation.clusterVersion === 0;
}

/** The loop's part of the input of `isFinalBackupDue`. */
export function endingOf({ isHandedOver, halt }: LoopState): Pick<Ending, "isHandedOver" | "isCopy"> {
  return { isHandedOver, isCopy: halt !== null };
}

/** Null if no node runs, or if leaving could remove the member that another copy of the directory runs. */
export function departingNode(state: LoopState, context: LoopContext): DepartingNode | null {
  const { node, config, list } = state;
  if (node === null || !node.isRunning || state.result !== null) return null;
  if (!node.isAccepted && twinOf(situationOf(state, context)) !== undefined) return null;
  return {
    name: config.cluster.name,
    expect: config.cluster.expect,
    nodeId: node.id,
    clusterId: node.clusterId,
    electionTimeoutMs: config.electionTimeoutMs,
    usesDns: list.source === "dns",
    polls: state.pollsAtStop ?? [],
  };
}

/** Like `departingNode`, for the thread that hands over while the process exits. Only DNS can show it a newcomer. */
export function departingAtExit(state: LoopState, context: LoopContext): DepartingNode | null {
  return isAlone(state) && state.list.source !== "dns" ? null : departingNode(state, context);
}
