/**
 * @module
 * A new cluster from a backup: the directory of its first node, which starts on it as on any directory of its own.
 */

import { randomBytes } from "node:crypto";
import { readdir, readFile, rm } from "node:fs/promises";
import { join } from "node:path";
import { StartError, StorageError } from "../../base/errors/balsa-error.ts";
import type { Configuration } from "../../raft/types.ts";
import type { BackupFile, WholeBackup } from "../../storage/backup/backup-file.ts";
import type { BackupInput } from "../../storage/backup/source.ts";
import {
  type DataDirectory,
  type DirectoryIdentity,
  makeDataDirectory,
  newIncarnation,
  openDataDirectory,
  recoveryIn,
  writeIdentity,
} from "../../storage/directory/data-directory.ts";
import { errorCode, writeFileDurably } from "../../storage/disk/files.ts";
import { restoreAsSnapshot, type SurveyedBackup, surveyBackup } from "../../storage/snapshot/backup-state.ts";
import { PoolJobs } from "../../storage/snapshot/jobs.ts";
import { SnapshotDirectory } from "../../storage/snapshot/snapshot-directory.ts";
import { claimDirectory } from "../host/directory-claim.ts";
import { threadEntry } from "../package-files.ts";
import { beginLogAfter } from "./inline-log.ts";

export interface RestoreOptions {
  readonly backup: BackupInput;
  /** The new node's directory: empty, or made here. */
  readonly data: string;
  readonly nodeId: string;
  /** Whether the new cluster has the tokens of the old one, if they are in the backup. */
  readonly withTokens: boolean;
  /** Told of each block while the file is verified. */
  readonly onRead: (file: BackupFile) => void;
  /** The file is whole, and the directory is being written. */
  readonly onVerified: () => void;
}

export interface Restored extends WholeBackup {
  readonly newClusterId: string;
  /** Of the new cluster: all before it is compacted. */
  readonly newRevision: number;
  /** The number of tokens in the backup, whether or not they were restored. */
  readonly tokens: number;
}

/**
 * Verifies the whole file first, then writes. The identity comes last: a directory that was not finished is refused by a
 * node. Throws a `BackupFormatError` for the file, a `StartError` for the directory or the clock, and a `StorageError` when the disk
 * fails; then nothing is left behind.
 */
export async function restoreCluster(options: RestoreOptions): Promise<Restored> {
  const { data, nodeId } = options;
  await requireEmpty(data);
  const survey = await surveyBackup(options.backup, options.withTokens, options.onRead);
  options.onVerified();
  const lock = await claimDirectory(await makeDataDirectory(data), nodeId);
  try {
    await requireEmpty(data); // A node may have used it while the file was verified.
    return await restoreInto(await openDataDirectory(data, { nodeId }), survey, nodeId);
  } finally {
    lock.release();
  }
}

async function restoreInto(directory: DataDirectory, survey: SurveyedBackup, nodeId: string): Promise<Restored> {
  const clusterId = randomBytes(16).toString("hex");
  const identity = { nodeId, clusterId, incarnation: newIncarnation(), begin: { kind: "bootstrap" } } as const;
  try {
    await fillFromBackup(directory, survey, identity);
    await writeIdentity(directory, identity);
  } catch (cause) {
    for (const name of await readdir(directory.path))
      if (!isNothing(name)) await rm(join(directory.path, name), { recursive: true, force: true });
    throw cause;
  }
  return restoredFrom(survey, clusterId);
}

export function restoredFrom({ whole, meta, tokens }: SurveyedBackup, newClusterId: string): Restored {
  return { ...whole, newClusterId, newRevision: meta.revision, tokens };
}

/** Makes log and snapshot of a cluster whose only member is the owner. The identity is for the caller to write, last. */
export async function fillFromBackup(
  directory: DataDirectory,
  survey: SurveyedBackup,
  identity: DirectoryIdentity,
  revocations: Revocations = {},
): Promise<void> {
  const { nodeId, incarnation } = identity;
  // Where it is, the node tells its cluster when it starts.
  const member = { httpAddr: "", raftAddr: "", incarnation, standing: "voter" } as const;
  const configuration: Configuration = {
    voters: [nodeId],
    votersOutgoing: [],
    learners: [],
    learnersNext: [],
    autoLeave: false,
    members: { [nodeId]: member },
    ...(survey.level > 1 ? { level: survey.level } : {}),
    ...revocations,
  };
  const jobs = new PoolJobs(threadEntry("job").href);
  try {
    const snapshots = await SnapshotDirectory.open(directory.snapshotDirectory);
    const snapshot = await restoreAsSnapshot(survey, configuration, snapshots, jobs);
    const { path: dataDirectory, logDirectory, watermarkFile } = directory;
    await beginLogAfter(snapshot, { identity, dataDirectory, directory: logDirectory, watermarkFile });
  } finally {
    await jobs.close();
  }
}

/** Throws a StartError unless nothing is there. */
async function requireEmpty(data: string): Promise<void> {
  let names: readonly string[];
  try {
    names = await readdir(data);
  } catch (cause) {
    if (errorCode(cause) === "ENOENT") return;
    throw new StartError(`${data} cannot be used: ${errorCode(cause)}`, { cause });
  }
  const found = names.find((name) => !isNothing(name));
  if (found === undefined) return;
  throw new StartError(
    `${data} is not empty: it holds ${found}. A restore begins a new cluster in a directory of its own; name one that is empty, or not there yet`,
  );
}

/** What a new file system has of its own. */
function isNothing(name: string): boolean {
  return name === "lost+found";
}

// A recovered cluster keeps the revoked node ids, so that the certificate of a removed node stays invalid. A backup has no
// members, so the ids are saved beside it in `recovery/`, where an interrupted recovery finds them again.

/** The ids, with a cluster level that has them. Empty if no id is revoked. */
export type Revocations = Pick<Configuration, "level" | "revoked">;

export async function saveRevocations(root: string, { level, revoked }: Revocations): Promise<void> {
  await writeFileDurably(pathIn(root), Buffer.from(JSON.stringify(revoked === undefined ? {} : { level, revoked })));
}

/** Empty if an earlier release started the recovery. Throws a StorageError if the file is damaged. */
export async function readRevocations(root: string): Promise<Revocations> {
  try {
    const { level, revoked }: Readonly<Record<string, unknown>> = JSON.parse(await readFile(pathIn(root), "utf8"));
    if (revoked === undefined) return {};
    if (typeof level === "number" && Array.isArray(revoked)) return { level, revoked: revoked.map(String) };
    throw new Error("it holds no list of ids");
  } catch (cause) {
    if (errorCode(cause) === "ENOENT") return {};
    throw new StorageError(`cannot read ${pathIn(root)}: ${errorCode(cause)}`, { cause });
  }
}

function pathIn(root: string): string {
  return join(recoveryIn(root), "revoked.json");
}
