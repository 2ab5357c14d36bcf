/**
 * @module
 * The file that shows a founding elsewhere that this cluster still runs. Each has a new name, so a listing shows the
 * change. Pruning deletes the previous one.
 */

import { type Series, shortHash } from "../decide/backup-name.ts";
import { deniedKeepAlive, ensureMarkers, isListed, undeletedMax } from "./files.ts";
import { formatMarker } from "./history/markers.ts";
import { lockedWarning } from "./messages.ts";
import type { BackupsInput, BackupsStep } from "./state.ts";

export const keepAliveMs = 10_000;
/** A write that fails or is silent is followed by another under a new name, without a listing that could hang too. */
const retryMs = 5_000;
const inFlightMax = 3;
/** For a node that stops. Most stops end sooner, and write no such file. */
export const stoppingKeepAliveMs = 5_000;

/**
 * The count is in seconds. A count in milliseconds could exceed the time of the node's final backup, and so would mean
 * that the node has started again (`hasResumed`).
 */
export function stoppingKeepAliveName(
  series: Series,
  { clusterId, nodeId }: { readonly clusterId: string; readonly nodeId: string },
  wallMs: number,
): string {
  return formatMarker(series, { kind: "alive", clusterId, node: shortHash(nodeId), count: Math.floor(wallMs / 1_000) });
}

/** Whether a keep-alive file with this count is from a node that stops. As a time in milliseconds, it would be before 1974. */
export function isStoppingCount(count: number): boolean {
  return count < 1e11;
}

/** Returns whether the node has written such a file since `sinceMs`, and otherwise writes one. */
export function ensureKeepAlive(step: BackupsStep, sinceMs: number): boolean {
  const { state, node, situation, nowMs } = step;
  const { saving, files, config } = state;
  if (saving.alive !== null && saving.alive.atMs >= sinceMs) return true;
  const pending = saving.pendingAlive;
  const pauseMs = pending.some(({ name }) => files.attempts.get(name)?.isInFlight) ? retryMs : retryMs / 2;
  if (node === null || nowMs < (pending.at(-1)?.atMs ?? Number.NEGATIVE_INFINITY) + pauseMs) return false;
  saving.pendingAlive = pending.filter(({ name }) => files.attempts.get(name)?.isInFlight);
  for (const failed of pending.filter((one) => !saving.pendingAlive.includes(one))) files.attempts.delete(failed.name);
  if (saving.pendingAlive.length >= inFlightMax) return false;
  const count = Math.floor(situation.wallMs);
  const name = formatMarker(config.series, {
    kind: "alive",
    clusterId: node.clusterId,
    node: shortHash(node.id),
    count,
  });
  saving.pendingAlive.push({ name, atMs: nowMs });
  ensureMarkers(step, [name]);
  return false;
}

/** Call it before anything is pruned. */
export function noteKeepAlive(step: BackupsStep, input: BackupsInput): void {
  const { state, effects, nowMs } = step;
  const { saving, files, config } = state;
  if (input.kind === "deleted" && input.failure === null && input.name.endsWith(".alive")) {
    if (saving.undeleted >= undeletedMax)
      effects.push({ kind: "log", level: "info", message: `${config.location} allows deletions again` });
    saving.undeleted = 0;
  }
  const written = saving.pendingAlive.find(({ name }) => isListed(files, name));
  if (written === undefined) return;
  if (nowMs - (saving.alive?.atMs ?? nowMs) > 2 * keepAliveMs) saving.silenceEndedAtMs = nowMs;
  saving.alive = { name: written.name, atMs: nowMs };
  saving.pendingAlive = saving.pendingAlive.filter((one) => one !== written);
  saving.undeleted = deniedKeepAlive(step) === undefined ? 0 : saving.undeleted + 1;
  if (saving.undeleted === undeletedMax) effects.push({ kind: "log", level: "warn", message: lockedWarning(config) });
}
