/**
 * @module
 * Finds and lists the series of backups that the flags of `balsa backups` name.
 */

import { stat } from "node:fs/promises";
import { join } from "node:path";
import { directoryOf, openDestination } from "../../auto/backups/destination.ts";
import { type BackupHistory, parseBackupHistory } from "../../auto/backups/history/history.ts";
import { parseBackupName, seriesOf } from "../../auto/decide/backup-name.ts";
import { StartError } from "../../base/errors/balsa-error.ts";
import { messageOf } from "../../base/errors/caught.ts";
import { fileErrorReason, quoted } from "../../base/errors/secret.ts";
import { shellWord } from "../../base/errors/shell-word.ts";
import { readSettings } from "../args/config-file.ts";
import { type Flags, UsageError } from "../args/resolve.ts";
import { destinationSetting, serveSettings } from "../args/settings.ts";

/** The files of one name in one destination. */
export interface SeriesLocation {
  readonly destination: string;
  readonly name: string;
  readonly isAlone: boolean;
}

/** Ctrl-C ends the process, and a request to a bucket has its own time limit. */
export const signal: AbortSignal = new AbortController().signal;

export function seriesIn(flags: Flags): SeriesLocation {
  const table = [destinationSetting, ...serveSettings.filter(({ name }) => name === "auto")];
  if (flags["name"] === "") throw new UsageError("--name is empty");
  const settings = readSettings(table, { ...flags, auto: flags["name"] });
  const name = settings.text("auto");
  if (name === undefined)
    throw new UsageError("--name is required (or BALSA_AUTO): the name that the instances pass to auto");
  return { name, destination: settings.requiredText("backup-dir"), isAlone: flags["alone"] === true };
}

export function flagsOf({ name, destination, isAlone }: SeriesLocation): string {
  return `--name ${shellWord(name)} --backup-dir ${shellWord(destination)}${isAlone ? " --alone" : ""}`;
}

export async function readSeriesHistory(series: SeriesLocation): Promise<BackupHistory> {
  const files = await listFiles(series.destination);
  const prefix = `${seriesOf(series.name, series.isAlone)}.`;
  const history = parseBackupHistory(files.filter((file) => file.startsWith(prefix)));
  if (history.clusters.size > 0) return history;
  throw new StartError(`${series.destination} has no backups of ${quoted(series.name, 200)}${hintOf(series, files)}`);
}

async function listFiles(destination: string): Promise<string[]> {
  const directory = directoryOf(destination);
  const files: string[] = [];
  try {
    // The store would create a directory that is missing.
    if (directory !== null && !(await stat(directory)).isDirectory()) throw new Error("it is not a directory");
    for await (const file of openDestination(destination).list(signal)) files.push(file);
    return files;
  } catch (cause) {
    // The errors of a bucket name it already.
    throw new StartError(directory === null ? messageOf(cause) : `cannot list ${directory}: ${reasonOf(cause)}`, {
      cause,
    });
  }
}

export function reasonOf(cause: unknown): string {
  return fileErrorReason(cause) ?? messageOf(cause);
}

/** Says what the destination holds instead. File names keep only the letters and digits of a name. */
function hintOf({ name, isAlone }: SeriesLocation, files: readonly string[]): string {
  const otherPrefix = `${seriesOf(name, !isAlone)}.`;
  if (files.some((file) => file.startsWith(otherPrefix)))
    return isAlone
      ? " that ran alone: remove --alone"
      : " with peers. For those of an instance that ran alone, add --alone";
  const backups = files.filter((file) => parseBackupName(file) !== null);
  const names = new Set(backups.map((file) => file.slice(0, file.indexOf("-"))));
  return names.size === 0 ? "" : `. It has backups of: ${[...names].sort().join(", ")}`;
}

/** The path or URL of a file of the series. */
export function seriesFilePath({ destination }: SeriesLocation, file: string): string {
  return directoryOf(destination) === null ? `${destination}/${file}` : join(destination, file);
}

export function conflictError(series: SeriesLocation): StartError {
  return new StartError(
    `each of two clusters may hold writes that the other lacks. To choose one, run: balsa backups list ${flagsOf(series)}`,
  );
}
