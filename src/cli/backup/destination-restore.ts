/**
 * @module
 * `balsa backups restore`: finds the latest backup from before a time, and replaces a cluster's keys with it.
 */

import { lackedBackups, openConflicts } from "../../auto/backups/history/descent.ts";
import { type BackupHistory, currentCluster } from "../../auto/backups/history/history.ts";
import { type NamedBackup, rankBackups } from "../../auto/decide/backup-name.ts";
import { StartError } from "../../base/errors/balsa-error.ts";
import { type Flags, UsageError } from "../args/resolve.ts";
import { parsePastTimeMs } from "../args/time.ts";
import { printNotice, textFlag } from "../io/open-client.ts";
import { reportingFileErrors } from "./backup-print.ts";
import { replaceFrom, replaceRequestOf } from "./replace-command.ts";
import { conflictError, readSeriesHistory, type SeriesLocation, seriesFilePath } from "./series.ts";

/** Returns the exit code. Throws a UsageError, or a StartError if there is no such backup. */
export async function restoreAt(series: SeriesLocation, flags: Flags): Promise<number> {
  const [at, into] = [textFlag(flags, "at"), textFlag(flags, "into")];
  const examples =
    "a time such as 2030-01-31T12:00 (local), 12:00:00.000Z (UTC, as in logs) or 20300131T120000000Z (as in the " +
    "names of backups), or a duration ago such as 2h";
  if (at === undefined) throw new UsageError(`--at is required: ${examples}`);
  const atMs = parsePastTimeMs(at, Date.now());
  if (atMs === undefined) throw new UsageError(`--at: ${JSON.stringify(at)} is not ${examples}`);
  if (into === undefined) throw new UsageError("--into is required: the URL of a node of the cluster to change");
  const request = replaceRequestOf(into, flags);
  const history = await readSeriesHistory(series);
  if (openConflicts(history).length > 0) throw conflictError(series);
  const included = includedBackups(history);
  const backup = included.find(({ timeMs }) => timeMs <= atMs);
  if (backup === undefined) throw new StartError(noBackupMessage(included, atMs));
  const time = isoOf(backup.timeMs);
  if (atMs > Date.now()) printNotice(`${isoOf(atMs)} is in the future: check the time zone of --at`);
  printNotice(`the latest backup from before ${isoOf(atMs)} was saved at ${time}`);
  return await reportingFileErrors(() => replaceFrom(seriesFilePath(series, backup.name), request, time));
}

/**
 * The backups whose writes the current cluster has, the most advanced first. Times do not order them: clocks differ,
 * and a voter that lags may save its final backup last.
 */
function includedBackups(history: BackupHistory): NamedBackup[] {
  const current = currentCluster(history);
  if (current === undefined) return [];
  const lacked = new Set(lackedBackups(history, current).map(({ name }) => name));
  return rankBackups(history.names).filter(({ name }) => !lacked.has(name));
}

function noBackupMessage(included: readonly NamedBackup[], atMs: number): string {
  if (included.length === 0) return "the current cluster includes no backup";
  const earliestMs = included.reduce((least, { timeMs }) => Math.min(least, timeMs), Number.POSITIVE_INFINITY);
  return `the current cluster includes no backup from before ${isoOf(atMs)}. Its earliest was saved at ${isoOf(earliestMs)}`;
}

function isoOf(timeMs: number): string {
  return new Date(timeMs).toISOString();
}
