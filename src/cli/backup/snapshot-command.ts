/**
 * @module
 * `balsa snapshot save|inspect|restore`.
 */

import { statSync } from "node:fs";
import { tmpdir } from "node:os";
import { isNodeId } from "../../base/address/node-id.ts";
import { shellWord } from "../../base/errors/shell-word.ts";
import type { BackupTarget } from "../../cluster/backup/save-backup.ts";
import { type VerifiedBackup } from "../../storage/backup/backup-file.ts";
import { openModeWarning } from "../../storage/disk/files.ts";
import { readSettings } from "../args/config-file.ts";
import { isStream } from "../args/file-name.ts";
import { type Flags, flagAttribute, UsageError } from "../args/resolve.ts";
import { restoreSettings } from "../args/settings.ts";
import {
  levelOf,
  listingOutputOf,
  outputOf,
  printNotice,
  textFlag,
  untilInterrupted,
  withClient,
} from "../io/open-client.ts";
import { type ProgressText, withProgressText } from "../io/progress.ts";
import {
  backupSummaryOf,
  formatFieldsLine,
  formatSize,
  printFields,
  reportingFileErrors,
  updateReadProgress,
  verifyWithProgress,
} from "./backup-print.ts";
import { backupInputOf, isStdout, withBackupTarget, withRereadableBackup, writableDirectory } from "./backup-stream.ts";

export type SnapshotCommandName = "save" | "inspect" | "restore";

const clockSkewMsMax = 60_000;

/** Returns the exit code: 0, or 1 on failure. Throws a UsageError for invalid usage. */
export async function runSnapshotCommand(name: SnapshotCommandName, file: string, flags: Flags): Promise<number> {
  if (file === "") throw new UsageError("the name of the file is empty");
  return await reportingFileErrors(async () => {
    switch (name) {
      case "save":
        return await withBackupTarget(file, (target) => save(file, target, flags));
      case "inspect":
        return warnIfOpen(file, await inspect(file, flags));
      case "restore":
        return warnIfOpen(file, await restore(file, flags));
    }
  });
}

async function save(path: string, target: BackupTarget, flags: Flags): Promise<number> {
  const withTokens = flags["withTokens"] === true;
  // Only the flag counts: BALSA_DATA or a config file may describe a node that runs.
  const data = textFlag(flags, "data");
  if (data === "") throw new UsageError("--data is empty");
  if (data === undefined) {
    return await withClient(flags, false, async (client, progress) => {
      const { saveBackup } = await import("../../cluster/backup/save-backup.ts");
      // A stream leaves nothing to clean up, and its reader may block a write: a signal ends the process at once.
      const signal = typeof target === "string" ? untilInterrupted() : undefined;
      return await saveAndPrint({ path, target, signal }, flags, progress, (onBytes) =>
        saveBackup(target, () => client.snapshot({ signal, level: levelOf(flags), tokens: withTokens }), onBytes),
      );
    });
  }
  const { saveOfflineBackup } = await import("../../cluster/backup/offline-backup.ts");
  const signal = untilInterrupted();
  const write: WriteBackup = async (onBytes) => {
    const temporaryDirectory = writableDirectory(tmpdir());
    const saved = await saveOfflineBackup({ data, path: target, temporaryDirectory, withTokens, onBytes, signal });
    if (saved.loss !== null) printNotice(`the backup may lack writes that this node acknowledged: ${saved.loss}`);
    return saved;
  };
  return await withProgressText(`reading ${data}`, (progress) =>
    saveAndPrint({ path, target, signal }, flags, progress, write),
  );
}

type WriteBackup = (onBytes: (bytes: number) => void) => Promise<VerifiedBackup>;

interface SaveRequest {
  /** The path as the user typed it. */
  readonly path: string;
  readonly target: BackupTarget;
  readonly signal: AbortSignal | undefined;
}

/** Ctrl-C leaves no part of a file behind. */
async function saveAndPrint(
  { path, target, signal }: SaveRequest,
  flags: Flags,
  progress: ProgressText,
  write: WriteBackup,
): Promise<number> {
  try {
    const saved = await write((bytes) => {
      progress.text = `saving ${path}: ${formatSize(bytes)}`;
    });
    if (!isStdout(path)) printFields(outputOf(flags), backupSummaryOf(saved));
    else if (outputOf(flags) === "json") process.stderr.write(`${JSON.stringify(backupSummaryOf(saved))}\n`);
    else printNotice(formatFieldsLine(backupSummaryOf(saved)));
    return 0;
  } catch (cause) {
    if (signal?.aborted !== true) throw cause;
    printNotice(`interrupted: ${typeof target === "string" ? "nothing was saved" : "the backup is incomplete"}`);
    return 1;
  }
}

async function inspect(path: string, flags: Flags): Promise<number> {
  printFields(listingOutputOf(flags), backupSummaryOf(await verifyWithProgress(backupInputOf(path), path)));
  return 0;
}

async function restore(path: string, flags: Flags): Promise<number> {
  const into = textFlag(flags, "into");
  const prefix = textFlag(flags, "prefix");
  checkReplaceFlags(flags);
  if (into !== undefined) {
    if (flags["data"] !== undefined || flags["id"] !== undefined)
      throw new UsageError("--into cannot be used with --data or --id, because that cluster is running already");
    if (flags["withTokens"] !== undefined)
      throw new UsageError("--with-tokens cannot be used with --into: tokens belong to a cluster");
    if (flags["replace"] === true) {
      const { replaceFrom, replaceRequestOf } = await import("./replace-command.ts");
      return await replaceFrom(path, replaceRequestOf(into, flags));
    }
    // An unset variable in a script must not select every key.
    if (prefix === "" && flags["overwrite"] === true)
      throw new UsageError("--prefix is empty: leave it out to overwrite the keys under their own names");
    const { restoreInto } = await import("./restore-into.ts");
    return await withRereadableBackup(path, (input) =>
      restoreInto(input, { ...flags, endpoints: [into] }, prefix ?? ""),
    );
  }
  if (prefix !== undefined)
    throw new UsageError("--prefix works only with --into; a new cluster keeps the keys as they are");
  if (flags["overwrite"] !== undefined)
    throw new UsageError("--overwrite works only with --into; a new cluster needs an empty directory");
  const settings = readSettings(restoreSettings, flags);
  const [nodeId, data] = [settings.text("id"), settings.text("data")];
  if (nodeId === undefined || data === undefined)
    throw new UsageError(
      "--id and --data (or BALSA_ID and BALSA_DATA) are required for the first node of a new cluster; " +
        "to load the backup into a running cluster, pass --into URL instead",
    );
  if (!isNodeId(nodeId))
    throw new UsageError(`--id: ${JSON.stringify(nodeId)} is not 1 to 64 letters, digits, dots, dashes or underscores`);
  const { restoreCluster } = await import("../../cluster/offline/restore.ts");
  const restored = await withProgressText(`reading ${path}`, (progress) =>
    withRereadableBackup(path, (backup) =>
      restoreCluster({
        ...{ backup, data, nodeId, withTokens: flags["withTokens"] === true },
        onRead: (file) => updateReadProgress(progress, backup, file),
        onVerified: () => {
          progress.text = `${path} is verified; writing ${data}`;
        },
      }),
    ),
  );
  const { newClusterId, newRevision, keys, leases } = restored;
  printFields(outputOf(flags), { clusterId: newClusterId, revision: newRevision, keys, leases });
  printNotice(
    `the revision jumps from ${restored.revision} to ${newRevision}: it is taken from the clock, so that no revision or ` +
      "fence that a client of the earlier cluster holds is used again",
  );
  printNotice(clockWarning(restored));
  printNotice(tokenWarning(restored.tokens, flags["withTokens"] === true, data));
  printNotice(
    `${data} is the first node of a new cluster. Start it: balsa serve --id ${nodeId} --data ${shellWord(data)}`,
  );
  return 0;
}

/** Throws a UsageError. An ignored `--dry-run` or `--only` would change what the user meant to spare. */
function checkReplaceFlags(flags: Flags): void {
  const firstOf = (...names: string[]): string | undefined =>
    names.find((name) => flags[flagAttribute({ name })] !== undefined);
  if (flags["replace"] !== true) {
    const name = firstOf("dry-run", "only", "with-expiring", "values", "yes");
    if (name !== undefined) throw new UsageError(`--${name} works only with --into and --replace`);
    return;
  }
  if (flags["into"] === undefined)
    throw new UsageError("--replace works only with --into: the URL of a node of the cluster to change");
  const name = firstOf("prefix", "overwrite");
  if (name !== undefined)
    throw new UsageError(
      `--${name} cannot be used with --replace, which makes the keys equal to the backup's; --only narrows it to a prefix`,
    );
}

/** Not an error: the clock of the node that made the backup may be the wrong one. */
function clockWarning({ time }: VerifiedBackup): string | undefined {
  if (!(Date.parse(time) > Date.now() + clockSkewMsMax)) return undefined;
  return (
    `the backup was made at ${time}, but this machine's clock shows ${new Date().toISOString()}. If this clock is behind, ` +
    "set it and restore again: the new cluster may repeat revisions of an earlier one"
  );
}

function tokenWarning(tokens: number, withTokens: boolean, data: string): string | undefined {
  if (!withTokens) return tokens === 0 ? undefined : "the backup's tokens were left out; --with-tokens restores them";
  if (tokens > 0) return undefined;
  return (
    "the backup holds no tokens (save it with --with-tokens, or schedule it with --backup-tokens), so once the node runs, " +
    `run balsa token create NAME --admin --data ${shellWord(data)}. On loopback and without a secret, start it with --tokens accepted first`
  );
}

/** Returns `code`. A command that failed prints only its error. */
function warnIfOpen(path: string, code: number): number {
  if (code !== 0 || isStream(path)) return code;
  // The file may be in a bucket, or a running cluster may have pruned it meanwhile.
  const stats = statSync(path, { throwIfNoEntry: false });
  if (stats !== undefined) printNotice(openModeWarning(`the backup ${path}`, stats) ?? undefined);
  return code;
}
