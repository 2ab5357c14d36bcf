/**
 * @module
 * `balsa exec`: reads folders, disconnects, and runs a command with their keys as variables.
 */

import { isatty } from "node:tty";
import { BalsaError } from "../../../base/errors/balsa-error.ts";
import { messageOf } from "../../../base/errors/caught.ts";
import { despiteCompaction } from "../../../client/recipes/queue/orphans.ts";
import { endIfHungUp } from "../../../cluster/launch/stop-signal.ts";
import { type Flags, UsageError } from "../args/resolve.ts";
import { secretVariable, tokenVariable } from "../args/variables.ts";
import { ChildCommand, exitCodeOf } from "../data/foreground.ts";
import type { Run } from "../data/run-program.ts";
import { FolderError, folderOf, notify } from "../folder/folder-error.ts";
import { checkSize } from "../folder/plan.ts";
import { type Connection, currentPosition, keysAt, type Position } from "../folder/read-keys.ts";
import { type Entry, settingSkipOf, skipText } from "../folder/skip.ts";
import { listFlag, openClient, printError } from "../io/open-client.ts";
import { withProgressText } from "../io/progress.ts";
import { namePattern, variablesOf } from "./variables.ts";

/** As for `env` and `timeout`: the failure is not the command's. */
const notStartedCode = 125;

const stopSignals = ["SIGTERM", "SIGINT", "SIGHUP", "SIGQUIT"] as const;
const otherSignals = ["SIGUSR1", "SIGUSR2", "SIGWINCH"] as const;

/** Returns the exit code. Throws a UsageError. */
export async function runExec(names: readonly string[], run: Run, flags: Flags): Promise<number> {
  const { command = [], ownVariables = [] } = run;
  if (command.length === 0) throw new UsageError("the command to run goes after --, as in balsa exec shop/ -- ./app");
  const folders = names.map(folderOf);
  const allowed = listFlag(flags, "allow");
  if (!allowed.every((name) => namePattern.test(name)))
    throw new UsageError("--allow takes one variable's name in upper case, such as PATH, and may be repeated");

  const started: { child?: ChildCommand } = {};
  for (const signal of stopSignals)
    process.on(signal, () => (started.child ? started.child.forward(signal) : process.exit(exitCodeOf(signal))));
  for (const signal of otherSignals) process.on(signal, () => started.child?.forward(signal));

  const variables = await readVariables(folders, allowed, flags).catch(reportNoStart);
  if (variables === undefined) return notStartedCode;
  const withheld = [...[tokenVariable, secretVariable].filter((name) => !allowed.includes(name)), ...ownVariables];
  for (const [name, value] of variables) {
    if (!withheld.includes(name) && (process.env[name] ?? value) !== value)
      notify(`a key replaces the inherited value of ${name}`);
  }
  const env = Object.fromEntries([...withheld.map((name) => [name, undefined] as const), ...variables]);
  started.child = new ChildCommand(command, { env, sharesGroup: true });
  const code = await started.child.exited;
  // A SIGHUP alone may have been a request to reload.
  endIfHungUp([process.stdin, process.stdout, process.stderr].some(({ isTTY, fd }) => isTTY && !isatty(fd)));
  return code;
}

async function readVariables(
  folders: readonly Buffer[],
  allowed: readonly string[],
  flags: Flags,
): Promise<Map<string, string>> {
  const client = await openClient(flags, Number.POSITIVE_INFINITY);
  const connection = { client, signal: new AbortController().signal };
  const readAll = async (): Promise<Entry[][]> => {
    const contents: Entry[][] = [];
    let position: Position | undefined;
    for (const folder of folders) {
      position ??= await currentPosition(connection, folder);
      contents.push(await readFolder(connection, position, folder));
    }
    return contents;
  };
  const contents = await withProgressText("reading the folders", () => despiteCompaction(readAll)).finally(() =>
    client.close(),
  );
  return new Map(
    folders.flatMap((folder, at) => {
      const variables = variablesOf(contents[at] ?? [], { folder, allowed, onSkip: notify });
      // A mistyped folder, or an empty cluster, must not start a program with its defaults.
      if (variables.size === 0)
        throw new FolderError(`${JSON.stringify(String(folder))} is empty: it has no keys, or only skipped ones`);
      return [...variables];
    }),
  );
}

async function readFolder(connection: Connection, position: Position, folder: Buffer): Promise<Entry[]> {
  const entries: Entry[] = [];
  let bytes = 0;
  for await (const item of keysAt(connection, position, folder)) {
    const skip = settingSkipOf(item, folder);
    if (skip !== undefined) {
      notify(skipText(skip));
      continue;
    }
    entries.push(item);
    bytes += item.key.length + item.value.length;
    checkSize(JSON.stringify(String(folder)), entries.length, bytes);
  }
  return entries;
}

function reportNoStart(cause: unknown): undefined {
  if (cause instanceof UsageError) throw cause;
  if (cause instanceof BalsaError) printError(cause, false);
  else for (const line of cause instanceof FolderError ? cause.lines : [messageOf(cause)]) notify(line);
  notify("the command was not started");
}
