/**
 * @module
 * The output and the progress text of the backup, export and import commands.
 */

import { StorageError } from "../../base/errors/balsa-error.ts";
import { isError } from "../../base/errors/caught.ts";
import { BackupFormatError, readBackup, type VerifiedBackup } from "../../storage/backup/backup-file.ts";
import { type BackupInput, nameOfBackup } from "../../storage/backup/source.ts";
import { printNotice } from "../io/open-client.ts";
import { type OutputFormat, printResult } from "../io/print.ts";
import { type ProgressText, withProgressText } from "../io/progress.ts";
import { StdoutFailure } from "../io/stdout.ts";

/** Sets the progress text to how much of the file has been read. */
export function updateReadProgress(
  progress: ProgressText,
  input: BackupInput,
  { offset, bytes }: { readonly offset: number; readonly bytes: number | undefined },
): void {
  const share =
    bytes === undefined ? formatSize(offset) : `${Math.floor((100 * offset) / bytes)} % of ${formatSize(bytes)}`;
  progress.text = `verifying ${nameOfBackup(input)}: ${share}`;
}

/** Reads the whole backup, and shows how far it has come. */
export function verifyWithProgress(input: BackupInput, name: string): Promise<VerifiedBackup> {
  return withProgressText(`reading ${name}`, (progress) =>
    readBackup(input, (_, file) => updateReadProgress(progress, input, file)),
  );
}

type Fields = Readonly<Record<string, string | number>>;

/** The summary of a backup. */
export function backupSummaryOf({ clusterId, revision, time, keys, leases, bytes }: VerifiedBackup): Fields {
  return { clusterId, revision, time, keys, leases, bytes };
}

/** `simple` prints one line, such as `revision=7 keys=2`. */
export function printFields(output: OutputFormat, fields: Fields): void {
  printResult(output, formatFieldsLine(fields), fields, Object.keys(fields));
}

export function formatFieldsLine(fields: Fields): string {
  return Object.entries(fields)
    .map(([name, value]) => `${name}=${value}`)
    .join(" ");
}

export function formatSize(bytes: number): string {
  return bytes < 2 ** 20 ? `${Math.ceil(bytes / 2 ** 10)} KiB` : `${(bytes / 2 ** 20).toFixed(1)} MiB`;
}

/** Returns the exit code of `work`. After a known file error, it prints the message and returns 1. */
export async function reportingFileErrors(work: () => Promise<number>): Promise<number> {
  try {
    return await work();
  } catch (cause) {
    if (cause instanceof StdoutFailure) return 1;
    const reason = fileErrorMessage(cause);
    if (reason === undefined) throw cause;
    printNotice(reason);
    return 1;
  }
}

/** The message for a known file error; undefined for other errors. */
export function fileErrorMessage(cause: unknown): string | undefined {
  if (cause instanceof BackupFormatError || cause instanceof StorageError) return cause.message;
  return isError(cause) && "syscall" in cause ? cause.message : undefined;
}
