/**
 * @module
 * `balsa backups verify`: reads the backup and the changes that a founding would restore, or all those of a series.
 */

import { allChanges } from "../../auto/backups/changes/chain.ts";
import { foundingChain } from "../../auto/backups/changes/fold-plan.ts";
import type { BackupHistory } from "../../auto/backups/history/history.ts";
import { rankBackups } from "../../auto/decide/backup-name.ts";
import { StartError } from "../../base/errors/balsa-error.ts";
import type { Flags } from "../args/resolve.ts";
import { listingOutputOf, printNotice } from "../io/open-client.ts";
import { printRows } from "../io/print.ts";
import { verifyWithProgress } from "./backup-print.ts";
import { backupInputOf } from "./backup-stream.ts";
import {
  type ChainVerification,
  changesProblem,
  failedVerification,
  fileAfterGap,
  gapVerification,
  verifyChain,
} from "./destination-changes.ts";
import { historyReportOf } from "./destination-report.ts";
import { conflictError, readSeriesHistory, type SeriesLocation, seriesFilePath } from "./series.ts";

/** Returns the exit code. Throws a StartError if there is no backup to read. */
export async function verifyBackups(series: SeriesLocation, flags: Flags): Promise<number> {
  const results = await verifyListed(series, await readSeriesHistory(series), flags["all"] === true);
  printRows(listingOutputOf(flags), results, (result) => ({
    file: result.file,
    is: result.is,
    revision: result.is === "sound" ? String(result.revision) : "-",
    keys: result.is === "sound" ? String(result.keys) : "-",
  }));
  for (const result of results) if (result.is !== "sound") printNotice(result.problem);
  return results.every(({ is }) => is === "sound") ? 0 : 1;
}

/**
 * A running cluster may prune a file after the listing. That is no fault, since a newer backup has replaced it. A listing
 * may also miss a change file that arrives meanwhile, and show the next.
 */
async function verifyListed(
  series: SeriesLocation,
  history: BackupHistory,
  isAll: boolean,
): Promise<ChainVerification[]> {
  const files = isAll ? rankBackups(history.names).map(({ name }) => name) : restoredFiles(series, history);
  if (files.length === 0) throw new StartError(`${series.destination} has no backup to verify`);
  // First, because change files are pruned sooner than backups.
  const changes = await verifyListedChanges(series, history, isAll);
  const results: ChainVerification[] = [];
  for (const file of files) results.push(await verify(series, file));
  results.push(...changes.filter(({ file }) => !files.includes(file)));
  const gap = fileAfterGap(history);
  if (gap === undefined && results.every(({ is }) => is !== "unreadable")) return results;
  const later = await readSeriesHistory(series);
  const remaining = results.filter(({ file, is }) => is !== "unreadable" || later.names.has(file));
  if (gap !== undefined && gap.name === fileAfterGap(later)?.name) remaining.push(gapVerification(series, gap));
  return remaining.length > 0 ? remaining : await verifyListed(series, later, isAll);
}

/** One result for the chain that a founding would fold. With `isAll`, also one for each other file that is not sound. */
async function verifyListedChanges(
  series: SeriesLocation,
  history: BackupHistory,
  isAll: boolean,
): Promise<ChainVerification[]> {
  const chain = foundingChain(history.names);
  const folded = chain === null ? undefined : await verifyChain(series, chain);
  const results = folded === undefined ? [] : [folded];
  const checked = new Set(folded?.is === "sound" ? chain?.files.map(({ name }) => name) : [folded?.file]);
  for (const { name } of isAll ? allChanges(history.names) : []) {
    const problem = checked.has(name) ? null : await changesProblem(series, name);
    if (problem !== null) results.push(problem);
  }
  return results;
}

function restoredFiles(series: SeriesLocation, history: BackupHistory): string[] {
  const { restores, conflicts } = historyReportOf(history);
  if (conflicts.length > 0) throw conflictError(series);
  return restores === null ? [] : [restores];
}

async function verify(series: SeriesLocation, file: string): Promise<ChainVerification> {
  const input = backupInputOf(seriesFilePath(series, file));
  try {
    const { revision, keys, bytes } = await verifyWithProgress(input, file);
    return { file, is: "sound", revision, keys, bytes };
  } catch (cause) {
    return failedVerification(file, cause);
  }
}
