/**
 * @module
 * `balsa recover`: a new cluster in the directory of a node whose old cluster has lost its majority for good.
 *
 * It is a restore from a backup that is made here, of all that the node has. So nothing that was learned from the old
 * cluster holds in the new one, whose revisions may otherwise repeat those of writes that are lost.
 */

import { randomBytes } from "node:crypto";
import { join } from "node:path";
import { applyWholeLog } from "../../actors/raft/whole-log.ts";
import { LostDataError, StartError } from "../../base/errors/balsa-error.ts";
import type { BackupFile, WholeBackup } from "../../storage/backup/backup-file.ts";
import { backupPieces } from "../../storage/backup/pieces.ts";
import {
  type DataDirectory,
  type DirectoryIdentity,
  newIncarnation,
  openDataDirectory,
  readIdentity,
  recoveryIn,
  writeIdentity,
} from "../../storage/directory/data-directory.ts";
import { copyPart, makeDirectoryDurably, removeDurably } from "../../storage/disk/files.ts";
import { lockDirectory } from "../../storage/log/directory-lock.ts";
import { restoreLostIdentity } from "../../storage/log/lost-identity.ts";
import { requireClockAbove } from "../../storage/snapshot/start-position.ts";
import { saveBackup } from "../backup/save-backup.ts";
import { whileAtRest } from "../host/directory-claim.ts";
import { defaults } from "../options/defaults.ts";
import { type LogHere, withLogHere } from "./inline-log.ts";
import { withStoreHere } from "./inline-store.ts";
import { otherVoters, refuseIfAnyRuns } from "./other-voters.ts";
import { type Restored, saveRevocations } from "./restore.ts";
import { backupIn, forgetReplaced, switchOver } from "./switch-over.ts";

/** What there is to decide on. */
export interface Survivor extends WholeBackup {
  readonly nodeId: string;
  /** The other voters of its cluster: what only they had is lost. */
  readonly others: readonly string[];
  /** Why only what was applied is saved; null: the log is sound, and all that is in it is saved. */
  readonly logLoss: string | null;
}

export interface RecoverOptions {
  readonly data: string;
  /** Refused if the directory is another node's. */
  readonly nodeId: string | undefined;
  /** Nothing has changed yet. False: it stays so. */
  readonly mayGoOn: (survivor: Survivor) => Promise<boolean>;
  /** Told of each block while the backup is verified. */
  readonly onRead: (file: BackupFile) => void;
}

export interface Recovered extends Restored {
  readonly nodeId: string;
}

/**
 * Null if `mayGoOn` said no. Throws a StartError if the directory is in use, or another voter runs. Before `mayGoOn`, a
 * failure or a crash leaves the directory as it was. Afterwards no node starts on it until this has been called again.
 */
export async function recover(options: RecoverOptions): Promise<Recovered | null> {
  return await whileAtRest(options.data, (root) => recoverAtRest(root, options));
}

async function recoverAtRest(root: string, options: RecoverOptions): Promise<Recovered | null> {
  await restoreLostIdentity(root);
  const recovery = recoveryIn(root);
  await makeDirectoryDurably(recovery);
  const release = await lockDirectory(join(recovery, "in-use"), root);
  try {
    const identity = (await readIdentity(recovery)) ?? (await decide(root, options));
    if (identity === null) return null;
    return { ...(await switchOver(root, identity, options.onRead)), nodeId: identity.nodeId };
  } finally {
    await release();
    if ((await readIdentity(recovery)) === null) await removeDurably(recovery);
  }
}

/** Makes the backup, and once that may be used, the new identity; null if it may not. */
async function decide(root: string, { nodeId, mayGoOn }: RecoverOptions): Promise<DirectoryIdentity | null> {
  const old = await readIdentity(root);
  if (old === null) throw new StartError(`${root} holds no node: identity.json is missing`);
  const directory = await openDataDirectory(root, { nodeId: nodeId ?? old.nodeId });
  const { path: dataDirectory, logDirectory, watermarkFile } = directory;
  const config = { identity: old, dataDirectory, directory: logDirectory, watermarkFile };
  const decideWith = async (log: LogHere | null, logLoss: string | null): Promise<DirectoryIdentity | null> => {
    const survivor = { ...(await saveAll(directory, old, log)), logLoss };
    requireClockAbove(survivor, Date.now()); // Now, while the old directory is still usable.
    if (!(await mayGoOn(survivor))) return null;
    await forgetReplaced(root);
    const clusterId = randomBytes(16).toString("hex");
    const identity = { ...old, clusterId, incarnation: newIncarnation(), begin: { kind: "bootstrap" } } as const;
    await writeIdentity({ ...directory, path: recoveryIn(root) }, identity);
    return identity;
  };
  try {
    // The log stays open, and so locked, until no node starts here any more.
    return await withLogHere(config, (log) => decideWith(log, null));
  } catch (cause) {
    if (!(cause instanceof LostDataError)) throw cause;
    return await decideWith(null, cause.message);
  }
}

/** On a copy of the state: entries that were never committed must not get into one that its old cluster may still go on with. */
async function saveAll(
  directory: DataDirectory,
  old: DirectoryIdentity,
  log: LogHere | null,
): Promise<Omit<Survivor, "logLoss">> {
  const { path, stateDirectory, snapshotDirectory, logDirectory } = directory;
  const { nodeId, clusterId } = old;
  const copy = join(recoveryIn(path), "state");
  await removeDurably(copy);
  await copyPart(stateDirectory, copy);
  const { historyBytesMax } = defaults;
  const config = { identity: old, stateDirectory: copy, snapshotDirectory, logDirectory, origin: 0, historyBytesMax };
  const survivor = await withStoreHere(config, async (store) => {
    const known = log === null ? [store.opened.configuration] : await applyWholeLog(log, store);
    const others = otherVoters(nodeId, known);
    if (others.length === 0)
      throw new StartError(`${nodeId} is the only voter of its cluster, so nothing is lost: start it as it is`);
    await refuseIfAnyRuns(old, others);
    await saveRevocations(path, known.at(-1) ?? {});
    const whole = await store.withMoment((moment) =>
      saveBackup(backupIn(path), async () => backupPieces(moment, { clusterId, withTokens: true })),
    );
    return { ...whole, nodeId, others: others.map(({ id }) => id) };
  });
  await removeDurably(copy);
  return survivor;
}
