/**
 * @module
 * How an instance ends: it tries to leave, and stops its node. Its runner then decides on a final backup (`endingOf`).
 */

import { retire } from "./act.ts";
import { publish } from "./announce.ts";
import type { LeaveOutcome } from "./leaving.ts";
import { enqueue, type LoopState, type LoopStep, noteChange } from "./state.ts";
import { departingNode, otherPolls } from "./views.ts";

/** Whether the directory may hold a voter, even one that does not run. */
export function mayVote({ phase, node }: LoopState): boolean {
  return phase === "loading" || node?.isStandby === false;
}

/** How long the slowest of the recent backups took, including the one that has covered a wait. */
export function slowestBackupMs({ backups }: LoopState, interimMs: number): number {
  return Math.max(interimMs, ...(backups?.saving.durationsMs ?? []));
}

export function markClosing(step: LoopStep): void {
  const { state } = step;
  state.pollsAtStop ??= otherPolls(state);
  if (state.process.mode === "staying") state.process = { ...state.process, mode: "closing" };
  publish(step, true);
  noteChange(step);
}

/** The next step after a request to stop. Call it when no task runs. */
export function close(step: LoopStep): void {
  const { state } = step;
  if (state.phase === "stopping") {
    state.phase = "ended";
  } else if (state.phase === "leaving") {
    const departing = departingNode(state, step);
    if (departing === null) onLeaveEnded(step, state.node === null ? "left" : "stays");
    else enqueue(step, { kind: "leave", departing });
  } else {
    markClosing(step);
    state.phase = "leaving";
    enqueue(step, { kind: "closeServer" });
  }
}

export function onLeaveEnded(step: LoopStep, outcome: LeaveOutcome): void {
  const { state } = step;
  state.phase = "stopping";
  step.effects.push({ kind: "stopBackups" });
  state.result = { outcome };
  state.isHandedOver = outcome !== "stays";
  if (state.node === null) return;
  if (outcome === "left") retire(step);
  else enqueue(step, { kind: "stopNode" });
}
