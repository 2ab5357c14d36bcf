/**
 * @module
 * All that an instance does with the option `backups` while it runs, as a function from state and an input to effects
 * (docs/architecture/auto.md, "Backups").
 */

import { onFolded } from "./changes/folding.ts";
import { noteWrite, savedRevisionOf } from "./changes/outage.ts";
import { forgetRequests, onHeaderRead, onShipped, ship } from "./changes/shipping.ts";
import { assessmentOf, onAttemptEnded, onListEnded, onListed, onMeasured } from "./files.ts";
import { noteKeepAlive } from "./keep-alive.ts";
import { lackedBackupError, twoClustersAlarm } from "./messages.ts";
import { concludeFounding, onFetched, prepareRestore } from "./restoring.ts";
import { ensureAbandonedMarked } from "./rollback.ts";
import { onSaved, onSaveFailed, stepVoter } from "./saving.ts";
import { finishStart } from "./starting.ts";
import type { BackupsInput, BackupsState, BackupsStep } from "./state.ts";

/** Changes `step.state` in place, and adds to `step.effects`. It needs a `tick` before each decision of the instance. */
export function stepBackups(step: BackupsStep, input: BackupsInput): void {
  const { state, situation, voter } = step;
  onInput(step, input);
  noteWrite(step, input);
  noteKeepAlive(step, input);
  if (input.kind === "tick") {
    concludeFounding(step);
    if (state.config.restore && situation.record.stage.kind !== "settled") prepareRestore(step);
    if (step.node === null) forgetNode(state);
    finishStart(step);
    const isMarked = ensureAbandonedMarked(step);
    ship(step, "running");
    if (voter === null) state.saving.shownNewestMs = undefined;
    else stepVoter(step, voter, isMarked);
  }
  assessmentOf(state, step);
}

/** Takes the place of `stepBackups` while the node stops for good, or the process exits. The node still acknowledges writes. */
export function stepStopping(step: BackupsStep, input: BackupsInput): void {
  noteWrite(step, input);
  if (input.kind === "tick") ship(step, "stopping");
  if (input.kind === "blocked") forgetRequests(step.state.shipping);
  if (input.kind === "shipped" || input.kind === "headerRead") onInput(step, input);
  if (input.kind !== "drained") return;
  step.state.shipping.savedRevision = savedRevisionOf(step);
  ship(step, "drained");
}

function forgetNode(state: BackupsState): void {
  state.start = null;
  state.saving.alive = null;
  state.saving.pendingAlive = [];
}

function onInput(step: BackupsStep, input: BackupsInput): void {
  const { files } = step.state;
  switch (input.kind) {
    case "tick":
    case "blocked":
    case "drained":
      return;
    case "listed":
      return onListed(files, input.listing, step.nowMs);
    case "listFailed":
      onListEnded(files, input.failure, step.nowMs);
      return step.voter === null ? undefined : onSaveFailed(step, input.failure);
    case "marked":
    case "deleted":
      return onAttemptEnded(step, input.name, input.failure);
    case "fetched":
      return onFetched(step, input.name, input.failure);
    case "measured":
      return onMeasured(step, input.name, input.bytes);
    case "saved":
      return onSaved(step, input);
    case "shipped":
      return onShipped(step, input);
    case "headerRead":
      return onHeaderRead(step, input.name, input.revision);
    case "folded":
      return onFolded(step, input);
  }
}

export interface BackupAlarms {
  readonly twoClusters: string | null;
  /** About the most advanced backup with writes that the cluster may lack. */
  readonly lackedBackup: string | null;
}

/** As of the last step. */
export function alarmsOf({ files, config }: BackupsState): BackupAlarms {
  const assessment = files.assessed?.assessment;
  const lacked = assessment?.member?.lacked[0];
  return {
    twoClusters: assessment === undefined ? null : twoClustersAlarm(config, assessment),
    lackedBackup: lacked === undefined ? null : lackedBackupError(config, lacked),
  };
}
