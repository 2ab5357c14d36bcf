/**
 * @module
 * Keeps the history within its limits. The leader's store proposes the revision below which it is compacted. Every
 * store then drops what can no longer be read, a few chunks with each batch.
 */

import { crc32 } from "node:zlib";
import { DamageError } from "../../base/errors/balsa-error.ts";
import { type HistoryLimits, isHistoryTooLong, planCompaction, planTrim } from "../../kv/machine/trim.ts";
import type { StateMeta } from "../../kv/rows/meta.ts";
import type { Row } from "../../kv/rows/row.ts";
import { historyBytesWithin } from "../../storage/disk/spare-space.ts";
import { type LeastSpare, shortHistoryBytes } from "../protocol/raft-store.ts";
import { isInstalling, propose, type StoreState } from "./state.ts";

/** The delay, in cluster time, before a compaction without effect is proposed again. */
const retryMs = 1000;

export function onLeastSpare(state: StoreState, least: LeastSpare): void {
  const { historyYields, limits } = state.options;
  state.smallestDisk = historyYields === true && historyBytesWithin(least.spareBytes) < limits.bytesMax ? least : null;
}

function limitsOf(state: StoreState): HistoryLimits {
  const {
    options: { limits },
    smallestDisk,
  } = state;
  if (shorteningEnd(state) !== null) return { ...limits, bytesMax: shortHistoryBytes };
  return smallestDisk === null ? limits : { ...limits, bytesMax: historyBytesWithin(smallestDisk.spareBytes) };
}

/** The revision at which the compactions for a newcomer must end; null if none is due. */
function shorteningEnd({ keptRevision, meta }: StoreState): number | null {
  if (keptRevision === null || meta.compactedRevision >= keptRevision) return null;
  return meta.historyBytes > shortHistoryBytes ? keptRevision : null;
}

/** Call it when no trim is in flight. A snapshot includes the chunks that are compacted but not dropped yet. */
function endShortening(state: StoreState): void {
  const { keptRevision, expiry, meta } = state;
  if (keptRevision === null) return;
  if (expiry.term !== null && (shorteningEnd(state) !== null || (meta.historyBytes > 0 && mayTrim(state)))) return;
  state.keptRevision = null;
  state.outbox.toRaft.push({ kind: "historyShortened", historyBytes: meta.historyBytes });
}

export function startTrim(state: StoreState): void {
  const { meta } = state;
  state.recentHistory.update(meta);
  if (state.readingHistory || state.trim !== null || state.writing !== null || isInstalling(state)) return;
  if (state.batchRun !== null) return;
  endShortening(state);
  if (meta.historyBytes === 0) return;
  if (!mayTrim(state) && !mayCompact(state)) return;
  state.readingHistory = true;
  state.outbox.tasks.push({ kind: "readHistory", fromRevision: meta.historyFrom });
}

/** Whether the oldest chunk may be one to drop. */
function mayTrim(state: StoreState): boolean {
  const { meta, oldest } = state;
  if (meta.compactedRevision === 0) return false;
  if (state.isTrimDeferred && state.expiry.term === null && meta.historyBytes <= limitsOf(state).bytesMax) return false;
  if (oldest === null) return true;
  if (oldest.lastRevision !== meta.compactedRevision) return oldest.lastRevision < meta.compactedRevision;
  return oldest.isRetained !== true || isHistoryTooLong(metaNow(state), oldest, limitsOf(state));
}

/** Whether this store must check the history against its limits. */
function mayCompact(state: StoreState): boolean {
  const { expiry, oldest, compaction } = state;
  if (expiry.term === null) return false;
  if (oldest !== null && !isHistoryTooLong(metaNow(state), oldest, limitsOf(state))) return false;
  if (compaction === null || state.meta.compactedRevision >= compaction.revision) return true;
  return expiry.now >= compaction.time + retryMs;
}

export function onHistoryRead(state: StoreState, chunks: readonly Row[]): void {
  state.readingHistory = false;
  if (isInstalling(state)) return;
  if (chunks.length === 0) throw new DamageError("the history has lost the chunks that its size counts");
  const { trim, oldest } = planTrim(metaNow(state), chunks, limitsOf(state), crc32);
  state.trim = trim;
  state.oldest = oldest;
  if (trim !== null || !mayCompact(state)) return;
  const planned = planCompaction(metaNow(state), chunks, limitsOf(state), crc32);
  if (planned === null) return;
  const end = shorteningEnd(state);
  const revision = end === null ? planned : Math.min(end, Math.max(planned, state.recentHistory.startRevision));
  state.compaction = { revision, time: state.expiry.now };
  propose(state, [{ kind: "compact", revision }], false);
  if (end === null) warnOfSmallDisk(state);
}

/** Logs the first compaction that a disk has caused. */
function warnOfSmallDisk(state: StoreState): void {
  const { bytesMax } = limitsOf(state);
  if (state.smallestDisk === null || state.hasWarnedOfDisk || state.meta.historyBytes <= bytesMax) return;
  state.hasWarnedOfDisk = true;
  state.outbox.warnings.push(
    `the history is limited to ${bytesMax / 2 ** 20} MiB for now, because the disk of ${state.smallestDisk.id} has ` +
      "little free space. To keep more old revisions, free space there or set --history-bytes",
  );
}

/** The state's metadata with the current time, which the leader knows even when nothing is written. */
function metaNow({ meta, expiry }: StoreState): StateMeta {
  return expiry.now > meta.time ? { ...meta, time: expiry.now } : meta;
}
