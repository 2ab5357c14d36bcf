/**
 * @module
 * The main thread's side of the work on a stopped node's files, and on backups.
 */

import { StartError } from "../../base/errors/balsa-error.ts";
import type { ClusterSecret } from "../../base/tls/cluster-secret.ts";
import type { LaterBackup } from "../../cluster/offline/later-backup.ts";
import type { FoldResult, FoldTask } from "../../storage/backup/fold.ts";
import type { Series } from "../decide/backup-name.ts";
import { type FoundingProposal, type LogPosition } from "../decide/types.ts";
import { awaitTask } from "./task-thread.ts";

export interface RestoreTask {
  readonly root: string;
  /** The verified backup. */
  readonly file: string;
  readonly founding: FoundingProposal;
  readonly nodeId: string;
  readonly startMs: number;
  readonly secret: ClusterSecret | undefined;
}

export interface RestoreSummary {
  readonly keys: number;
  readonly tokens: number;
  /** Whether the backup's header names the CA of a secret that the task lacks. */
  readonly hasOtherSecret: boolean;
}

export interface FinalTask {
  readonly root: string;
  /** For the backup and temporary files, on the file system of `root`. */
  readonly work: string;
  readonly name: string;
  readonly series: Series;
  /** The backup's header names its CA. */
  readonly secret: ClusterSecret | undefined;
}

export type FinalFile =
  | { readonly kind: "made"; readonly name: string; readonly path: string }
  /** The files are not those of a voter. */
  | { readonly kind: "none" }
  /** Another attempt would fail too. */
  | { readonly kind: "impossible"; readonly reason: string };

/** A conversion that no operator has requested. */
export interface AutomaticRecovery {
  /** The id that the new cluster has claimed. */
  readonly clusterId: string;
  /** The tags of the nodes that acknowledge no more writes. */
  readonly stopped: readonly string[];
}

export interface Conversion {
  /** The backup to start from, in place of the node's data. */
  readonly later?: LaterBackup | undefined;
  readonly automatic?: AutomaticRecovery | undefined;
}

export type OfflineTask =
  | { readonly kind: "readLogEnd"; readonly root: string }
  | ({ readonly kind: "replace"; readonly root: string } & Conversion)
  | ({ readonly kind: "restore" } & RestoreTask)
  | ({ readonly kind: "finalFile" } & FinalTask)
  | ({ readonly kind: "fold" } & FoldTask);

/** The last entry on disk. */
export function readLogEnd(root: string): Promise<LogPosition> {
  return runOnThread({ kind: "readLogEnd", root });
}

/** Does what `balsa recover --data` does. Also finishes an interrupted recovery. */
export async function replaceCluster(root: string, conversion?: Conversion, signal?: AbortSignal): Promise<void> {
  await runOnThread({ kind: "replace", root, ...conversion }, signal);
}

/** As `writeRestoredNode`. */
export function restoreNode(task: RestoreTask, signal?: AbortSignal): Promise<RestoreSummary> {
  return runOnThread({ kind: "restore", ...task }, signal);
}

/** As `writeFinalFile`. */
export function saveFinalFile(task: FinalTask): Promise<FinalFile> {
  return runOnThread({ kind: "finalFile", ...task });
}

/** As `foldBackup`. */
export function foldOnThread(task: FoldTask, signal: AbortSignal): Promise<FoldResult> {
  return runOnThread({ kind: "fold", ...task }, signal);
}

async function runOnThread<Value>(plan: OfflineTask, signal?: AbortSignal): Promise<Value> {
  const result = await awaitTask<Value>({ thread: "offline", plan }, signal);
  if (result.kind === "failed") throw new StartError(result.reason);
  return result.value;
}
