/**
 * @module
 * The work of the thread that works on the files of a stopped node, so that the program's thread is not blocked.
 */

import { type LogLine, loggerOf } from "../../base/logger.ts";
import { withStoppedNode } from "../../cluster/host/directory-claim.ts";
import { lastEntryOf, withInlineLog } from "../../cluster/offline/inline-log.ts";
import { recover, type Survivor } from "../../cluster/offline/recover.ts";
import { foldBackup } from "../../storage/backup/fold.ts";
import { readIdentity, resolveLayout } from "../../storage/directory/data-directory.ts";
import { type FinalBackup, saveFinalBackup } from "../backups/final-backup.ts";
import { isMajority } from "../backups/replacing.ts";
import { shortHash } from "../decide/backup-name.ts";
import { type LogPosition } from "../decide/types.ts";
import { fromPortable, type Portable } from "../hand-over/portable.ts";
import { writeFinalFile, writeRestoredNode } from "./node-files.ts";
import type { Conversion, OfflineTask } from "./thread.ts";

async function readLogEnd(root: string): Promise<LogPosition> {
  const identity = await readIdentity(root);
  if (identity === null) throw new Error(`${root} holds no node`);
  return await withInlineLog(await resolveLayout(root, identity), identity, async (log) => lastEntryOf(log));
}

/** The whole of a final backup, for a main thread that is blocked. */
interface ExitTask {
  readonly kind: "finalBackup";
  readonly final: Portable<FinalBackup>;
}

/** Throws if the node's files contradict what the instances have compared. */
function requireLatest({ logLoss, voters }: Survivor, { later, automatic }: Conversion): true {
  if (logLoss !== null) throw new Error(logLoss);
  // A status shows the voters that the node has applied. Its log may name later ones.
  if (automatic === undefined || later !== undefined || isMajority(automatic.stopped, voters.map(shortHash)))
    return true;
  throw new Error("no majority of the voters at the end of the log has stopped, so writes could be lost");
}

export async function runOffline(task: OfflineTask | ExitTask, write: (line: LogLine) => void): Promise<unknown> {
  if (task.kind === "finalBackup") return await saveFinalBackup(fromPortable(task.final), loggerOf(write));
  if (task.kind === "restore") return await writeRestoredNode(task);
  if (task.kind === "finalFile") return await writeFinalFile(task);
  if (task.kind === "fold") return await foldBackup(task);
  if (task.kind === "readLogEnd") return await withStoppedNode(task.root, readLogEnd);
  await recover({
    data: task.root,
    later: task.later,
    nodeId: undefined,
    areOthersStopped: true,
    clusterId: task.automatic?.clusterId,
    shouldProceed: async (survivor) => requireLatest(survivor, task),
    onRead: () => undefined,
  });
  return null;
}
