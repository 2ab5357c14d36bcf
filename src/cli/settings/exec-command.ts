/**
 * @module
 * `balsa exec`: reads folders, disconnects, and runs a command with their keys as variables.
 */

import { BalsaError } from "../../base/errors/balsa-error.ts";
import { messageOf } from "../../base/errors/caught.ts";
import type { BalsaClient } from "../../client/balsa-client.ts";
import { clockOf } from "../../client/internals.ts";
import { despiteCompaction } from "../../client/recipes/queue/orphans.ts";
import { endIfHungUp } from "../../cluster/launch/stop-signal.ts";
import { type Flags, UsageError } from "../args/resolve.ts";
import { secretVariable, tokenVariable } from "../args/variables.ts";
import { ChildCommand, exitBy, isTerminalClosed, raiseAtExit } from "../data/foreground.ts";
import type { Invocation } from "../data/run-program.ts";
import { notify, parseFolderArgument } from "../folder/folder-error.ts";
import { checkSize } from "../folder/plan.ts";
import { type ClusterRevision, currentPosition } from "../folder/read-keys.ts";
import { type FolderEntry, settingSkipOf, skipText } from "../folder/skip.ts";
import { adviceOn } from "../io/advice.ts";
import { listFlag, openClient, printError, printNotice } from "../io/open-client.ts";
import { withProgressText } from "../io/progress.ts";
import { type FolderEntries, variableNamePattern, variablesOf } from "./variables.ts";

/** As for `env` and `timeout`: the failure is not the command's. */
const notStartedCode = 125;

const stopSignals = ["SIGTERM", "SIGINT", "SIGHUP", "SIGQUIT"] as const;
const otherSignals = ["SIGUSR1", "SIGUSR2", "SIGWINCH"] as const;

/** Returns the exit code. Throws a UsageError. */
export async function runExec(names: readonly string[], run: Invocation, flags: Flags): Promise<number> {
  const { command = [], ownVariables = [] } = run;
  if (command.length === 0) throw new UsageError("the command to run goes after --, as in balsa exec shop/ -- ./app");
  const folders = names.map(parseFolderArgument);
  if (!listFlag(flags, "allow").every((name) => variableNamePattern.test(name)))
    throw new UsageError("--allow takes one variable's name, such as PATH, and may be repeated");
  const allowed = listFlag(flags, "allow").map((name) => name.toUpperCase());

  const started: { child?: ChildCommand } = {};
  for (const signal of stopSignals)
    process.on(signal, () => (started.child ? started.child.forward(signal) : exitBeforeStart(signal)));
  for (const signal of otherSignals) process.on(signal, () => started.child?.forward(signal));

  const contents = await readFolders(folders, flags);
  const variables = contents && variablesOf(contents, { allowed, keepsCase: flags["keepCase"] === true, notify });
  if (variables === undefined) {
    notify("the command was not started");
    return notStartedCode;
  }
  const withheld = [...[tokenVariable, secretVariable].filter((name) => !allowed.includes(name)), ...ownVariables];
  for (const [name, value] of variables) {
    if (!withheld.includes(name) && Object.hasOwn(process.env, name) && process.env[name] !== value)
      notify(`a key replaces the inherited value of ${name}`);
  }
  const env = Object.fromEntries([...withheld.map((name) => [name, undefined] as const), ...variables]);
  started.child = new ChildCommand(command, { env, sharesGroup: true });
  const code = await started.child.exited;
  raiseAtExit(started.child.signal);
  run.isHungUp = isTerminalClosed();
  return code;
}

function exitBeforeStart(signal: NodeJS.Signals): never {
  endIfHungUp(isTerminalClosed());
  exitBy(signal);
}

/** Prints the cause of a failure, and then returns undefined. Throws a UsageError. */
async function readFolders(folders: readonly Buffer[], flags: Flags): Promise<FolderEntries[] | undefined> {
  const client = await openClient(flags, Number.POSITIVE_INFINITY);
  const connection = { client, signal: new AbortController().signal };
  const readAll = async (): Promise<FolderEntries[]> => {
    const contents: FolderEntries[] = [];
    let position: ClusterRevision | undefined;
    for (const folder of folders) {
      position ??= await currentPosition(connection, folder);
      contents.push({ folder, entries: await readFolder(client, position, folder) });
    }
    return contents;
  };
  try {
    return await withProgressText("reading the folders", () => despiteCompaction(readAll));
  } catch (cause) {
    if (cause instanceof BalsaError) {
      printError(cause, false);
      printNotice(adviceOn(cause, client.endpoints, flags));
    } else notify(messageOf(cause));
    return undefined;
  } finally {
    client.close();
  }
}

/** Reads pages, because `--timeout-ms` limits each, while a stream may stall for much longer. */
async function readFolder(
  client: BalsaClient,
  { cluster, revision }: ClusterRevision,
  folder: Buffer,
): Promise<FolderEntry[]> {
  const entries: FolderEntry[] = [];
  let bytes = 0;
  let cursor: string | undefined;
  do {
    const page = await client.listPage({ prefix: folder }, cursor === undefined ? { revision } : { cursor });
    for (const item of page.items) {
      // A read of a revision has overdue keys. Only the cluster can tell whether this host's clock is right.
      if (Number(item.expires) <= clockOf(client).now() && (await client.get(item.key)) === undefined) continue;
      const skip = settingSkipOf(item, folder);
      if (skip !== undefined) {
        notify(skipText(skip));
        continue;
      }
      entries.push(item);
      bytes += item.key.length + item.value.length;
    }
    checkSize(JSON.stringify(String(folder)), entries.length, bytes);
    cursor = page.cursor;
  } while (cursor !== undefined);
  cluster.replaced.throwIfAborted();
  return entries;
}
