/**
 * @module
 * One process that has called `auto`: its client, and how it closes or ends. The process with the directory's lock runs
 * the instance, and others on the same directory are clients of its cluster.
 */

import { onAbort } from "../base/async/abort.ts";
import { withCleanup } from "../base/async/cleanup.ts";
import { holdProcess, sleep } from "../base/async/timer.ts";
import { messageOf } from "../base/errors/caught.ts";
import { type Logger, type LogLine, loggerOf } from "../base/logger.ts";
import type { BalsaClient } from "../client/balsa-client.ts";
import { warnOfCallback } from "../client/check/arguments.ts";
import { internalsOf } from "../client/internals.ts";
import { requireSupportedByRuntime } from "../cluster/host/runtime.ts";
import { keepDirectoryIf, removeDirectory } from "../cluster/host/temporary-directory.ts";
import { completeOptions } from "../cluster/options/start-options.ts";
import { threadEntry } from "../cluster/package-files.ts";
import { type NodeEnvironment, singleNodeEnvironment } from "../cluster/start-node-in.ts";
import { givenAddresses } from "./addresses.ts";
import type { CheckedOptions } from "./check-options.ts";
import { makeClusterClient } from "./client.ts";
import { DefaultLog } from "./default-log.ts";
import { InstanceDirectory, type Owner } from "./directory.ts";
import { runningJobsOf, setDrainOf } from "./hand-over/drain.ts";
import { keepsDirectory } from "./hand-over/ending.ts";
import { startExit } from "./hand-over/exit.ts";
import { HeldFailures } from "./hand-over/held-failures.ts";
import { JobDrain } from "./hand-over/job-drain.ts";
import { type ExitHook, onProcessEnd } from "./hand-over/process-end.ts";
import { startTakeOver } from "./hand-over/take-over.ts";
import { skipPreloadsInTasks } from "./offline/task-thread.ts";
import type { AutoInstance } from "./options.ts";
import { LeaseFiles } from "./restart/lease-files.ts";
import { startReleasing } from "./restart/release.ts";
import { InstanceRunner, type RunnerConfig } from "./runner.ts";
import { aloneLine } from "./setup/alone.ts";
import { isProjectDirectory } from "./setup/project-directory.ts";

export interface StartedInstance extends AutoInstance {
  /** Where the instance was when it became ready. */
  readonly owner: Owner;
  /** Aborts once the instance has stopped for good, because its directory was replaced. It has logged that. */
  readonly replaced: AbortSignal;
}

export class AutoProcess implements ExitHook {
  isClosing = false;
  readonly onInterrupted: (() => void) | undefined;
  readonly #config: RunnerConfig;
  /** Null with peers, with `temporary`, and on a system that cannot prove the end of a process. */
  readonly #leaseFiles: LeaseFiles | null;
  readonly #log: Logger;
  readonly #runner: InstanceRunner;
  readonly #failures = new HeldFailures();
  #runningTasks: () => readonly string[] = () => [];
  #jobs: JobDrain | null = null;
  /** Set when a signal ends the process once the jobs have ended. */
  #isDraining = false;
  /** Set when a signal is about to end the process. */
  #isEnding = false;
  #stopped: Promise<void> = Promise.resolve();

  private constructor(config: RunnerConfig, leaseFiles: LeaseFiles | null) {
    this.onInterrupted = leaseFiles === null ? undefined : () => leaseFiles.markInterrupted();
    this.#leaseFiles = leaseFiles;
    this.#config = config;
    if (config.options.preloads === false) skipPreloadsInTasks();
    this.#log = loggerOf(config.options.log);
    this.#runner = new InstanceRunner(config, {
      openTasks: () => (this.isClosing || this.#isDraining ? null : this.#runningTasks()),
      hasCutJobs: () => this.#jobs?.hasCut === true,
      holdFailures: (released) => this.#holdFailures(released),
    });
    onAbort(this.#runner.replaced, () => leaseFiles?.abandon());
  }

  /** Resolves when the instance is ready. Everything has stopped if it rejects. */
  static async start(checked: CheckedOptions, overrides: Partial<NodeEnvironment> = {}): Promise<StartedInstance> {
    checked.node.signal?.throwIfAborted();
    requireSupportedByRuntime(checked.node);
    threadEntry("store"); // Throws if a bundler has left the threads out.
    const defaultLog = checked.node.log === undefined ? new DefaultLog() : null;
    const release = holdProcess();
    try {
      const { options, temporary } = await completeOptions({
        ...checked.node,
        ...(defaultLog && { log: defaultLog.log }),
      });
      const directory = await InstanceDirectory.open(options.data);
      const isPrivate = checked.access === "private";
      const localToken = checked.access && (await (isPrivate ? directory.ensureToken() : directory.readToken()));
      if (isPrivate && localToken && isProjectDirectory(options.data, ".", process.env))
        defaultLog?.linkConsoleWith(localToken, process.stderr, process.env);
      const environment = { ...singleNodeEnvironment, localToken, isPrivate, ...overrides };
      const { node, handOver, ...shared } = checked;
      const given = givenAddresses(node);
      const config = { ...shared, given, options, environment, directory, startedAtMs: Date.now() };
      const leaseFiles = checked.isAlone && !temporary ? await LeaseFiles.open(directory.root) : null;
      return await new AutoProcess(config, leaseFiles).#start(handOver, temporary);
    } finally {
      defaultLog?.endStart();
      release();
    }
  }

  onSignal(): void {
    this.#leaseFiles?.markSignalled();
    this.#runner.notify({ kind: "startPeriod" });
  }

  onStopRequest(): void {
    this.#runner.notify({ kind: "stopRequested" });
  }

  drain(): Promise<void> | null {
    const drained = this.#jobs?.start() ?? null;
    this.#isDraining = drained !== null;
    return drained;
  }

  stopTakingWork(): void {
    this.#jobs?.stopTakingWork();
  }

  onForced(): void {
    this.#jobs?.cancel();
  }

  async prepareExit(): Promise<void> {
    const runner = this.#runner;
    const { backups, isThrowaway } = this.#config;
    // The signal ends the process before any call that fails from now on.
    if (this.#holdsFailures) this.#failures.holdUntil(new Promise(() => undefined));
    this.#isEnding = true;
    await runner.awaitNode();
    await runner.instance?.refreshList();
    this.#jobs?.warnOfIgnoredDrain();
    // The program's store needs the event loop. A signal runs no `exit` listener that would remove the directory.
    const needsStore = backups?.restore === true && typeof backups.destination !== "string";
    if (!needsStore && isThrowaway !== true) return;
    runner.notify({ kind: "stop" });
    await this.#stopped.catch(() => undefined);
  }

  startExit(): () => boolean {
    const write = this.#write;
    const runner = this.#runner;
    try {
      runner.notify({ kind: "startPeriod" });
      runner.siblings.withdraw();
      const poll = runner.isTakingOver ? startTakeOver(this.#config, runner, write) : startExit(runner, write);
      return () => {
        const outcome = poll();
        if (outcome !== null) runner.notify({ kind: "backupEnded", outcome });
        return outcome !== null;
      };
    } catch (cause) {
      loggerOf(write).error(`this instance could not hand over: ${messageOf(cause)}`);
      if (runner.finalBackup() !== null) runner.notify({ kind: "backupEnded", outcome: "failed" });
      return () => true;
    }
  }

  /** Like the program's `log`, whose error must neither end the process, nor change how it ends. */
  readonly #write = (line: LogLine): void => {
    try {
      this.#config.options.log(line);
    } catch {
      // It cannot be reported.
    }
  };

  /** Whether the node may stop while the program still runs, before a signal ends the process. */
  get #holdsFailures(): boolean {
    return this.#config.backups?.restore === true || this.#config.isThrowaway === true;
  }

  /** A signal that ends the process holds them for good. */
  #holdFailures(released: Promise<void>): void {
    if (!this.#isEnding) this.#failures.holdUntil(released);
  }

  #attach(client: BalsaClient): void {
    const runner = this.#runner;
    const { graceMs, isAlone = false } = this.#config;
    const { runtime } = internalsOf(client);
    setDrainOf(client, (usualMs) => {
      runner.notify({ kind: "startPeriod" });
      return Math.min(usualMs, runner.deadlines.frameworkMs);
    });
    this.#runningTasks = () => [...runningJobsOf(client), ...runtime.labels];
    const startHandOver = (): number => {
      runner.notify({ kind: "draining" });
      runner.instance?.markDraining(true);
      return runner.deadlines.jobsMs;
    };
    const onEnd = (): void => runner.instance?.markDraining(false);
    this.#jobs = new JobDrain(runtime, { graceMs, isAlone, startHandOver, onEnd, log: loggerOf(this.#write) });
  }

  async #start(handOver: boolean, isTemporary: boolean): Promise<StartedInstance> {
    const runner = this.#runner;
    const { options, directory, backups, isAlone, skipsBackups } = this.#config;
    const { signal, data } = options;
    let client: BalsaClient | undefined;
    const unsubscribe = onAbort(signal, () => void this.#stopAfterTasks(client));
    if (!handOver && backups?.restore === true)
      this.#log.warn("with handOver: false, only an awaited close() saves a final backup");
    if (isTemporary) keepDirectoryIf(data, () => keepsDirectory(runner.finalOutcome) || runner.replaced.aborted);
    const removeExitHook = handOver ? onProcessEnd(this) : () => undefined;
    const stopped = withCleanup(runner.run(), async () => {
      unsubscribe();
      removeExitHook();
      runner.siblings.withdraw();
      if (!this.#isEnding) client?.close();
      if (isTemporary) await removeDirectory(data);
    });
    this.#stopped = stopped;
    const close = (): Promise<void> => {
      void this.#stopAfterTasks(client);
      return stopped;
    };
    try {
      await Promise.race([runner.ready, stopped]);
      runner.markReady(Date.now());
      signal?.throwIfAborted();
      client = await makeClusterClient(options, {
        token: this.#config.environment.localToken,
        seedSource: () => runner.endpoints,
        localNode: () => runner.instance?.localNode,
        intercept: this.#holdsFailures ? this.#failures.intercept : undefined,
        successorSource: () => directory.readClusterId(),
      });
      this.#attach(client);
      if (this.#leaseFiles !== null) await startReleasing(client, this.#leaseFiles);
      signal?.throwIfAborted();
      if (isAlone && !isTemporary)
        this.#log.info(aloneLine(await runner.ready, directory.root, skipsBackups, options.ui));
    } catch (cause) {
      client?.close();
      await close().catch(() => undefined);
      signal?.throwIfAborted();
      throw cause;
    }
    stopped.catch((cause: unknown) => this.#log.error(`the instance did not close in order: ${messageOf(cause)}`));
    onAbort(runner.replaced, () => loggerOf(this.#write).error(messageOf(runner.replaced.reason)));
    return {
      client,
      replaced: runner.replaced,
      get role() {
        return runner.instance?.role ?? "client";
      },
      owner: await runner.ready,
      close() {
        warnOfCallback(arguments, "await balsa.close()");
        return close();
      },
      [Symbol.asyncDispose]: close,
    };
  }

  /** The client's tasks make way first, while the node can still commit that. */
  async #stopAfterTasks(client: BalsaClient | undefined): Promise<void> {
    this.isClosing = true;
    // Before `closing`, after which no request would start the hand-over.
    const drained = this.#jobs?.start() ?? null;
    this.#runner.notify({ kind: "closing" });
    if (drained !== null) await drained;
    if (client !== undefined) {
      await sleep(this.#runner.deadlines.tasksMs, undefined, { until: internalsOf(client).runtime.stopAll() });
      this.#jobs?.warnOfIgnoredDrain();
      await this.#runner.awaitNode();
    }
    this.#holdFailures(this.#stopped.catch(() => undefined));
    this.#runner.notify({ kind: "stop" });
  }
}
