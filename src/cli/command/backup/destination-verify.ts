/**
 * @module
 * `balsa backups verify`: reads the backup that a founding would restore, or every backup of a series.
 */

import { rankBackups } from "../../../auto/decide/backup-name.ts";
import type { History } from "../../../auto/history/history.ts";
import { StartError } from "../../../base/errors/balsa-error.ts";
import { BackupFormatError } from "../../../storage/backup/backup-file.ts";
import type { Flags } from "../args/resolve.ts";
import { listingOutputOf, printNotice } from "../io/open-client.ts";
import { printRows } from "../io/print.ts";
import { fileErrorMessage, verifyWithProgress } from "./backup-print.ts";
import { backupInputOf } from "./backup-stream.ts";
import { reportOf } from "./destination-report.ts";
import { conflictError, historyOf, pathOf, type SeriesLocation } from "./series.ts";

type Verification = { readonly file: string } & (
  | { readonly is: "sound"; readonly revision: number; readonly keys: number; readonly bytes: number }
  | { readonly is: "damaged" | "unreadable"; readonly problem: string }
);

/** Returns the exit code. Throws a StartError if there is no backup to read. */
export async function verifyBackups(series: SeriesLocation, flags: Flags): Promise<number> {
  const results = await verifyListed(series, await historyOf(series), flags["all"] === true);
  printRows(listingOutputOf(flags), results, (result) => ({
    file: result.file,
    is: result.is,
    revision: result.is === "sound" ? String(result.revision) : "-",
    keys: result.is === "sound" ? String(result.keys) : "-",
  }));
  for (const result of results) if (result.is !== "sound") printNotice(result.problem);
  return results.every(({ is }) => is === "sound") ? 0 : 1;
}

/** A running cluster may prune a backup after the listing. That is no fault, since a newer backup has replaced it. */
async function verifyListed(series: SeriesLocation, history: History, isAll: boolean): Promise<Verification[]> {
  const files = isAll ? rankBackups(history.names).map(({ name }) => name) : restoredFiles(series, history);
  if (files.length === 0) throw new StartError(`${series.destination} has no backup to verify`);
  const results: Verification[] = [];
  for (const file of files) results.push(await verify(series, file));
  if (results.every(({ is }) => is !== "unreadable")) return results;
  const later = await historyOf(series);
  const remaining = results.filter(({ file, is }) => is !== "unreadable" || later.names.has(file));
  return remaining.length > 0 ? remaining : await verifyListed(series, later, isAll);
}

function restoredFiles(series: SeriesLocation, history: History): string[] {
  const { restores, conflicts } = reportOf(history);
  if (conflicts.length > 0) throw conflictError(series);
  return restores === null ? [] : [restores];
}

async function verify(series: SeriesLocation, file: string): Promise<Verification> {
  const input = backupInputOf(pathOf(series, file));
  try {
    const { revision, keys, bytes } = await verifyWithProgress(input, file);
    return { file, is: "sound", revision, keys, bytes };
  } catch (cause) {
    const problem = fileErrorMessage(cause);
    if (problem === undefined) throw cause;
    return { file, is: cause instanceof BackupFormatError ? "damaged" : "unreadable", problem };
  }
}
