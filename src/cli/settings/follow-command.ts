/**
 * @module
 * `balsa follow`: keeps the files of a folder current, and runs a command after each change.
 */

import { messageOf } from "../../base/errors/caught.ts";
import { explainBrokenLink } from "../../storage/disk/files.ts";
import { type Flags, UsageError } from "../args/resolve.ts";
import { Foreground, isTerminalClosed } from "../data/foreground.ts";
import type { Invocation } from "../data/run-program.ts";
import { filesOf } from "../folder/file-format.ts";
import { FolderError, notify, parseFolderArgument } from "../folder/folder-error.ts";
import { checkSize } from "../folder/plan.ts";
import { clientVariables, textFlag, withLongRunningClient } from "../io/open-client.ts";
import { Deliveries } from "./deliveries.ts";
import { type FolderContents, FollowedFolder } from "./followed-folder.ts";
import { Versions } from "./versions.ts";

/** Where deliveries go. */
interface Target {
  readonly folder: Buffer;
  /** Undefined without `--dir`. */
  readonly versions: Versions | undefined;
  /** Empty without one. */
  readonly command: readonly string[];
  readonly flags: Flags;
  readonly foreground: Foreground;
}

/** Returns 0 after a stop signal. Throws a UsageError. */
export async function runFollow(name: string, run: Invocation, flags: Flags): Promise<number> {
  const { command = [] } = run;
  const folder = parseFolderArgument(name);
  const versions = versionsOf(flags);
  if (versions === undefined && command.length === 0)
    throw new UsageError("follow needs --dir, a command after --, or both");
  const foreground = new Foreground();
  const signal = foreground.interrupted;
  const code = await withLongRunningClient(flags, async (client) => {
    let isRolledBack: boolean | undefined;
    try {
      isRolledBack = await versions?.open();
    } catch (cause) {
      notify(`--dir is unusable: ${explainBrokenLink(cause) ?? messageOf(cause)}`);
      return 1;
    }
    const target = { folder, versions, command, flags, foreground };
    const cutShort = "an earlier delivery was cut short";
    if (isRolledBack === true) notify(`${cutShort}; ${await runAfterRollback(cutShort, target)}`);
    const deliveries = new Deliveries({ deliver: () => deliver(followed.contents, target), notify });
    const followed: FollowedFolder = new FollowedFolder(client, name, signal, {
      onChange: () => deliveries.onChange(),
      notify,
    });
    await followed.load();
    await deliveries.run(signal);
    return 0;
  }).finally(() => versions?.close());
  run.isHungUp = isTerminalClosed();
  return code;
}

function versionsOf(flags: Flags): Versions | undefined {
  const [directory, mode] = [textFlag(flags, "dir"), textFlag(flags, "mode")];
  if (directory === undefined) {
    if (mode !== undefined || flags["raw"] === true) throw new UsageError("--raw and --mode need --dir");
    return undefined;
  }
  if (directory === "") throw new UsageError("--dir is empty");
  if (process.platform === "win32") throw new UsageError("--dir needs symbolic links, and does not work on Windows");
  return new Versions(directory, Number.parseInt(mode ?? "600", 8));
}

/** Resolves with the line for a failure. */
async function deliver(contents: FolderContents, target: Target): Promise<string | undefined> {
  const { revision, entries } = contents;
  if (entries.length === 0) {
    const kept = target.versions === undefined ? "" : ", and the files stay";
    notify(
      `${JSON.stringify(String(target.folder))} is empty: it has no keys, or only skipped ones. Nothing is delivered${kept}`,
    );
    return undefined;
  }
  try {
    await writeAndRun(contents, target);
    notify(`delivered ${entries.length} ${entries.length === 1 ? "key" : "keys"} of revision ${revision}`);
    return undefined;
  } catch (cause) {
    const reason = reasonOf(cause, target);
    const rollback = await target.versions?.rollBack().then(
      async (hasMoved) => (hasMoved ? `; ${await runAfterRollback(reason, target)}` : ""),
      (error: unknown) =>
        messageOf(error) === messageOf(cause) ? "" : `; the link was not reset: ${messageOf(error)}`,
    );
    return `the delivery of revision ${revision} failed: ${reason}${rollback ?? ""}`;
  }
}

async function writeAndRun({ revision, entries }: FolderContents, target: Target): Promise<void> {
  const { folder, versions, flags, foreground } = target;
  if (versions !== undefined) {
    const bytes = entries.reduce((sum, { key, value }) => sum + key.length + value.length, 0);
    checkSize(JSON.stringify(String(folder)), entries.length, bytes);
    await versions.publish(
      filesOf(entries, { folder, isRaw: flags["raw"] === true, isOneWay: true }),
      revision,
      foreground.interrupted,
    );
  }
  await runCommand(target);
  await versions?.confirm();
}

/** Throws if the command fails, or a stop signal has arrived before its start. */
async function runCommand({ command, flags, foreground }: Target): Promise<void> {
  if (command.length === 0) return;
  foreground.interrupted.throwIfAborted();
  const code = await foreground.run(command, { env: clientVariables(flags), stdin: new Uint8Array() });
  if (code !== 0) throw new FolderError(`the command ended with exit code ${code}`);
}

/** The failed command may have stopped the program, or left it with bad settings. Resolves with the outcome as text. */
async function runAfterRollback(reason: string, target: Target): Promise<string> {
  const restored = "the last good files are back";
  if (target.command.length === 0 || target.foreground.interrupted.aborted) return restored;
  // This run may hang, so the reason cannot wait for its outcome.
  notify(`${reason}; running the command with the last good files`);
  return await runCommand(target).then(
    () => restored,
    (cause: unknown) => `${restored}, but with them ${reasonOf(cause, target)}`,
  );
}

function reasonOf(cause: unknown, { foreground: { interrupted } }: Target): string {
  if (cause instanceof FolderError) return cause.lines.join("; ");
  return cause === interrupted.reason ? `it was interrupted by ${String(cause)}` : messageOf(cause);
}
