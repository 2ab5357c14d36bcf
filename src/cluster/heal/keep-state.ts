/**
 * @module
 * Lets a node that has lost its log keep its applied state and its membership.
 *
 * Every applied entry is committed, so the log can restart after the last one. Later entries and the node's vote are
 * lost. This is equivalent to a rollback: the node neither votes nor acknowledges until all other voters have responded
 * (`src/raft/rollback/rollback-check.ts`), and then receives only what it lacks.
 */

import { join } from "node:path";
import { StorageError } from "../../base/errors/balsa-error.ts";
import type { SnapshotMetadata } from "../../raft/types.ts";
import type { DataDirectory, DirectoryIdentity } from "../../storage/directory/data-directory.ts";
import { PeerRecordFile } from "../../storage/directory/peer-record-file.ts";
import { removeDurably } from "../../storage/disk/files.ts";
import { SnapshotDirectory } from "../../storage/snapshot/snapshot-directory.ts";
import { damagedGenerationPath } from "../../storage/state/generation.ts";
import { listsOwner } from "../../storage/state/ownership.ts";
import { createLogAfter } from "../offline/inline-log.ts";
import { type InlineStore, withInlineStore } from "../offline/inline-store.ts";
import { openJobPool } from "../offline/job-pool.ts";
import { updateHealingRecord } from "./record.ts";
import { putLogAside } from "./set-aside.ts";

/** From this cluster version on, the other members record this node's durable position. */
const peerRecordsClusterVersion = 2;

/**
 * Returns false and leaves the log alone if the state is lost too, there is no other voter, or an earlier rollback is
 * unresolved. Only a full resync helps then. Safe to repeat after a crash.
 */
export async function keepState(
  directory: DataDirectory,
  identity: DirectoryIdentity,
  loss: string,
  preloads?: boolean,
): Promise<boolean> {
  const peerRecordFile = new PeerRecordFile(join(directory.path, "witness.json"), identity.incarnation);
  const peerRecords = await peerRecordFile.read();
  if (peerRecords === null || peerRecords.isRolledBack) return false;
  const snapshot = await snapshotOfState(directory, identity, preloads);
  if (snapshot === null) return false;
  await removeDurably(damagedGenerationPath(directory.stateDirectory));
  // Recorded first, so that a restart before the last step does not mistake the new log for the old one.
  await updateHealingRecord(directory.path, { loss });
  await putLogAside(directory);
  await createLogAfter(snapshot, directory, identity);
  await peerRecordFile.write({ ...peerRecords, isRolledBack: true });
  return true;
}

/** Takes a snapshot of the applied state. Null if the state cannot be used. */
async function snapshotOfState(
  directory: DataDirectory,
  identity: DirectoryIdentity,
  preloads: boolean | undefined,
): Promise<SnapshotMetadata | null> {
  const jobs = openJobPool(preloads);
  try {
    const takeSnapshot = async (store: InlineStore): Promise<InlineStore["opened"]> => {
      // Does nothing if that snapshot already exists.
      await store.request("snapshotTaken", [{ kind: "takeSnapshot" }]);
      return store.opened;
    };
    const opened = await withInlineStore(directory, identity, takeSnapshot, { jobs: openJobPool(preloads) });
    const { configuration, appliedIndex } = opened;
    if (
      (configuration.level ?? 1) < peerRecordsClusterVersion ||
      configuration.voters.every((id) => id === identity.nodeId)
    )
      return null;
    const snapshots = await SnapshotDirectory.open(directory.snapshotDirectory);
    const { newest } = await snapshots.newestValid(jobs, (found) => listsOwner(found.configuration, identity));
    return newest?.metadata.lastIncludedIndex === appliedIndex ? newest.metadata : null;
  } catch (cause) {
    if (cause instanceof StorageError) return null;
    throw cause;
  } finally {
    await jobs.close();
  }
}
