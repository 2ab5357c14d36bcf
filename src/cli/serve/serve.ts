/**
 * @module
 * `balsa serve`: runs one node in the foreground.
 */

import { once } from "node:events";
import { accessSync, constants, existsSync, mkdirSync, rmdirSync, statSync } from "node:fs";
import { createServer } from "node:net";
import { dirname, resolve } from "node:path";
import { restoresWithPeers } from "../../auto/backups/check-options.ts";
import { stillSavingMs, stillSavingPrefix, stillWaitingPrefix } from "../../auto/hand-over/ending.ts";
import { hasTerminal } from "../../auto/hand-over/process-end.ts";
import { mayCancel } from "../../auto/hand-over/signals.ts";
import { parseAddress } from "../../base/address/address.ts";
import { StartError } from "../../base/errors/balsa-error.ts";
import { isError, messageOf } from "../../base/errors/caught.ts";
import { type LogFields, type Logger, loggerOf } from "../../base/logger.ts";
import { isOutOfSpace, waitForSpace } from "../../cluster/heal/full-disk.ts";
import { isLoss, LostBootstrapNodeError, operatorErrorIn } from "../../cluster/host/end-cause.ts";
import { statusLogFields } from "../../cluster/host/node-status.ts";
import { withProgress } from "../../cluster/launch/progress.ts";
import { endIfHungUp, onStopSignal, stopMessage } from "../../cluster/launch/stop-signal.ts";
import { checkActor, checkCuts, checkDuration } from "../../cluster/options/check-arguments.ts";
import { leaveMsMax } from "../../cluster/options/defaults.ts";
import type { BalsaNode, NodeOptions } from "../../cluster/options/options.ts";
import { unwritableError } from "../../storage/directory/unwritable.ts";
import { readSettings } from "../args/config-file.ts";
import type { Flags, Settings } from "../args/resolve.ts";
import { secretOf } from "../args/secret-flags.ts";
import { serveSettings } from "../args/settings.ts";
import { tokenOf } from "../io/client-access.ts";
import { LogPrinter, type LogStyle, parseLogLevel } from "../io/log-line.ts";
import { writeOut } from "../io/stdout.ts";
import { autoOptionsOf, nodeOptionsOf } from "./serve-options.ts";

/** The time for a graceful shutdown after a signal. Together with `threadsMsMax`, it is under 10 s. */
const closeMsMax = 9_100;
const threadsMsMax = 400;
/** The wait for threads after a second signal. They need milliseconds, or more on a busy machine. */
const forcedExitMsMax = 2_000;

/** Never returns: it exits the process, which closes any remaining threads and sockets. */
export async function serve(flags: Flags): Promise<never> {
  const settings = readSettings(serveSettings, flags);
  const printer = new LogPrinter(logStyleOf(settings), (text) => process.stderr.write(text));
  const { token: nodeToken, path: tokenFile } = tokenOf(flags, settings);
  if (settings.has("auto")) return await serveInstance(flags, settings, printer, nodeToken, tokenFile);
  const options = {
    ...nodeOptionsOf(settings, printer.print, secretOf(flags, settings)),
    ...(nodeToken === undefined ? {} : { nodeToken }),
  };
  let started: BalsaNode | null = null;
  const nodeFields = (): LogFields => (started === null ? {} : statusLogFields(started.standing));
  process.on("SIGUSR2", () => printer.toggleDebug(nodeFields()));
  // Loads the node's code while the directory and the ports are checked.
  import("../../cluster/start-node.ts").catch(() => undefined);
  const log = loggerOf(options.log, nodeFields);
  const exit = loadExit();
  const stop = onStopRequest(log, exit, closeMsMax);
  const { begin, id } = options;
  for (;;) {
    const node = await withProgress(
      () => (begin.kind === "join" ? `joining the cluster at ${begin.url}` : `starting ${id}`),
      () => start({ ...options, signal: stop.signal }, tokenFile),
    ).catch(async (cause: unknown) => {
      if (stop.signal.aborted) {
        log.info(`ended while it started: ${messageOf(cause)}`);
        return await exit(0);
      }
      if (!isOutOfSpace(cause)) throw cause;
      log.error(`the node could not start, because its disk is full: ${messageOf(cause)}`);
      return null;
    });
    if (node !== null) {
      const isFirst = started === null;
      started = node;
      if (isFirst) listenForFaults(() => started, log);
      logStart(settings, options, log);
      void withProgress(
        () => "waiting until this node has caught up with a leader",
        () => Promise.race([node.ready(), node.closed]).catch(() => undefined),
      );
      const code = await outcomeOf(node, stop.requested, log);
      if (code === "lost") continue;
      if (code !== "full") {
        endIfHungUp();
        return await exit(code);
      }
    }
    await waitForSpace(options.data, stop.signal, log.error);
  }
}

/** `balsa serve --auto`. Never returns. */
async function serveInstance(
  flags: Flags,
  settings: Settings,
  printer: LogPrinter,
  nodeToken: string | undefined,
  tokenFile: string | undefined,
): Promise<never> {
  const addressSettings = serveSettings.filter(({ name }) => name === "http" || name === "raft");
  const addresses = readSettings(
    addressSettings.map(({ name, type, help }) => ({ name, type, help })),
    flags,
  );
  const print: LogPrinter["print"] = (line) => {
    if (line.message.startsWith(stillSavingPrefix) || line.message.startsWith(stillWaitingPrefix)) stop.extend();
    printer.print(line);
  };
  const options = autoOptionsOf(settings, addresses, print, secretOf(flags, settings));
  process.on("SIGUSR2", () => printer.toggleDebug({}));
  const log = loggerOf(printer.print);
  const exit = loadExit();
  const backupMsMax = restoresWithPeers(options.backups) ? stillSavingMs : 0;
  const cancels = (signal: string): boolean => mayCancel(signal, hasTerminal());
  const stop = onStopRequest(log, exit, leaveMsMax + closeMsMax + backupMsMax, cancels);
  listenForFaults(() => null, log);
  const { serveAuto } = await import("./serve-auto.ts");
  const code = await serveAuto({ ...options, ...(nodeToken && { nodeToken }) }, tokenFile, stop.signal, log);
  endIfHungUp();
  return await exit(code);
}

/** Loads the module now, because a disk that hangs later could not supply it. */
function loadExit(): Exit {
  const exitModule = import("../../cluster/host/process.ts");
  return async (code, withinMs = threadsMsMax) => (await exitModule).endProcess(code, withinMs);
}

/** A failed start removes the directories that it created, if they are still empty. */
async function start(options: NodeOptions, tokenFile: string | undefined): Promise<BalsaNode> {
  const created = requireWritable(options.data);
  try {
    const etcd = typeof options.etcd === "string" ? [requireFree("--etcd", options.etcd)] : [];
    await Promise.all([requireFree("--http", options.http), requireFree("--raft", options.raft), ...etcd]);
    const { startNodeOfFlags } = await import("../../cluster/start-node.ts");
    return await startNodeOfFlags(options, tokenFile);
  } catch (cause) {
    removeEmpty(created);
    throw startErrorOf(cause, options);
  }
}

/** Logs the node's addresses and directory, and each setting at level `debug`. */
function logStart(settings: Settings, { id, data, http, raft, etcd }: NodeOptions, log: Logger): void {
  const clients = typeof etcd === "string" ? `${http}, etcd's clients at ${etcd}` : http;
  log.info(`node ${id} has started: clients at ${clients}, nodes at ${raft}, data in ${data}`, {
    pid: process.pid,
  });
  for (const [name, value] of settings.entries()) log.debug(`setting ${name} is ${String(value)}`);
}

function logStyleOf(settings: Settings): LogStyle {
  const format = settings.text("log-format") ?? (process.stderr.isTTY ? "pretty" : "json");
  return {
    node: settings.text("id") ?? settings.text("auto") ?? "",
    level: parseLogLevel(settings.text("log-level")),
    format: format === "pretty" ? "pretty" : "json",
  };
}

/** Why a node must restart: its disk was full, or it has lost data. */
type RestartReason = "full" | "lost";

/**
 * Prints `ready` once the node is ready, then waits for a signal or for the node to stop. Returns the exit code or a
 * reason to restart.
 */
async function outcomeOf(
  node: BalsaNode,
  stopRequested: Promise<string>,
  log: Logger,
): Promise<number | RestartReason> {
  const failed = (message: string): number => {
    log.error(message);
    return 1;
  };
  const ended = node.closed.then(
    () => 0,
    (cause: unknown) => {
      if (isOutOfSpace(cause)) {
        log.error(
          `the node ended, because its disk is full, and starts again once there is space: ${messageOf(cause)}`,
        );
        return "full";
      }
      if (isLoss(cause)) {
        log.error(`the node ended, because it has lost data, and starts again to be resynced: ${messageOf(cause)}`);
        return "lost";
      }
      if (cause instanceof LostBootstrapNodeError) {
        log.error(`the node ended, because its directory was lost, and starts again to join: ${messageOf(cause)}`);
        return "lost";
      }
      return failed(operatorErrorIn(cause) ?? `the node ended unexpectedly: ${messageOf(cause)}`);
    },
  );
  node.ready().then(
    () => {
      const etcd = node.etcdUrl === undefined ? "" : ` etcd=${node.etcdUrl}`;
      writeOut(`ready id=${node.id} http=${node.httpUrl} raft=${node.raftAddr}${etcd}\n`);
      log.info("ready");
    },
    () => undefined, // The node stopped first. `closed` reports the cause.
  );
  const stopping = stopRequested.then((reason) => ({ reason }));
  const outcome = await Promise.race([ended, stopping]);
  if (typeof outcome !== "object") return outcome;
  const { reason } = outcome;
  log.info(`${reason}: handing over leadership, finishing requests in flight, then closing`);
  return await node.close().then(
    () => {
      log.info("closed in order");
      return ended;
    },
    (cause: unknown) => failed(`could not close in order: ${messageOf(cause)}`),
  );
}

interface StopRequest {
  /** Resolves with the name of the signal or event that requested the stop. */
  readonly requested: Promise<string>;
  /** Aborts at the same time. */
  readonly signal: AbortSignal;
  /** Restarts the time limit of the stop. */
  readonly extend: () => void;
}

/** Exits the process. */
type Exit = (code: number, threadsMsMax?: number) => Promise<never>;

/** The first signal starts a graceful shutdown with a deadline. A second one exits at once. */
function onStopRequest(log: Logger, exit: Exit, withinMs: number, cancels = (_signal: string) => true): StopRequest {
  const { promise: requested, resolve: request } = Promise.withResolvers<string>();
  const cancellation = new AbortController();
  let isExiting = false;
  let timer: NodeJS.Timeout | undefined;
  onStopSignal({
    stop: request,
    stopAtOnce: (signal) => {
      if (isExiting || !cancels(signal)) return;
      isExiting = true;
      log.error(`second ${signal}: ending at once`);
      void exit(1, forcedExitMsMax);
    },
  });
  onParentEnd(request);
  void requested.then((reason) => {
    const exitOnTimeout = (): void => {
      log.error(`not closed ${withinMs} ms after ${reason}; ending as it is`);
      void exit(1);
    };
    timer = setTimeout(exitOnTimeout, withinMs).unref();
    cancellation.abort(new Error(reason));
  });
  return { requested, signal: cancellation.signal, extend: () => void timer?.refresh() };
}

/** Returns the directories that it created, outermost first. */
function requireWritable(directory: NodeOptions["data"]): readonly string[] {
  const created: string[] = [];
  try {
    makeDirectory(resolve(directory), created);
    if (!statSync(directory).isDirectory()) throw new Error("it is no directory");
    accessSync(directory, constants.R_OK | constants.W_OK | constants.X_OK);
    return created;
  } catch (cause) {
    removeEmpty(created);
    throw unwritableError(`--data ${directory} cannot be written: ${messageOf(cause)}`, cause, "--data");
  }
}

/** Creates one level at a time. Node's recursive `mkdir` loops forever if a level cannot be created, as below /proc. */
function makeDirectory(path: string, created: string[]): void {
  if (existsSync(path)) return;
  makeDirectory(dirname(path), created);
  mkdirSync(path);
  created.push(path);
}

/** Removes directories from the innermost outwards, while they are empty. */
function removeEmpty(directories: readonly string[]): void {
  for (const directory of [...directories].reverse()) {
    try {
      rmdirSync(directory);
    } catch {
      return; // It is not empty or already gone. Only the startup error matters.
    }
  }
}

const listenErrorTexts: Readonly<Record<string, string>> = {
  EADDRINUSE: "is in use: another process listens there",
  EADDRNOTAVAIL: "is no address of this machine: listen on one that is, and tell others another with --advertise-…",
  EACCES:
    process.platform === "win32"
      ? "is reserved, or in use: netsh interface ipv4 show excludedportrange protocol=tcp lists the reserved ports"
      : "is not allowed: ports below 1024 need privileges that this user lacks",
  ENOTFOUND: "has a name that cannot be resolved",
};

/**
 * Probes the port before startup, so that the error names the flag. If the port is taken afterwards, the real listener
 * fails.
 */
async function requireFree(flag: string, text: string): Promise<void> {
  const address = parseAddress(text);
  if (address === null || address.port === 0) return;
  const probe = createServer();
  await once(probe.listen(address.port, address.host), "listening").catch((cause: NodeJS.ErrnoException) => {
    const reason = listenErrorTexts[cause.code ?? ""] ?? cause.message;
    throw new StartError(`${flag} ${text} ${reason}`, { cause });
  });
  await once(probe.close(), "close");
}

/** Logs an unexpected error with its stack, and wraps it in a one-line StartError. */
function startErrorOf(cause: unknown, { log }: NodeOptions): StartError {
  if (cause instanceof StartError) return cause;
  const stack = isError(cause) ? (cause.stack ?? "") : "";
  loggerOf(log).error("the node could not be started", { stack });
  return new StartError(`the node could not be started: ${messageOf(cause)}`, { cause });
}

// Handles the IPC channel of a parent process, if the environment enables it. It is not reachable over the network.

/** With `BALSA_PARENT=ipc`, requests a stop when the parent sends `stopMessage`, exits, or has exited already. */
function onParentEnd(requestStop: (reason: string) => void): void {
  if (process.send === undefined || process.env["BALSA_PARENT"] !== "ipc") return;
  const stop = (): void => requestStop("the end of the parent process");
  if (process.connected) process.on("disconnect", stop);
  else stop();
  process.on("message", (message) => {
    if (message === stopMessage) requestStop("a request of the parent process");
  });
  // The listeners would keep the process alive after a failed start.
  process.channel?.unref();
}

/** With `BALSA_FAULTS=ipc`, the parent can stall an actor and cut links. `node` returns null for `--auto`. */
function listenForFaults(node: () => BalsaNode | null, log: Logger): void {
  if (process.send === undefined || process.env["BALSA_FAULTS"] !== "ipc") return;
  process.on("message", (message: unknown) => {
    if (message === stopMessage) return;
    inject(node(), message).catch((cause: unknown) =>
      log.error(`the fault ${JSON.stringify(message)} is not injected: ${messageOf(cause)}`),
    );
  });
}

async function inject(node: BalsaNode | null, message: unknown): Promise<void> {
  if (node === null) throw new Error("an instance of --auto injects no faults");
  const { fault, actor, milliseconds, cuts } = message as Readonly<Record<string, unknown>>;
  if (fault === "cuts") {
    checkCuts(cuts);
    return await node.setCuts(cuts);
  }
  if (fault !== "stall") throw new Error("unknown fault");
  checkActor(actor);
  checkDuration(milliseconds);
  await node.stall(actor, milliseconds);
}
