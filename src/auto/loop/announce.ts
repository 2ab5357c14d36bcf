/**
 * @module
 * Tells the log, the peers, the other processes on the directory and the program where an instance stands.
 */

import { currentClusterId, expectsRecovery } from "../decide/late-deploy.ts";
import type { Announcement, LoopTask } from "./effects.ts";
import { listFailureOf } from "./list.ts";
import { eagerMs } from "./resting.ts";
import { enqueue, type LoopStep, log } from "./state.ts";
import { isAlone, isLongOutage, knownMembers, reportOf, situationOf } from "./views.ts";
import { isLineDue } from "./wait-log.ts";

const noEtcdPortWarning =
  `etcd's port (--etcd) stays closed while this instance has no node: only voters and standbys run a node. ` +
  "Give etcd's clients the addresses of all instances";

export function announceState(step: LoopStep, waitsFor: string | null): void {
  const { state } = step;
  const { node, list, announced } = state;
  const text = [waitsFor, listFailureOf(list)].filter((part) => part !== null).join("; ") || null;
  logWait(step, text);
  if (waitsFor !== null) return show(step, waitsFor);
  const role = node?.observation.state ?? "client";
  const announcement: Announcement = {
    id: node?.id ?? state.record.id,
    members: knownMembers(state),
    listed: list.addresses,
    isLone: list.source === "fixed" && isAlone(state),
  };
  if (role === announced?.role && JSON.stringify(announcement) === announced.text) return show(step, null);
  enqueue(step, { kind: "announce", announcement, role, removesRetired: role !== announced?.role && node !== null });
}

export function onAnnounced(step: LoopStep, { announcement, role }: Extract<LoopTask, { kind: "announce" }>): void {
  const { state, effects, wallMs } = step;
  const { cluster, nodeObstacle, hasEtcdPort } = state.config;
  if (role !== state.announced?.role) {
    log(step, "info", `this instance of "${cluster.name}" is a ${role}, at ${cluster.httpAddr}`);
    if (nodeObstacle !== null) log(step, "warn", `this instance can never take over: ${nodeObstacle.message}`);
    if (state.node === null && hasEtcdPort) log(step, "warn", noEtcdPortWarning);
  }
  state.announced = { role, text: JSON.stringify(announcement) };
  if (!state.isReady) effects.push({ kind: "ready", announcement });
  state.isReady = true;
  state.process = { ...state.process, readyAtMs: state.process.readyAtMs ?? wallMs };
  show(step, null);
}

/** Without a node, the status server asks for the report itself. */
export function publish(step: LoopStep, isUrgent = false): void {
  const { state, effects } = step;
  if (state.node !== null) effects.push({ kind: "publish", report: reportOf(state, step), isUrgent });
}

function show(step: LoopStep, waitsFor: string | null): void {
  step.state.waitsFor = waitsFor;
  if (waitsFor === null) step.state.failures = 0;
  publish(step);
}

function logWait(step: LoopStep, text: string | null): void {
  const line = text === null ? null : `${text}${recoveryNote(step)}`;
  if (isLineDue(step.state.logs.wait, line, step.nowMs)) log(step, waitLevel(step), `waiting: ${line}`);
}

/** A sentence to append, which says how far the automatic recovery is. Empty if none is in sight. */
function recoveryNote(step: LoopStep): string {
  const { outage, request } = step.state.recovery;
  if (request?.isAutomatic) return ". An automatic recovery is in progress";
  if (!outage?.delay || request !== null) return "";
  const { kind, reason } = outage.delay;
  if (kind === "progress") return `. An automatic recovery is in progress: ${reason}`;
  const situation = situationOf(step.state, step);
  if (situation.isRecoveryHeldUp) return `. An automatic recovery is held up: ${reason}`;
  const isDue = expectsRecovery(situation, currentClusterId(situation) ?? "");
  return isDue ? `. An automatic recovery is due, but ${reason}` : "";
}

function waitLevel({ state, nowMs }: LoopStep): "error" | "warn" | "info" {
  if (isLongOutage(state, nowMs)) return state.recovery.outage?.delay?.kind === "obstacle" ? "error" : "warn";
  const isCopying = state.node?.isNew === true;
  // A process that takes over a directory has resolved long ago, so nothing else shows that it is stuck.
  const isOverdue = state.config.isTakeOver && nowMs - state.atMs.started >= eagerMs;
  return (state.isReady || isOverdue) && !isCopying && state.pollsAtStop === null ? "warn" : "info";
}
