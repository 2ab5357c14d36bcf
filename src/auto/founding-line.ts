/**
 * @module
 * What a voter logs when it founds a cluster. After a deploy that lost all disks, this is the only sign of the loss.
 */

import { isLoopback, parseAddress } from "../base/address/address.ts";
import { type LogLine } from "../base/logger.ts";
import { parseBackupName } from "./decide/backup-name.ts";
import type { FoundingProposal, Restore } from "./decide/types.ts";
import type { RestoreSummary } from "./offline/thread.ts";

const emptyClusterWarning =
  "It starts empty, because no listed instance knows a cluster. If this is not the first deploy, the earlier data is " +
  "not here. `found: false` forbids this";

export function foundingLine(
  { clusterId, voters, lineage, replaces }: FoundingProposal,
  nodeId: string,
): Pick<LogLine, "level" | "message"> {
  const text = `founding the cluster ${clusterId} as ${nodeId}, one of ${voters.length} voters`;
  const backup = lineage?.restore?.backup ?? null;
  if (replaces !== undefined && voters[0]?.nodeId === nodeId)
    return { level: "warn", message: `${text}: ${replacedLine(replaces, `the backup ${backup}`)}` };
  if (backup !== null) return { level: "info", message: `${text}, from the backup ${backup}` };
  const isLocal = voters.every(({ httpAddr }) => isLoopback(parseAddress(httpAddr)?.host ?? ""));
  return isLocal ? { level: "info", message: text } : { level: "warn", message: `${text}. ${emptyClusterWarning}` };
}

/** What one instance logs after an automatic recovery. */
export function replacedLine(clusterId: string, source: string): string {
  return (
    `the voters of the cluster ${clusterId} stopped before their successors had joined. A replacement cluster ` +
    `continues from ${source}, with every acknowledged write`
  );
}

/** What a voter logs when it has written its node's files from the founding's backup. */
export function restoredLine(
  { backup, isComplete }: Restore,
  { keys, tokens }: { readonly keys: number; readonly tokens: number },
): Pick<LogLine, "level" | "message"> {
  const text = `restored ${keys} keys from the backup ${backup}`;
  if (isComplete) return { level: "info", message: text };
  const since = new Date(parseBackupName(backup ?? "")?.timeMs ?? 0).toISOString();
  const message =
    `${text}. No majority of the last voters has saved a final backup, so writes since ${since} may be gone, and ` +
    `ticks and queue items may run again${tokens > 0 ? ". Revocations of tokens may be undone" : ""}`;
  return { level: "warn", message };
}

/**
 * The warnings that follow that line. A final backup has all tokens, so it can lose none. Nor can a periodic one with
 * `backups.tokens`. A backup does not record that option, so `savesTokens` is this instance's.
 */
export function restoreWarnings(
  backup: string,
  { tokens, hasOtherSecret }: RestoreSummary,
  savesTokens: boolean,
): string[] {
  const warnings: string[] = [];
  if (tokens === 0 && !savesTokens && parseBackupName(backup)?.final === null)
    warnings.push(
      `the backup ${backup} has no tokens. If the earlier cluster had any, they are gone: create them again. ` +
        "Periodic backups include them only with backups.tokens (BALSA_BACKUP_TOKENS)",
    );
  if (hasOtherSecret)
    warnings.push(
      `the backup ${backup} was saved with a secret that this instance lacks. Unless the secret was changed, this ` +
        "cluster continues from the data of another environment. Give each environment its own name or destination",
    );
  return warnings;
}
