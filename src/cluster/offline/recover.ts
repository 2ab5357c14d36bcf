/**
 * @module
 * `balsa recover`: creates a new cluster in the directory of a node whose cluster has permanently lost its majority.
 *
 * It backs up all of the node's data and restores that backup. So revisions, leases and fences of the old cluster are
 * invalid in the new one, which could otherwise reuse the revisions of lost writes.
 */

import { randomBytes } from "node:crypto";
import { Agent } from "node:https";
import { join } from "node:path";
import { applyWholeLog } from "../../actors/raft/whole-log.ts";
import { LostDataError, StartError } from "../../base/errors/balsa-error.ts";
import type { Configuration } from "../../raft/types.ts";
import type { BackupFile, VerifiedBackup } from "../../storage/backup/backup-file.ts";
import { backupChunks } from "../../storage/backup/chunks.ts";
import {
  type ClusterPosition,
  type DataDirectory,
  type DirectoryIdentity,
  newIncarnation,
  openDataDirectory,
  readIdentity,
  recoveryPathOf,
  resolveLayout,
  writeIdentity,
} from "../../storage/directory/data-directory.ts";
import {
  copyPart,
  isAccessible,
  makeDirectoryDurably,
  removeDurably,
  renameDurably,
} from "../../storage/disk/files.ts";
import { lockDirectory } from "../../storage/log/directory-lock.ts";
import { restoreLostIdentity } from "../../storage/log/lost-identity.ts";
import { scanBackup } from "../../storage/snapshot/backup-state.ts";
import { requireClockAbove } from "../../storage/snapshot/start-position.ts";
import { salvageAdvice, wrongSum } from "../../storage/state/verify/record-sum.ts";
import { saveBackup } from "../backup/save-backup.ts";
import { withStoppedNode } from "../host/directory-claim.ts";
import { exchangeJson } from "../join/http-exchange.ts";
import { type InlineLog, lastEntryOf, withLogUnlessLost } from "./inline-log.ts";
import { type InlineStore, withInlineStore } from "./inline-store.ts";
import { type LaterBackup, laterBackupChunks, withLaterRevocations } from "./later-backup.ts";
import { fillFromBackup, type Restored, readRevocations, restoredFrom, saveRevocations } from "./restore.ts";

/** The surviving node's data, for the operator's decision. */
export interface Survivor extends VerifiedBackup {
  readonly nodeId: string;
  /** The cluster's other voters. Writes that only they had are lost. */
  readonly others: readonly string[];
  /** The voters as of the end of the node's log. */
  readonly voters: readonly string[];
  /** The last log entry that the saved data includes. */
  readonly position: ClusterPosition;
  /** Why only the applied state is saved. Null if the log is intact and all its entries are saved. */
  readonly logLoss: string | null;
  /** Why a state whose records fail their check could not be rebuilt. It is saved as it is. */
  readonly stateDamage?: string;
}

export interface RecoverOptions {
  readonly data: string;
  /** If set, the directory must belong to this node. */
  readonly nodeId: string | undefined;
  /** The id of the new cluster. Default: a random id. */
  readonly clusterId?: string | undefined;
  /** Whether the caller has made sure that no other voter runs. Otherwise they are probed. */
  readonly areOthersStopped?: boolean;
  /** If set, the new cluster starts from it. An interrupted recovery has its own copy, and needs it no more. */
  readonly later?: LaterBackup | undefined;
  /** Called before anything changes. Returning false cancels the recovery. */
  readonly shouldProceed: (survivor: Survivor) => Promise<boolean>;
  /** Called for each block while the backup is verified. */
  readonly onRead: (file: BackupFile) => void;
}

export interface Recovered extends Restored {
  readonly nodeId: string;
}

/**
 * Returns null if `shouldProceed` declines. Throws a StartError if the directory is in use or another voter is running.
 * A failure or crash before the confirmation leaves the directory unchanged. After one that happens later, no node
 * starts on it until `recover` is called again.
 */
export async function recover(options: RecoverOptions): Promise<Recovered | null> {
  return await withStoppedNode(options.data, (root) => recoverLocked(root, options));
}

async function recoverLocked(root: string, options: RecoverOptions): Promise<Recovered | null> {
  await restoreLostIdentity(root);
  const recovery = recoveryPathOf(root);
  await makeDirectoryDurably(recovery);
  const release = await lockDirectory(join(recovery, "in-use"), root);
  try {
    const identity = (await readIdentity(recovery)) ?? (await prepare(root, options));
    if (identity === null) return null;
    return { ...(await switchOver(root, identity, options.onRead)), nodeId: identity.nodeId };
  } finally {
    await release();
    if ((await readIdentity(recovery)) === null) await removeDurably(recovery);
  }
}

/** Writes the backup and, after confirmation, the new identity. Returns null if the confirmation is declined. */
async function prepare(root: string, options: RecoverOptions): Promise<DirectoryIdentity | null> {
  const { nodeId, shouldProceed } = options;
  const old = await readIdentity(root);
  if (old === null) throw new StartError(`${root} holds no node: identity.json is missing`);
  const directory = await openDataDirectory(root, { nodeId: nodeId ?? old.nodeId });
  // The log stays open, and thus locked, until the new identity prevents nodes from starting here.
  return await withLogUnlessLost(directory, old, async (log, logLoss) => {
    const survivor = { ...(await saveAll(directory, old, log, options)), logLoss };
    requireClockAbove(survivor, Date.now()); // Checked now, while the old directory is still usable.
    if (!(await shouldProceed(survivor))) return null;
    await removeReplaced(root);
    const clusterId = options.clusterId ?? randomBytes(16).toString("hex");
    const begin = { kind: "bootstrap", recoveredFrom: survivor.position } as const;
    const identity = { ...old, clusterId, incarnation: newIncarnation(), begin };
    await writeIdentity({ ...directory, path: recoveryPathOf(root) }, identity);
    return identity;
  });
}

/** Works on a copy of the state: uncommitted entries must not reach a state that the old cluster may still use. */
async function saveAll(
  directory: DataDirectory,
  old: DirectoryIdentity,
  log: InlineLog | null,
  { areOthersStopped = false, later }: RecoverOptions,
): Promise<Omit<Survivor, "logLoss">> {
  const { path, stateDirectory } = directory;
  const { nodeId, clusterId } = old;
  const copy = join(recoveryPathOf(path), "state");
  const save = async (store: InlineStore, isDamaged: boolean): Promise<Omit<Survivor, "logLoss">> => {
    const configurations = log === null ? [store.opened.configuration] : await applyWholeLog(log, store);
    const others = otherVoters(nodeId, configurations);
    if (others.length === 0 && isDamaged)
      throw new StartError(
        `the state of ${nodeId}, its cluster's only voter, is damaged: ${wrongSum}. ${salvageAdvice}`,
      );
    if (others.length === 0)
      throw new StartError(`${nodeId} is the only voter of its cluster, so nothing is lost: start it as it is`);
    if (!areOthersStopped) await requireNoneRunning(old, others);
    const backup = await store.withReadView((view) =>
      saveBackup(backupIn(path), async () =>
        later === undefined
          ? backupChunks(view, { clusterId, withTokens: true })
          : laterBackupChunks(later, view.metadata()),
      ),
    );
    await saveRevocations(path, withLaterRevocations(configurations.at(-1) ?? {}, backup.revoked ?? [], nodeId));
    const { appliedTerm, appliedIndex } = store.opened;
    const { term, index } = later ?? (log === null ? { term: appliedTerm, index: appliedIndex } : lastEntryOf(log));
    const voters = configurations.at(-1)?.voters ?? [];
    return { ...backup, nodeId, voters, others: others.map(({ id }) => id), position: { clusterId, term, index } };
  };
  const saveCopy = async (isDamaged: boolean): Promise<Omit<Survivor, "logLoss">> => {
    await removeDurably(copy);
    await copyPart(stateDirectory, copy);
    // A rebuild of damaged records needs the log, and the snapshot that the log continues.
    const options = { trustsRecords: isDamaged || log === null };
    return await withInlineStore(
      { ...directory, stateDirectory: copy },
      old,
      (store) => save(store, isDamaged),
      options,
    );
  };
  const survivor = await saveCopy(false).catch(async (cause: unknown) => {
    if (log === null || !(cause instanceof LostDataError)) throw cause;
    return { ...(await saveCopy(true)), stateDamage: cause.message };
  });
  await removeDurably(copy);
  return survivor;
}

// Converts a surviving node's directory into that of a new cluster's first node.
//
// `recovery/` holds both inputs: a backup and the new identity. Once both exist, no node starts on the directory, and
// the conversion can resume after a crash at any step. The last step atomically renames the identity into place.

const replacedSuffix = ".replaced";

function backupIn(root: string): string {
  return join(recoveryPathOf(root), "backup.balsa");
}

/** Removes the `*.replaced` files of an earlier recovery, which `switchOver` would mistake for its own. */
async function removeReplaced(root: string): Promise<void> {
  for (const path of await replacedPaths(root)) await removeDurably(`${path}${replacedSuffix}`);
}

/** Idempotent, so it can be repeated after a crash. */
async function switchOver(
  root: string,
  identity: DirectoryIdentity,
  onRead: (file: BackupFile) => void,
): Promise<Restored> {
  const survey = await scanBackup(backupIn(root), true, onRead);
  const revocations = await readRevocations(root);
  for (const path of await replacedPaths(root)) await putAside(path);
  await fillFromBackup(await resolveLayout(root, null), survey, identity, revocations);
  await renameDurably(join(recoveryPathOf(root), "identity.json"), join(root, "identity.json"));
  return restoredFrom(survey, identity.clusterId);
}

/** The paths that belong to the old cluster. `vote-hold` is not among them, because the hold still applies. */
async function replacedPaths(root: string): Promise<readonly string[]> {
  const { logDirectory, watermarkFile, stateDirectory, snapshotDirectory } = await resolveLayout(root, null);
  const files = ["identity.json", "begun", "healing.json", "witness.json"].map((name) => join(root, name));
  return [...files, watermarkFile, logDirectory, stateDirectory, snapshotDirectory];
}

/** If an earlier attempt moved the path aside, the current file is that attempt's partial output, and is removed. */
async function putAside(path: string): Promise<void> {
  if (await isAccessible(`${path}${replacedSuffix}`)) await removeDurably(path);
  else if (await isAccessible(path)) await renameDurably(path, `${path}${replacedSuffix}`);
}

// Checks whether other voters of a supposedly lost cluster are still running.

const requestTimeoutMs = 2_000;
/** Skips certificate verification: the request carries no secret, and only reads the cluster id. */
const unverifiedAgent = new Agent({ rejectUnauthorized: false });

interface OtherVoter {
  readonly id: string;
  /** Its `host:port` in the configuration. */
  readonly httpAddr: string;
}

/** Returns the other voters in any of the configurations, which are ordered oldest first. */
function otherVoters(nodeId: string, configurations: readonly Configuration[]): readonly OtherVoter[] {
  const found = new Map<string, OtherVoter>();
  for (const { voters, votersOutgoing, members } of configurations) {
    for (const id of [...voters, ...votersOutgoing]) found.set(id, { id, httpAddr: members[id]?.httpAddr ?? "" });
  }
  found.delete(nodeId);
  return [...found.values()];
}

/** Probes all voters concurrently. Throws a StartError that names those that respond. */
export async function requireNoneRunning(
  { nodeId, clusterId }: { readonly nodeId: string; readonly clusterId: string },
  voters: readonly OtherVoter[],
): Promise<void> {
  const probes = await Promise.all(voters.map(({ httpAddr }) => mayBeRunning(httpAddr, clusterId).catch(() => false)));
  const running = voters.filter((_, at) => probes[at]).map(({ id, httpAddr }) => `${id} responds at ${httpAddr}`);
  if (running.length === 0) return;
  throw new StartError(
    `${running.join(", ")}: if a majority can still be started, start ${nodeId} with it. If not, compare the revisions ` +
      "(balsa status), stop all nodes, and recover the one with the highest",
  );
}

/** Also true if a node responds there but does not reveal its cluster id without authentication. */
async function mayBeRunning(httpAddr: string, clusterId: string): Promise<boolean> {
  const options = { timeoutMs: requestTimeoutMs };
  const plain = await exchangeJson("GET", `http://${httpAddr}/status`, undefined, options);
  const requiresTls = plain.status === 400;
  const { body } = requiresTls
    ? await exchangeJson("GET", `https://${httpAddr}/status`, undefined, { ...options, agent: unverifiedAgent })
    : plain;
  return typeof body["clusterId"] === "string" ? body["clusterId"] === clusterId : typeof body["code"] === "string";
}
