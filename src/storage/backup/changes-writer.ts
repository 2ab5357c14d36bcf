/**
 * @module
 * Encodes the changes since a revision as a change file, from one read view and in short steps.
 *
 * The history names the changed keys. Their records are the latest rows, or come from the history if a key has changed
 * again. A point read in a view that has waited takes an iteration of the event loop, in which a busy node accepts many
 * writes, so reading each key from the view would never catch up.
 */

import { crc32 } from "node:zlib";
import { afterRevision, bytesOfName, keyName } from "../../kv/rows/keys.ts";
import { type LeaseId, leaseIdOf } from "../../kv/rows/lease-id.ts";
import { encodeDeleted, encodeValue, recordOfRow } from "../../kv/rows/record.ts";
import { type LeaseView, type ReadView, ReadViewClosedError } from "../../kv/state-view.ts";
import {
  blocksOf,
  type ChangedKey,
  ChangesEncoder,
  type ChangesRequest,
  type ChangesResult,
  compareLeaseIds,
} from "./changes-format.ts";
import { savedMetadataOf, withRemainingTime } from "./chunks.ts";
import { sortInSteps } from "./sort-in-steps.ts";

export interface ChangesSource {
  readonly clusterId: string;
  readonly caFingerprint?: string | undefined;
  /** The time that has passed since the view's last entry. */
  readonly sinceAppliedMs: number;
  /** The limit for the changed keys and their records. */
  readonly bytesMax: number;
  /** Awaited between steps. */
  readonly pause: () => Promise<void>;
}

const bytesPerStep = 256 * 1024;
const leasesPerStep = 256;
/** What a key counts beside its own bytes until its record is read: about its cost on the heap. */
const keyOverheadBytes = 64;

class TooLargeError extends Error {}

/** Call it as soon as the view is open, because it reads `metadata`. The caller closes the view. */
export async function encodeChanges(
  view: ReadView,
  request: ChangesRequest,
  source: ChangesSource,
): Promise<ChangesResult> {
  const { appliedTerm: term, appliedIndex: index, revision } = view;
  if (index <= request.afterIndex) return { kind: "behind" };
  if (request.afterRevision < view.historyFrom || request.afterRevision > revision) return { kind: "needsBackup" };
  try {
    const chunks: Buffer[] = [];
    let bytes = 0;
    for await (const chunk of chunksOf(view, request, source)) {
      chunks.push(chunk);
      bytes += chunk.length;
      if (bytes < bytesPerStep) continue;
      bytes = 0;
      await source.pause();
    }
    return { kind: "file", clusterId: source.clusterId, term, index, revision, bytes: joined(chunks) };
  } catch (cause) {
    if (cause instanceof TooLargeError) return { kind: "needsBackup" };
    if (cause instanceof ReadViewClosedError) return { kind: "behind" };
    throw cause;
  }
}

async function* chunksOf(
  view: ReadView,
  request: ChangesRequest,
  source: ChangesSource,
): AsyncGenerator<Buffer, void, void> {
  const metadata = savedMetadataOf(view, request.withTokens);
  const time = new Date().toISOString();
  const keepsTtls = (await view.keepsTtls()) || undefined;
  const { revision, appliedIndex, appliedTerm, stateHash } = view;
  const { clusterId, caFingerprint, pause } = source;
  const encoder = new ChangesEncoder();
  yield encoder.head({
    ...{ clusterId, revision, time, appliedIndex, caFingerprint, keepsTtls, appliedTerm, stateHash },
    ...{ afterIndex: request.afterIndex, afterRevision: request.afterRevision },
  });
  const records = await readRecords(view, request.afterRevision, source);
  for (const keys of blocksOf(records.of(await sortInSteps(records.names, compareNames, pause))))
    yield encoder.keys(keys);
  const clusterTime = view.time + source.sinceAppliedMs;
  for await (const leases of readLeases(view, records.leaseIds, pause))
    yield encoder.leases(keepsTtls === true ? leases.map((lease) => withRemainingTime(lease, clusterTime)) : leases);
  for (const items of blocksOf(metadata)) yield encoder.metadata(items);
  yield encoder.end();
}

/** The revision of the last change of each key above `after`, by `keyName`. */
async function readLastRevisions(
  view: ReadView,
  after: number,
  { bytesMax, pause }: ChangesSource,
): Promise<Map<string, number>> {
  const revisions = new Map<string, number>();
  let bytes = 0;
  const query = { after, through: view.revision, rowsMax: Number.POSITIVE_INFINITY, pause };
  await view.visitChanges(query, (key, _growth, revision) => {
    const { size } = revisions;
    if (revisions.set(keyName(key), revision).size > size) bytes += key.length + keyOverheadBytes;
    if (bytes > bytesMax) throw new TooLargeError();
  });
  return revisions;
}

async function readRecords(view: ReadView, after: number, source: ChangesSource): Promise<Records> {
  const missing = await readLastRevisions(view, after, source);
  const records = new Records(source.bytesMax);
  let firstMissing = Number.POSITIVE_INFINITY;
  let bytes = 0;
  for (const [name, revision] of missing) {
    const row = view.latestRow(bytesOfName(name), revision);
    if (row === undefined) firstMissing = Math.min(firstMissing, revision);
    else {
      records.set(name, row);
      missing.delete(name);
    }
    bytes += keyOverheadBytes + (row?.length ?? 0);
    if (bytes < bytesPerStep) continue;
    bytes = 0;
    await source.pause();
  }
  if (missing.size === 0) return records;
  const isWanted = (key: Uint8Array, revision: number): boolean => missing.get(keyName(key)) === revision;
  for (let position = afterRevision(firstMissing - 1); ; await source.pause()) {
    const read = await view.changes({ after: position, ranges: null, isWanted, bytesMax: bytesPerStep });
    for (const { key, record, revision } of read.changes) {
      const { row } = record === null ? encodeDeleted(key, revision, crc32) : encodeValue(key, record, crc32);
      records.set(keyName(key), row);
    }
    if (!read.more) return records;
    position = read.through;
  }
}

/** Reads on from each wanted lease, since leases that were granted together are neighbours. */
async function* readLeases(
  view: ReadView,
  wanted: ReadonlySet<LeaseId>,
  pause: () => Promise<void>,
): AsyncGenerator<readonly LeaseView[], void, void> {
  let readThrough: LeaseId = 0;
  for (const leaseId of await sortInSteps(wanted, compareLeaseIds, pause)) {
    if (compareLeaseIds(leaseId, readThrough) <= 0) continue;
    const leases = await view.leases({ after: leaseIdOf(BigInt(leaseId) - 1n), limit: leasesPerStep });
    readThrough = leases.at(-1)?.leaseId ?? leaseId;
    yield leases.filter((lease) => wanted.has(lease.leaseId));
    await pause();
  }
}

/** The records of changed keys, as rows in one buffer: a thread's heap may be too small for an object each. */
class Records {
  /** The leases of the records that `of` has yielded. */
  readonly leaseIds = new Set<LeaseId>();
  readonly #offsets = new Map<string, number>();
  #rows = Buffer.allocUnsafe(16 * 1024);
  #end = 0;
  #freeBytes: number;

  constructor(bytesMax: number) {
    this.#freeBytes = bytesMax;
  }

  get names(): Iterable<string> {
    return this.#offsets.keys();
  }

  set(name: string, row: Uint8Array): void {
    this.#freeBytes -= name.length + row.length;
    if (this.#freeBytes < 0) throw new TooLargeError();
    const end = this.#end + 4 + row.length;
    if (end > this.#rows.length) {
      const grown = Buffer.allocUnsafe(Math.max(end, 2 * this.#rows.length));
      this.#rows.copy(grown, 0, 0, this.#end);
      this.#rows = grown;
    }
    this.#offsets.set(name, this.#end);
    this.#rows.set(row, this.#rows.writeUInt32BE(row.length, this.#end));
    this.#end = end;
  }

  *of(names: readonly string[]): Generator<ChangedKey, void, void> {
    for (const name of names) {
      const at = this.#offsets.get(name) ?? 0;
      const record = recordOfRow(this.#rows.subarray(at + 4, at + 4 + this.#rows.readUInt32BE(at)));
      const key = bytesOfName(name);
      if (record.kind === "value" && record.leaseId !== 0) this.leaseIds.add(record.leaseId);
      yield record.kind === "value" ? { key, ...record } : { key, value: null };
    }
  }
}

function compareNames(one: string, other: string): number {
  return one < other ? -1 : Number(one > other);
}

/** Never a pooled buffer: posting one would copy the whole pool to the other thread. */
function joined(chunks: readonly Buffer[]): Uint8Array {
  const bytes = new Uint8Array(chunks.reduce((sum, { length }) => sum + length, 0));
  let at = 0;
  for (const chunk of chunks) {
    bytes.set(chunk, at);
    at += chunk.length;
  }
  return bytes;
}
