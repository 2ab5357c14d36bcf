/**
 * @module
 * The I/O of change files: uploads them from the running node, and downloads a chain to fold it.
 */

import { createReadStream } from "node:fs";
import { mkdir, rm, writeFile } from "node:fs/promises";
import { basename, join } from "node:path";
import type { ChangesResult } from "../../../base/changes-request.ts";
import { assert } from "../../../base/errors/assert.ts";
import type { RunningNode } from "../../../cluster/running-node.ts";
import { BackupFile } from "../../../storage/backup/backup-file.ts";
import type { FoldInput, FoldTask } from "../../../storage/backup/fold.ts";
import type { BackupHeader } from "../../../storage/backup/format.ts";
import { privateDirectoryMode, privateFileMode } from "../../../storage/disk/files.ts";
import { parseBackupName, type Series } from "../../decide/backup-name.ts";
import { foldOnThread } from "../../offline/thread.ts";
import type { BackupStore } from "../options.ts";
import type { FoldOutcome, ShipResult, StoreEffect } from "../state.ts";
import { formatChangesName, parseChangesName } from "./names.ts";
import type { Uploads } from "./uploads.ts";

const chunkBytes = 2 ** 20;
/** A chain has hundreds of small files, and each request to a bucket waits for its response. */
export const downloadsMax = 8;

/** A node that stops waits no longer for its last changes to be read. That usually takes milliseconds. */
export const lastReadMsMax = 1_000;

export type ShipEffect = Extract<StoreEffect, { kind: "ship" }>;

/** Changes that have been read, so that their upload no longer needs the node. */
export type Parcel = ShipEffect & { readonly changes: ChangesResult };

export interface Shipment extends Omit<ShipEffect, "kind" | "id"> {
  readonly series: Series;
  readonly tokens: boolean;
  readonly uploads: Uploads;
}

/** Throws if the node has stopped, or the upload fails. */
export async function shipChanges(
  node: Pick<RunningNode, "readChanges">,
  store: BackupStore,
  { afterIndex, afterRevision, facts, series, tokens, uploads, isLast }: Shipment,
  signal: AbortSignal,
): Promise<ShipResult> {
  if (!uploads.mayStart && isLast !== true) return { kind: "behind" };
  const file = await node.readChanges({ afterIndex, afterRevision, withTokens: tokens });
  if (file.kind !== "file") return file;
  const { clusterId, term, index, revision, bytes } = file;
  if (clusterId !== facts.clusterId) throw new Error(`the node now belongs to the cluster ${clusterId}`);
  const name = formatChangesName(series, { ...facts, term, index, revision, after: afterIndex, timeMs: Date.now() });
  await uploads.run(bytes.byteLength, () => store.write(name, chunksOf(bytes), signal));
  return { kind: "written", name, bytes: bytes.byteLength };
}

/** Each chunk that the store takes counts as progress. */
async function* chunksOf(bytes: Uint8Array): AsyncGenerator<Uint8Array> {
  for (let at = 0; at < bytes.byteLength; at += chunkBytes) yield bytes.subarray(at, at + chunkBytes);
}

/** Null if the backup cannot be read. */
export async function fetchHeader(store: BackupStore, name: string, signal: AbortSignal): Promise<BackupHeader | null> {
  const file = await BackupFile.open({ name, read: () => store.read(name, signal) }).catch(() => null);
  await file?.close();
  return file?.header ?? null;
}

export interface ChainDownload {
  readonly base: string;
  readonly changes: readonly string[];
  /** An empty directory. */
  readonly work: string;
  /** How many files are downloaded at once. */
  readonly concurrency: number;
  readonly read: (name: string) => AsyncIterable<Uint8Array>;
}

/** Copies the files under their own names, without verifying them. So an error here never means that one is damaged. */
export async function downloadChain({ base, changes, work, concurrency, read }: ChainDownload): Promise<FoldTask> {
  // A running cluster deletes its change files sooner than their base.
  const waiting = [base, ...changes];
  const failures: unknown[] = [];
  const download = async (): Promise<void> => {
    for (let name = waiting.pop(); name !== undefined && failures.length === 0; name = waiting.pop())
      await writeFile(join(work, name), read(name), { mode: privateFileMode });
  };
  const runs = join(work, "runs");
  await mkdir(runs, privateDirectoryMode);
  await Promise.all(Array.from({ length: concurrency }, () => download().catch((cause) => failures.push(cause))));
  if (failures.length > 0) throw failures[0];
  const inputOf = (name: string): FoldInput => {
    const facts = parseChangesName(name) ?? parseBackupName(name);
    assert(facts !== null, "a chain has only backups and change files");
    return { path: join(work, name), clusterId: facts.clusterId, index: facts.index };
  };
  return { base: inputOf(base), changes: changes.map(inputOf), output: join(work, "fold.balsa"), work: runs };
}

export interface Fold extends Omit<ChainDownload, "read"> {
  readonly name: string;
  /** The store for requests that may carry this many bytes. */
  readonly storeFor: (bytes: number) => BackupStore;
}

/** Uploads the fold as `name`. It creates and removes `work`. Throws if a download or the upload fails. */
export async function foldAndUpload(fold: Fold, signal: AbortSignal): Promise<FoldOutcome> {
  const { name, work, storeFor } = fold;
  const clear = (): Promise<void> => rm(work, { recursive: true, force: true });
  await clear();
  try {
    signal.throwIfAborted();
    await mkdir(work, privateDirectoryMode);
    const task = await downloadChain({ ...fold, read: (file) => storeFor(0).read(file, signal) });
    const result = await foldOnThread(task, signal);
    if (result.kind === "mismatch") return result;
    if (result.kind === "damaged") return { kind: "damaged", file: basename(result.path), reason: result.reason };
    await storeFor(result.bytes).write(name, fileChunks(task.output), signal);
    return { kind: "written" };
  } finally {
    // The next fold or start tries again.
    await clear().catch(() => undefined);
  }
}

/** Opens the file only when the store starts to read. */
async function* fileChunks(path: string): AsyncGenerator<Uint8Array> {
  yield* createReadStream(path);
}
