/**
 * @module
 * `balsa recover`: starts a new cluster from one node's data, after its cluster has permanently lost its majority.
 */

import { existsSync } from "node:fs";
import { join } from "node:path";
import { StorageError } from "../../../base/errors/balsa-error.ts";
import { withProgress } from "../../../cluster/launch/progress.ts";
import { recover, type Survivor } from "../../../cluster/offline/recover.ts";
import { readSettings } from "../args/config-file.ts";
import { type Flags, UsageError } from "../args/resolve.ts";
import { recoverSettings } from "../args/settings.ts";
import { printFields, updateReadProgress } from "../backup/backup-print.ts";
import { confirmLoss } from "../io/confirm.ts";
import { outputOf, printNotice } from "../io/open-client.ts";
import { recoverRunning } from "./recover-running.ts";

/**
 * Returns the exit code: 0, or 1 if it was declined or the disk failed. Throws a StartError if the directory must not
 * be recovered.
 */
export async function runRecover(flags: Flags): Promise<number> {
  // Only the flag counts: BALSA_ENDPOINTS may be set for other commands.
  if (flags["endpoints"] !== undefined) return await recoverRunning(flags);
  if (flags["dead"] !== undefined) throw new UsageError("--dead needs --endpoints");
  const settings = readSettings(recoverSettings, flags);
  const [data = ""] = recoverSettings.filter(({ name }) => name === "data").map((one) => settings.requiredText(one));
  const progress = { text: `reading ${data}` };
  try {
    const recovered = await withProgress(
      () => progress.text,
      () =>
        recover({
          data,
          nodeId: settings.text("id"),
          shouldProceed: (survivor) => confirmRecovery(survivor, flags),
          onRead: (file) => updateReadProgress(progress, data, file),
        }),
    );
    if (recovered === null) return 1;
    const { nodeId, newClusterId, newRevision, keys, leases } = recovered;
    printFields(outputOf(flags), { clusterId: newClusterId, revision: newRevision, keys, leases });
    const how = existsSync(join(data, "auto"))
      ? ", and the other voters on empty directories"
      : ` (balsa serve --id ${nodeId} --data ${data}), and the others on empty directories with --join`;
    printNotice(
      `${data} is the first node of a new cluster. Start it as before${how}. ` +
        "What it replaces is kept there as *.replaced; remove it when all is well",
    );
    return 0;
  } catch (cause) {
    if (!(cause instanceof StorageError)) throw cause;
    printNotice(cause.message);
    return 1;
  }
}

async function confirmRecovery(survivor: Survivor, flags: Flags): Promise<boolean> {
  const { nodeId, others, revision, keys, logLoss } = survivor;
  if (logLoss !== null) printNotice(`The log is lost, so only what was applied is saved: ${logLoss}`);
  printNotice(`${nodeId} has ${keys} keys as of revision ${revision}. It begins a new cluster with them, alone.`);
  printNotice(
    `Writes that only ${others.join(", ")} had are lost, also acknowledged ones. Never start ${others.join(", ")} on the ` +
      "old directories again: together they would go on as the old cluster.",
  );
  return await confirmLoss(flags);
}
