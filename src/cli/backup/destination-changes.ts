/**
 * @module
 * The part of `balsa backups verify` that checks change files. It folds them in a temporary directory.
 */

import { mkdtempSync, rmSync } from "node:fs";
import { constants, tmpdir } from "node:os";
import { basename, join } from "node:path";
import { type Chain, endOf } from "../../auto/backups/changes/chain.ts";
import { changesBeyond, foundingChain } from "../../auto/backups/changes/fold-plan.ts";
import type { NamedChanges } from "../../auto/backups/changes/names.ts";
import { downloadChain, downloadsMax } from "../../auto/backups/changes/transfer.ts";
import { openDestination } from "../../auto/backups/destination.ts";
import { type BackupHistory, restorableCluster } from "../../auto/backups/history/history.ts";
import { messageOf } from "../../base/errors/caught.ts";
import { onStopSignal } from "../../cluster/launch/stop-signal.ts";
import { BackupFormatError, readBackup } from "../../storage/backup/backup-file.ts";
import { foldBackup, verifyChanges } from "../../storage/backup/fold.ts";
import { withProgressText } from "../io/progress.ts";
import { fileErrorMessage } from "./backup-print.ts";
import { backupInputOf, writableDirectory } from "./backup-stream.ts";
import { type SeriesLocation, seriesFilePath, signal } from "./series.ts";

/** For a sound chain, `file` is its last file, `changes` the number of its files, and the others describe its fold. */
export type ChainVerification = { readonly file: string } & (
  | {
      readonly is: "sound";
      readonly revision: number;
      readonly keys: number;
      readonly bytes: number;
      readonly changes?: number;
    }
  | { readonly is: "damaged" | "unreadable"; readonly problem: string }
);

/** Rethrows an error that is not about the file. */
export function failedVerification(file: string, cause: unknown): ChainVerification {
  const problem = fileErrorMessage(cause);
  if (problem === undefined) throw cause;
  return { file, is: cause instanceof BackupFormatError ? "damaged" : "unreadable", problem };
}

export async function verifyChain(series: SeriesLocation, chain: Chain): Promise<ChainVerification> {
  const { name: last } = endOf(chain);
  const store = openDestination(series.destination);
  let unread: string | undefined;
  async function* read(name: string): AsyncGenerator<Uint8Array> {
    try {
      yield* store.read(name, signal);
    } catch (cause) {
      unread ??= name;
      throw cause;
    }
  }
  const changes = chain.files.map(({ name }) => name);
  const verify = async (work: string): Promise<ChainVerification> => {
    const task = await downloadChain({ base: chain.base.name, changes, work, concurrency: downloadsMax, read });
    const result = await foldBackup(task);
    if (result.kind === "folded") {
      const { revision, keys, bytes } = await readBackup(task.output, () => undefined);
      return { file: last, is: "sound", revision, keys, bytes, changes: changes.length };
    }
    if (result.kind === "mismatch")
      return {
        file: last,
        is: "damaged",
        problem: `the changes up to ${seriesFilePath(series, last)} give a wrong state hash`,
      };
    const file = basename(result.path);
    return { file, is: "damaged", problem: `${seriesFilePath(series, file)} is damaged: ${result.reason}` };
  };
  return await withProgressText("folding the change files", () => withTemporaryDirectory(verify)).catch(
    (cause: unknown) => ({
      file: unread ?? last,
      is: "unreadable",
      problem: `cannot fold the change files${unread ? "" : " (TMPDIR selects where)"}: ${messageOf(cause)}`,
    }),
  );
}

/** The directory holds all data in plain text, so Ctrl-C removes it too. */
async function withTemporaryDirectory<Result>(use: (path: string) => Promise<Result>): Promise<Result> {
  const path = mkdtempSync(join(writableDirectory(tmpdir()), "balsa-fold-"));
  const remove = (): void => rmSync(path, { recursive: true, force: true, maxRetries: 3 });
  const exit = (name: NodeJS.Signals): never => process.exit(128 + constants.signals[name]);
  onStopSignal({ stop: exit, stopAtOnce: exit });
  process.on("exit", remove);
  try {
    return await use(path);
  } finally {
    process.off("exit", remove);
    remove();
  }
}

/** Null if the file is sound. */
export async function changesProblem(series: SeriesLocation, file: string): Promise<ChainVerification | null> {
  return await withProgressText(`reading ${file}`, () =>
    verifyChanges(backupInputOf(seriesFilePath(series, file))),
  ).then(
    () => null,
    (cause: unknown) => failedVerification(file, cause),
  );
}

/** The first change file that ends beyond all that a founding would restore. */
export function fileAfterGap(history: BackupHistory): NamedChanges | undefined {
  const chain = foundingChain(history.names);
  const end = chain === null ? restorableCluster(history)?.backups[0] : endOf(chain);
  return end && changesBeyond(history.names, end.clusterId, end)[0];
}

export function gapVerification(series: SeriesLocation, { name, after }: NamedChanges): ChainVerification {
  const problem = `${seriesFilePath(series, name)} cannot be restored: the changes up to index ${after} are missing`;
  return { file: name, is: "unreadable", problem };
}
