/**
 * @module
 * `balsa backups`. It works on the destination itself, and only `restore` needs a running instance.
 */

import { basename } from "node:path";
import { openDestination, writeMarker } from "../../auto/backups/destination.ts";
import {
  type BackupHistory,
  choiceMarker,
  dismissalMarker,
  parseBackupHistory,
} from "../../auto/backups/history/history.ts";
import { seriesOf } from "../../auto/decide/backup-name.ts";
import { StartError } from "../../base/errors/balsa-error.ts";
import { quoted } from "../../base/errors/secret.ts";
import type { Flags } from "../args/resolve.ts";
import { print, printJson } from "../io/print.ts";
import { describeNextFounding, historyReportOf, reportLines } from "./destination-report.ts";
import { restoreAt } from "./destination-restore.ts";
import { verifyBackups } from "./destination-verify.ts";
import { flagsOf, readSeriesHistory, reasonOf, type SeriesLocation, seriesIn, signal } from "./series.ts";

export type DestinationCommandName = "list" | "verify" | "restore" | "choose" | "dismiss";

/** Returns the exit code. Throws a UsageError, or a StartError that says what failed. */
export async function runDestinationCommand(
  command: DestinationCommandName,
  argument: string,
  flags: Flags,
): Promise<number> {
  const series = seriesIn(flags);
  if (command === "verify") return await verifyBackups(series, flags);
  if (command === "restore") return await restoreAt(series, flags);
  const isJson = flags["output"] === "json";
  const history = await readSeriesHistory(series);
  if (command === "list") {
    const report = historyReportOf(history);
    if (isJson) printJson(report);
    else for (const line of reportLines(report, flagsOf(series))) print(line);
    return 0;
  }
  const marker = command === "choose" ? choiceOf(series, history, argument) : dismissalOf(series, history, argument);
  await writeMarker(openDestination(series.destination), marker, signal).catch((cause: unknown) => {
    throw new StartError(`cannot write to ${series.destination}: ${reasonOf(cause)}`, { cause });
  });
  if (isJson) printJson({ added: marker });
  else if (command === "dismiss") print("OK");
  else
    print(
      `Chose ${argument}. ${describeNextFounding(historyReportOf(parseBackupHistory([...history.names, marker])))}`,
    );
  return 0;
}

function choiceOf(series: SeriesLocation, history: BackupHistory, clusterId: string): string {
  if (history.clusters.has(clusterId)) return choiceMarker(seriesOf(series.name, series.isAlone), history, clusterId);
  throw unknown(series, `cluster ${quoted(clusterId, 200)}`);
}

/** `file` may also be the backup's path or URL. */
function dismissalOf(series: SeriesLocation, history: BackupHistory, file: string): string {
  const backups = [...history.clusters.values()].flatMap((cluster) => [...cluster.backups, ...cluster.abandoned]);
  const backup = backups.find(({ name }) => name === basename(file));
  if (backup !== undefined) return dismissalMarker(seriesOf(series.name, series.isAlone), backup);
  throw unknown(series, `backup ${quoted(basename(file), 300)}`);
}

function unknown(series: SeriesLocation, what: string): StartError {
  return new StartError(`there is no ${what}. To see what exists, run: balsa backups list ${flagsOf(series)}`);
}
