/**
 * @module
 * When a voter uploads a change file (docs/architecture/auto.md, "Shipping"). It keeps no position of its own: each
 * file starts at the end of the chain in its picture of the destination.
 *
 * A voter lists the destination when it begins to ship, and needs a periodic backup there.
 *
 * - It uploads a file, at most once a second, if the revision or the metadata has changed since the chain's end. If an
 *   upload fails or stalls, it starts another.
 * - It waits while the cluster has no periodic backup, or its own state is behind the chain's end.
 * - It saves a backup instead, a *bridge*, if the history does not reach back, the changes are too large, or the base's
 *   header cannot be read. The leader also saves a backup if the chain is long or large. These backups keep a distance
 *   that grows with their duration, and nothing is shipped while a bridge waits.
 * - If too many files of the cluster are listed, it logs an error, and stops until some are deleted.
 *
 * A node that stops ships until it has ended its open requests. It then reads its last changes, whatever the pace and
 * the uploads in flight, and stops. That file is uploaded beside the final backup, and is given up when that has ended.
 */

import type { NamedBackup } from "../../decide/backup-name.ts";
import { silenceMsOf } from "../attempts.ts";
import { assessmentOf, ensureListedAfter, recordFileChange } from "../files.ts";
import { type ClusterHistory, latestPeriodic } from "../history/history.ts";
import type { BackupsInput, BackupsStep, ShipperView, ShippingState } from "../state.ts";
import { type Chain, chainFrom, changesOf, endOf } from "./chain.ts";

/** The least time between the starts of two uploads. */
export const shipMs = 1_000;
/** After a failed upload, the pause starts at `shipMs`, and doubles up to this limit. */
const retryMsMax = 5_000;
/**
 * The most uploads in flight. A further one starts only beside a silent one, and never in a directory (`uploads.ts`).
 */
const uploadsMax = 2;
/** From the second failure in a row on, an error is logged at this interval. */
const logMs = 60_000;
/** A backup is due once the chain has this many files, or outweighs both its base and this many bytes. */
const chainFilesMax = 600;
const chainBytesMin = 16 * 2 ** 20;
/** While this many files of the cluster are listed, no further one is added. Abandoned files do not count. */
export const listedFilesMax = 3_600;

/** Once the node stops, the last listing has to do. Once it is `drained`, the last file waits for nothing. */
type NodePhase = "running" | "stopping" | "drained";

/** Call it in every tick, after the comparison with the node's log. */
export function ship(step: BackupsStep, phase: NodePhase): void {
  const mayList = phase === "running";
  const { state, shipper, nowMs } = step;
  const { shipping, run } = state;
  shipping.dueAtMs = Number.POSITIVE_INFINITY;
  shipping.wants = null;
  if (shipper === null) forgetNode(shipping);
  if (state.config.continuous !== true || shipper === null || shipper.role === "follower") {
    shipping.sinceMs = null;
    return;
  }
  shipping.sinceMs ??= nowMs;
  shipping.dueAtMs = nowMs < shipping.nextAtMs ? shipping.nextAtMs : nowMs + shipMs / 2;
  // A listing that starts in the step in which the role begins is recent enough.
  if (mayList && !ensureListedAfter(step, shipping.sinceMs - 1)) return;
  const cluster = assessmentOf(state, step)?.member?.cluster;
  if (cluster === undefined || run?.hasCompared !== true || run.abandoned.length > 0) return;
  const base = latestPeriodic(cluster);
  if (base !== undefined) continueChain(step, shipper, cluster, base, phase === "drained");
  // Another voter may be saving the first backup.
  else if (mayList) ensureListedAfter(step, state.files.listedAtMs + firstBackupPollMs(nowMs - shipping.sinceMs));
}

/** The listings slow down, because the first backup may keep failing. */
function firstBackupPollMs(waitedMs: number): number {
  return waitedMs < 10_000 ? shipMs : 10_000;
}

/** The requests of a node that has stopped may never end, and the next node has counters of its own. */
function forgetNode(shipping: ShippingState): void {
  forgetRequests(shipping);
  shipping.shown = null;
  shipping.unreachable = null;
}

export function forgetRequests(shipping: ShippingState): void {
  shipping.uploads.clear();
  if (shipping.header?.revision === null) shipping.header = null;
}

function continueChain(
  step: BackupsStep,
  shipper: ShipperView,
  cluster: ClusterHistory,
  base: NamedBackup,
  isLast: boolean,
): void {
  const { state, effects, nowMs } = step;
  const { shipping } = state;
  const { files } = changesOf(state.files.names, cluster.clusterId);
  const chain = chainFrom(base, files);
  const end = endOf(chain);
  const revision = chain.files.at(-1)?.revision ?? revisionOf(step, base);
  if (shipping.unreachable === end.name) shipping.wants = "bridge";
  else if (shipper.role === "leader" && isLong(step, chain)) shipping.wants = "base";
  if (revision === null || shipper.appliedIndex < end.index) return;
  if (shipping.shown !== end.name) effects.push({ kind: "showSaved", revision, index: end.index });
  shipping.shown = end.name;
  const isChanged = shipper.revision !== revision || shipper.metadataIndex > end.index;
  if (!isChanged || shipper.appliedIndex === end.index || shipping.wants === "bridge") return;
  if (!hasRoom(step, files.length)) return;
  if (isLast ? isInFlight(shipping, shipper, nowMs) : !mayUpload(shipping, nowMs)) return;
  const id = ++shipping.lastId;
  const facts = { line: base.line, generation: cluster.generation, clusterId: cluster.clusterId };
  effects.push({ kind: "ship", id, afterIndex: end.index, afterRevision: revision, facts, ...(isLast && { isLast }) });
  shipping.uploads.set(id, { atMs: nowMs, after: end.name, from: shipper });
  shipping.nextAtMs = nowMs + shipMs;
  shipping.dueAtMs = shipping.nextAtMs;
}

/**
 * A backup's name lacks its revision. Null until the header has been read. The header is needed if the chain ends in a
 * backup of another voter.
 */
function revisionOf(
  { state: { shipping, saving }, effects, nowMs }: BackupsStep,
  { name }: NamedBackup,
): number | null {
  if (saving.last?.name === name) return saving.last.revision;
  if (shipping.header?.name !== name || nowMs >= shipping.header.retryAtMs) {
    shipping.header = { name, revision: null, retryAtMs: Number.POSITIVE_INFINITY };
    effects.push({ kind: "readHeader", name });
  }
  return shipping.header.revision;
}

/** A listing has no sizes, so only this instance's uploads have a weight. */
function isLong({ state: { shipping, saving, files } }: BackupsStep, chain: Chain): boolean {
  const sizes = chain.files.map(({ name }): [string, number] => [name, shipping.sizes.get(name) ?? 0]);
  shipping.sizes = new Map(sizes);
  const bytes = sizes.reduce((sum, [, size]) => sum + size, 0);
  const baseBytes = files.sizes.get(chain.base.name)?.bytes ?? saving.last?.bytes ?? 0;
  return chain.files.length >= chainFilesMax || bytes > Math.max(baseBytes, chainBytesMin);
}

function hasRoom({ state: { shipping, config }, effects }: BackupsStep, listed: number): boolean {
  const isFull = listed >= listedFilesMax;
  if (isFull && !shipping.isFull) {
    const message =
      `continuous backup has stopped, because ${config.location} holds ${listed} change files of this cluster. ` +
      "It continues once old files can be deleted";
    effects.push({ kind: "log", level: "error", message });
  }
  shipping.isFull = isFull;
  return !isFull;
}

/** A silent upload may only be slow, so it continues beside the next one. */
function mayUpload({ uploads, nextAtMs }: ShippingState, nowMs: number): boolean {
  const areSilent = [...uploads.values()].every(({ atMs }) => nowMs - atMs >= silenceMsOf(0));
  return nowMs >= nextAtMs && uploads.size < uploadsMax && areSilent;
}

/** Whether an upload that is not silent has all the node's changes. A repeat would take the final backup's bandwidth. */
function isInFlight({ uploads }: ShippingState, { revision, metadataIndex }: ShipperView, nowMs: number): boolean {
  return [...uploads.values()].some(
    ({ atMs, from }) =>
      from.revision === revision && from.appliedIndex >= metadataIndex && nowMs - atMs < silenceMsOf(0),
  );
}

export function onShipped(step: BackupsStep, { id, result }: Extract<BackupsInput, { kind: "shipped" }>): void {
  const { shipping, files } = step.state;
  const upload = shipping.uploads.get(id);
  shipping.uploads.delete(id);
  if (result.kind === "written") {
    recordFileChange(files, result.name, "added");
    if (step.shipper?.role === "leader") shipping.sizes.set(result.name, result.bytes);
    shipping.failures = 0;
  }
  if (upload === undefined) return;
  if (result.kind === "needsBackup") shipping.unreachable = upload.after;
  if (result.kind === "failed") onFailed(step, upload.atMs, result.failure);
}

/** A single failure is not logged: the next file covers its span, and a node that stops causes one. */
function onFailed({ state: { shipping, config }, effects, nowMs }: BackupsStep, atMs: number, failure: string): void {
  shipping.nextAtMs = Math.max(shipping.nextAtMs, atMs + Math.min(shipMs * 2 ** shipping.failures, retryMsMax));
  shipping.failures += 1;
  if (shipping.failures === 1 || nowMs < shipping.loggedFailureAtMs + logMs) return;
  shipping.loggedFailureAtMs = nowMs;
  const message = `the latest changes could not be saved in ${config.location}: ${failure}`;
  effects.push({ kind: "log", level: "error", message });
}

/** A backup whose header cannot be read may be damaged. So another one is saved, unless a retry succeeds first. */
export function onHeaderRead({ state: { shipping }, nowMs }: BackupsStep, name: string, revision: number | null): void {
  if (shipping.header?.name !== name) return;
  shipping.header = { name, revision, retryAtMs: revision === null ? nowMs + retryMsMax : Number.POSITIVE_INFINITY };
  shipping.unreachable = revision === null ? name : null;
}
