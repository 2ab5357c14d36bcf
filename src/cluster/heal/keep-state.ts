/**
 * @module
 * A node that has lost its log keeps what it has applied, and its place in the cluster.
 *
 * All that is applied is committed, so the log may begin again after it. What the log held beyond that is forgotten, and
 * so is whom the node voted for. It is as if the disk had been set back to an earlier time: the node neither votes nor
 * acknowledges until all other voters have answered (`src/raft/rollback/inquiry.ts`), and then gets only what it lacks.
 */

import { join } from "node:path";
import { StorageError } from "../../base/errors/balsa-error.ts";
import type { SnapshotMetadata } from "../../raft/types.ts";
import type { DataDirectory, DirectoryIdentity } from "../../storage/directory/data-directory.ts";
import { WitnessFile } from "../../storage/directory/witness-file.ts";
import { PoolJobs } from "../../storage/snapshot/jobs.ts";
import { SnapshotDirectory } from "../../storage/snapshot/snapshot-directory.ts";
import { listsOwner } from "../../storage/state/ownership.ts";
import { beginLogAfter } from "../offline/inline-log.ts";
import { withStoreHere } from "../offline/inline-store.ts";
import { defaults } from "../options/defaults.ts";
import { threadEntry } from "../package-files.ts";
import { noteLoss } from "./record.ts";
import { putLogAside } from "./set-aside.ts";

/** From this level on, the others remember how far the node was. */
const levelMin = 2;

/**
 * False, with nothing changed, when the state is lost too, nobody else votes, or the last loss is not forgiven yet: then only
 * a refill helps. After a crash in between, it is done again.
 */
export async function keepState(directory: DataDirectory, identity: DirectoryIdentity, loss: string): Promise<boolean> {
  const { path: dataDirectory, logDirectory, watermarkFile } = directory;
  const witness = new WitnessFile(join(dataDirectory, "witness.json"), identity.incarnation);
  const known = await witness.read();
  if (known === null || known.isSetBack) return false;
  const snapshot = await snapshotOfState(directory, identity);
  if (snapshot === null) return false;
  // Until all is done, a start must not take the new log for the old one.
  await noteLoss(dataDirectory, loss);
  await putLogAside(directory);
  await beginLogAfter(snapshot, { identity, dataDirectory, directory: logDirectory, watermarkFile });
  await witness.write({ ...known, isSetBack: true });
  return true;
}

/** Of all that is applied; null when that cannot be used. */
async function snapshotOfState(
  directory: DataDirectory,
  identity: DirectoryIdentity,
): Promise<SnapshotMetadata | null> {
  const { stateDirectory, snapshotDirectory, logDirectory } = directory;
  const { historyBytesMax } = defaults;
  const config = { identity, stateDirectory, snapshotDirectory, logDirectory, origin: 0, historyBytesMax };
  const jobs = new PoolJobs(threadEntry("job").href);
  try {
    const opened = await withStoreHere(config, async (store) => {
      // It makes none when there is one already.
      await store.ask("snapshotTaken", [{ kind: "takeSnapshot" }]);
      return store.opened;
    });
    const { configuration, appliedIndex } = opened;
    if ((configuration.level ?? 1) < levelMin || configuration.voters.every((id) => id === identity.nodeId))
      return null;
    const snapshots = await SnapshotDirectory.open(snapshotDirectory);
    const { newest } = await snapshots.newestValid(jobs, (found) => listsOwner(found.configuration, identity));
    return newest?.metadata.lastIncludedIndex === appliedIndex ? newest.metadata : null;
  } catch (cause) {
    if (cause instanceof StorageError) return null;
    throw cause;
  } finally {
    await jobs.close();
  }
}
