/**
 * @module
 * Whether a stop can do without the retries of its final backup: the destination keeps failing, and lacks nothing.
 *
 * There is only one attempt if all writes to the destination have failed for 10 s, and the chain has the node's
 * metadata and the final backup's revision. In doubt, as without a listing, the retries stay.
 */

import { assessmentOf } from "../files.ts";
import { latestPeriodic } from "../history/history.ts";
import type { BackupsInput, BackupsState, BackupsStep } from "../state.ts";
import { chainFrom, changesOf, endOf } from "./chain.ts";

/** A shorter failure may end at any moment. */
const outageMsMin = 10_000;

/** Call it for every input. Only writes count, since a bucket may allow listings and deny those. */
export function noteWrite({ state: { shipping }, nowMs }: BackupsStep, input: BackupsInput): void {
  const hasFailed = hasWriteFailed(input);
  if (hasFailed === null) return;
  shipping.outage = hasFailed ? { sinceMs: shipping.outage?.sinceMs ?? nowMs, lastAtMs: nowMs } : null;
}

/** Null unless the input is the result of a write. */
function hasWriteFailed(input: BackupsInput): boolean | null {
  if (input.kind === "marked") return input.failure !== null;
  if (input.kind === "saved") return input.failure === null && input.backup === null ? null : input.failure !== null;
  if (input.kind !== "shipped" || input.result.kind === "behind" || input.result.kind === "needsBackup") return null;
  return input.result.kind === "failed";
}

/** The node's revision, if the destination is known to hold all its keys and metadata. Otherwise null. */
export function savedRevisionOf(step: BackupsStep): number | null {
  const { state, shipper } = step;
  const cluster = assessmentOf(state, step)?.member?.cluster;
  const base = cluster && latestPeriodic(cluster);
  if (shipper === null || base === undefined || state.config.tokens === false) return null;
  if (state.run?.hasCompared !== true || state.run.abandoned.length > 0) return null;
  const chain = chainFrom(base, changesOf(state.files.names, base.clusterId).files);
  const { change } = state.saving;
  // Entries such as keep-alives advance the index, and change no key.
  const changedAt = change?.revision === shipper.revision ? change.index : shipper.appliedIndex;
  const { index } = endOf(chain);
  const known = chain.files.at(-1) ?? [state.saving.last, state.shipping.header].find((one) => one?.name === base.name);
  const hasKeys = known?.revision === shipper.revision || changedAt <= index;
  return hasKeys && shipper.metadataIndex <= index ? shipper.revision : null;
}

/**
 * A final backup with this revision gets only one attempt. The node's log may hold writes that it has not applied, so
 * the backup's own revision decides. Null if every final backup is retried.
 */
export function redundantRevisionOf({ shipping: { outage, savedRevision } }: BackupsState): number | null {
  return outage !== null && outage.lastAtMs - outage.sinceMs >= outageMsMin ? savedRevision : null;
}
