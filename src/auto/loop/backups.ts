/**
 * @module
 * Runs `stepBackups` as a part of the loop, with what the loop knows about the node.
 */

import { awaitedFirstBackup } from "../backups/changes/first-backup.ts";
import {
  decideStart,
  type FinalMarkers,
  finalMarkersOf,
  onLogEndRead,
  onNodeStart,
  type StartDecision,
  uncheckedMarkers,
} from "../backups/starting.ts";
import type { BackupsContext, BackupsInput, BackupsState, BackupsStep } from "../backups/state.ts";
import { stepBackups, stepStopping } from "../backups/step.ts";
import { peersOf } from "../decide/survey.ts";
import type { LogPosition, Situation } from "../decide/types.ts";
import type { Wait } from "../decide/waits.ts";
import type { LoopContext, LoopState, LoopStep } from "./state.ts";
import { situationOf } from "./views.ts";

/** Does nothing without the option, and only ships once the node stops for good. */
export function onBackupsInput(step: LoopStep, input: BackupsInput): void {
  const { backups, phase } = step.state;
  if (backups === null || phase === "loading" || phase === "ended") return;
  withBackups(step, backups, (inner) => (phase === "stopping" ? stepStopping : stepBackups)(inner, input));
}

/** Whether the node may start now. A node that joins gets all its data from a leader, and so needs no check. */
export function checkStart(step: LoopStep): StartDecision {
  const { backups, node } = step.state;
  if (backups === null) return { kind: "start" };
  const needsCheck = backups.config.restore && node?.creation?.begin.kind !== "join";
  const decision: StartDecision = needsCheck ? withBackups(step, backups, decideStart) : { kind: "start" };
  if (decision.kind === "start") withBackups(step, backups, onNodeStart);
  return decision;
}

/** `position` is null if the log cannot be read. */
export function onStartLogEnd({ state: { backups } }: LoopStep, position: LogPosition | null): void {
  if (backups !== null) onLogEndRead(backups, position);
}

/** Why an instance that is otherwise ready still waits, or null. A node from the directory has its data on disk. */
export function awaitedBackup(step: LoopStep): Wait | null {
  const { backups, isNewcomer, isReady } = step.state;
  return backups === null || isReady || !isNewcomer ? null : withBackups(step, backups, awaitedFirstBackup);
}

/** What the final backup needs from the loop. */
export function finalMarkers(state: LoopState): FinalMarkers {
  return state.backups === null ? uncheckedMarkers : finalMarkersOf(state.backups, recordedNode(state));
}

/** The instance's node, once the record belongs to the node's cluster. */
export function recordedNode({ node, record: { stage } }: LoopState): BackupsContext["node"] {
  if (node === null || stage.kind !== "settled" || stage.clusterId !== node.clusterId) return null;
  return { id: node.id, clusterId: node.clusterId, lineage: stage.lineage };
}

export function withBackups<Result>(step: LoopStep, state: BackupsState, run: (inner: BackupsStep) => Result): Result {
  const node = recordedNode(step.state);
  const voter = node && voterOf(step.state, step);
  const situation = situationOf(step.state, step);
  const inner: BackupsStep = {
    state,
    effects: [],
    nowMs: step.nowMs,
    situation,
    node,
    voter,
    election: node && (step.progress?.election ?? null),
    shipper: node && shipperOf(step.state, step, situation),
  };
  const result = run(inner);
  for (const effect of inner.effects) step.effects.push(effect.kind === "log" ? effect : { kind: "backups", effect });
  return result;
}

function shipperOf(state: LoopState, { progress }: LoopContext, situation: Situation): BackupsContext["shipper"] {
  const { node, phase, isHandedOver } = state;
  if (node === null || progress === null) return null;
  const { isLeader, appliedIndex, revision, metadataIndex } = progress;
  if (isLeader) return { role: "leader", appliedIndex, revision, metadataIndex };
  // A node that stops is no longer observed.
  const isVoter = phase === "stopping" ? !node.isStandby && !isHandedOver : node.observation.state === "voter";
  if (!isVoter) return null;
  const standsIn = !node.observation.hasLeader || isVoterClosing(situation, node.clusterId);
  return { role: standsIn ? "standIn" : "follower", appliedIndex, revision, metadataIndex };
}

/** No status shows which voter leads. A closing process may block its event loop at any moment. */
function isVoterClosing(situation: Situation, clusterId: string): boolean {
  if (situation.process.mode === "closing") return true;
  return peersOf(situation).some(
    ({ mode, node }) => mode === "closing" && node?.clusterId === clusterId && node.state === "voter",
  );
}

function voterOf({ node }: LoopState, { progress }: LoopContext): BackupsContext["voter"] {
  if (node?.isRunning !== true || progress === null) return null;
  const { state, hasLeader, isCaughtUp, members } = node.observation;
  if (state !== "voter" || !hasLeader || !isCaughtUp) return null;
  const voters = members.filter(({ role }) => role === "voter");
  const healthy = voters.filter((voter) => voter.healthy || voter.id === node.id);
  const { term, appliedIndex, revision } = progress;
  return { term, appliedIndex, revision, voters: voters.map(({ id }) => id), healthy: healthy.map(({ id }) => id) };
}
