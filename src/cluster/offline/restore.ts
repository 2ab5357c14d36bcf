/**
 * @module
 * Restores a backup as the data directory of a new cluster's first node. The node starts on it like on any other
 * directory.
 *
 * The revisions in an idempotency record's result are raised like those of the keys. A record's key derives from the
 * log index at which its token was created, so the tokens of a backup with records keep their old indexes.
 */

import { randomBytes } from "node:crypto";
import { readdir, readFile, rm } from "node:fs/promises";
import { join } from "node:path";
import { StartError, StorageError } from "../../base/errors/balsa-error.ts";
import type { Configuration } from "../../raft/types.ts";
import type { BackupFile, VerifiedBackup } from "../../storage/backup/backup-file.ts";
import type { BackupInput } from "../../storage/backup/source.ts";
import {
  type DataDirectory,
  type DirectoryIdentity,
  makeDataDirectory,
  newIncarnation,
  openDataDirectory,
  recoveryPathOf,
  writeIdentity,
} from "../../storage/directory/data-directory.ts";
import { errorCode, writeFileDurably } from "../../storage/disk/files.ts";
import { parsePolicy } from "../../storage/format/configuration.ts";
import { restoreAsSnapshot, type ScannedBackup, scanBackup } from "../../storage/snapshot/backup-state.ts";
import { SnapshotDirectory } from "../../storage/snapshot/snapshot-directory.ts";
import { claimDirectory } from "../host/directory-claim.ts";
import { createLogAfter } from "./inline-log.ts";
import { openJobPool } from "./job-pool.ts";
import { type Revocations, withLaterRevocations } from "./later-backup.ts";

export interface RestoreOptions {
  readonly backup: BackupInput;
  /** The new node's directory. It must be empty, and is created if missing. */
  readonly data: string;
  readonly nodeId: string;
  /** Whether to restore the tokens in the backup. */
  readonly withTokens: boolean;
  /** Called for each block during verification. */
  readonly onRead: (file: BackupFile) => void;
  /** Called after verification, before the directory is written. */
  readonly onVerified: () => void;
}

export interface Restored extends VerifiedBackup {
  readonly newClusterId: string;
  /** The new cluster's first revision. All earlier revisions are compacted. */
  readonly newRevision: number;
  /** The number of tokens in the backup, whether or not they were restored. */
  readonly tokens: number;
}

/**
 * Verifies the entire file, then writes the directory. The identity is written last, so a node rejects an unfinished
 * directory. Throws a `BackupFormatError` for the file, a `StartError` for the directory or the clock, and a
 * `StorageError` if the disk fails. A failure leaves no files behind.
 */
export async function restoreCluster(options: RestoreOptions): Promise<Restored> {
  const { data, nodeId } = options;
  await requireEmpty(data);
  const survey = await scanBackup(options.backup, options.withTokens, options.onRead);
  options.onVerified();
  const lock = await claimDirectory(await makeDataDirectory(data), nodeId);
  try {
    await requireEmpty(data); // A node may have used it while the file was verified.
    return await restoreInto(await openDataDirectory(data, { nodeId }), survey, nodeId);
  } finally {
    lock.release();
  }
}

async function restoreInto(directory: DataDirectory, survey: ScannedBackup, nodeId: string): Promise<Restored> {
  const clusterId = randomBytes(16).toString("hex");
  const identity = { nodeId, clusterId, incarnation: newIncarnation(), begin: { kind: "bootstrap" } } as const;
  try {
    await fillFromBackup(directory, survey, identity, withLaterRevocations({}, survey.verified.revoked ?? [], nodeId));
    await writeIdentity(directory, identity);
  } catch (cause) {
    for (const name of await readdir(directory.path))
      if (!isLostAndFound(name)) await rm(join(directory.path, name), { recursive: true, force: true });
    throw cause;
  }
  return restoredFrom(survey, clusterId);
}

export function restoredFrom({ verified, meta, tokens }: ScannedBackup, newClusterId: string): Restored {
  return { ...verified, newClusterId, newRevision: meta.revision, tokens };
}

/**
 * Writes the log and the snapshot of a cluster whose only member is `identity`, unless `overrides` names others. The
 * caller writes the identity afterwards.
 */
export async function fillFromBackup(
  directory: DataDirectory,
  survey: ScannedBackup,
  identity: DirectoryIdentity,
  overrides: Partial<Configuration> = {},
): Promise<void> {
  const { nodeId, incarnation } = identity;
  // The node announces its addresses when it starts.
  const member = { httpAddr: "", raftAddr: "", incarnation, standing: "voter" } as const;
  // The backup may be later than the configuration that the overrides come from.
  const level = Math.max(survey.clusterVersion, overrides.level ?? 1);
  const configuration: Configuration = {
    voters: [nodeId],
    votersOutgoing: [],
    learners: [],
    learnersNext: [],
    autoLeave: false,
    members: { [nodeId]: member },
    ...overrides,
    ...(level > 1 ? { level } : {}),
  };
  const jobs = openJobPool();
  try {
    const snapshots = await SnapshotDirectory.open(directory.snapshotDirectory);
    const snapshot = await restoreAsSnapshot(survey, configuration, snapshots, jobs);
    await createLogAfter(snapshot, directory, identity);
  } finally {
    await jobs.close();
  }
}

/** Throws a StartError unless the directory is missing or empty. */
async function requireEmpty(data: string): Promise<void> {
  let names: readonly string[];
  try {
    names = await readdir(data);
  } catch (cause) {
    if (errorCode(cause) === "ENOENT") return;
    throw new StartError(`${data} cannot be used: ${errorCode(cause)}`, { cause });
  }
  const found = names.find((name) => !isLostAndFound(name));
  if (found === undefined) return;
  throw new StartError(
    `${data} is not empty: it holds ${found}. A restore begins a new cluster in a directory of its own; name one that is empty, or not there yet`,
  );
}

/** Whether a new file system contains this entry by itself. */
function isLostAndFound(name: string): boolean {
  return name === "lost+found";
}

// A recovered cluster keeps its policy, and the revoked node ids, so that the certificate of a removed node stays invalid.
// They are saved beside the backup in `recovery/`, where an interrupted recovery finds them again.

export async function saveRevocations(root: string, { level, revoked, policy }: Revocations): Promise<void> {
  const kept = revoked === undefined && policy === undefined ? {} : { level, revoked, policy };
  await writeFileDurably(pathIn(root), Buffer.from(JSON.stringify(kept)));
}

/** Empty if an earlier release started the recovery. Throws a StorageError if the file is damaged. */
export async function readRevocations(root: string): Promise<Revocations> {
  try {
    const { level, revoked, policy }: Readonly<Record<string, unknown>> = JSON.parse(
      await readFile(pathIn(root), "utf8"),
    );
    if (revoked === undefined && policy === undefined) return {};
    if (typeof level !== "number" || !Array.isArray(revoked ?? [])) throw new Error("it holds no list of ids");
    return {
      level,
      ...(Array.isArray(revoked) ? { revoked: revoked.map(String) } : {}),
      ...(policy === undefined ? {} : { policy: parsePolicy(policy) }),
    };
  } catch (cause) {
    if (errorCode(cause) === "ENOENT") return {};
    throw new StorageError(`cannot read ${pathIn(root)}: ${errorCode(cause)}`, { cause });
  }
}

function pathIn(root: string): string {
  return join(recoveryPathOf(root), "revoked.json");
}
