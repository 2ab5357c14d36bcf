/**
 * @module
 * The I/O around `stepRunner` and `stepStop`. Runs the instance of a directory while this process has its lock. Otherwise
 * follows the process that has it, and keeps trying to take over.
 */

import { randomBytes } from "node:crypto";
import { onAbort } from "../base/async/abort.ts";
import { withCleanup } from "../base/async/cleanup.ts";
import { type ClockTimer, realClock } from "../base/async/clock.ts";
import { sleep } from "../base/async/timer.ts";
import { assert } from "../base/errors/assert.ts";
import { StartError } from "../base/errors/balsa-error.ts";
import { codeOf, messageOf } from "../base/errors/caught.ts";
import { type Logger, loggerOf } from "../base/logger.ts";
import { removeLocalEndpoint } from "../cluster/host/local-access.ts";
import { NodeCredentials } from "../cluster/host/node-credentials.ts";
import { isTestRunner } from "../cluster/host/process.ts";
import { requireSyncAllowed } from "../cluster/host/runtime.ts";
import type { NodeOptions } from "../cluster/options/options.ts";
import { loadLevel } from "../cluster/package-files.ts";
import type { NodeEnvironment } from "../cluster/start-node-in.ts";
import { DirectoryWatch, missingDirectoryError } from "../storage/directory/directory-watch.ts";
import { chooseAddresses, type InstanceAddresses } from "./addresses.ts";
import { type FinalBackup, saveFinalBackup } from "./backups/final-backup.ts";
import { uncheckedMarkers } from "./backups/starting.ts";
import { type CheckedOptions, mayListenOutside, requireSecured } from "./check-options.ts";
import { seriesOf } from "./decide/backup-name.ts";
import { emptyRecord } from "./decide/types.ts";
import type { InstanceDirectory, Owner } from "./directory.ts";
import { PeerList } from "./discovery.ts";
import type { Deadlines, StopTime } from "./hand-over/deadlines.ts";
import type { FinalOutcome } from "./hand-over/ending.ts";
import type { ExitShipper } from "./hand-over/exit-shipping.ts";
import { keepPortable } from "./hand-over/portable.ts";
import { Siblings } from "./hand-over/siblings.ts";
import {
  deadlinesAt,
  isSuspended,
  needsBackup,
  type StopContext,
  type StopEffect,
  type StopInput,
  type StopState,
  stepStop,
} from "./hand-over/stop.ts";
import { Instance, type InstanceConfig } from "./instance.ts";
import { type LeaveOutcome, removalMs } from "./loop/leaving.ts";
import { listFailureOf } from "./loop/list.ts";
import { isLineDue, newWaitLog } from "./loop/wait-log.ts";
import {
  isTakingOver,
  newRunner,
  type RunnerContext,
  type RunnerInput,
  type RunnerState,
  type RunnerTask,
  stepRunner,
} from "./runner-step.ts";
import { AddressWait } from "./setup/address-wait.ts";
import { chooseAloneAddresses } from "./setup/alone.ts";
import { isReady } from "./setup/owner-probes.ts";

const retryMs = 200;

export interface RunnerConfig
  extends Pick<
    CheckedOptions,
    "cluster" | "peers" | "isAlone" | "isThrowaway" | "skipsBackups" | "backups" | "graceMs"
  > {
  /** The addresses that the program has set. */
  readonly given: Partial<InstanceAddresses>;
  readonly options: NodeOptions;
  readonly environment: NodeEnvironment;
  readonly directory: InstanceDirectory;
  /** When `auto` was called, by the wall clock. */
  readonly startedAtMs: number;
}

/** What the main thread leaves behind when it gives up a take-over. Plain data. */
export interface AbandonedStart {
  /** Whether the process has the directory's lock. It keeps that until it ends. */
  readonly hasLock: boolean;
  readonly openDatabases: readonly string[];
  /** The last known list of peers. */
  readonly addresses: readonly string[];
  readonly time: StopTime;
}

/** How a take-over that another thread has finished ends. */
export interface Resumed {
  readonly isHandedOver: boolean;
  readonly backup: FinalOutcome;
}

/** What a stop needs from the process that has the client. */
export interface RunnerHost extends Pick<StopContext, "openTasks"> {
  readonly hasCutJobs: () => boolean;
  readonly holdFailures: (released: Promise<void>) => void;
}

export class InstanceRunner {
  readonly #ready = Promise.withResolvers<Owner>();
  readonly siblings: Siblings;
  /** Resolves when `auto` may. */
  readonly ready: Promise<Owner> = this.#ready.promise;
  /** Aborts with a StartError once another directory has taken the path. This process then only waits for `stop`. */
  readonly replaced: AbortSignal;
  readonly #directoryWatch: DirectoryWatch;
  readonly #config: RunnerConfig;
  readonly #log: Logger;
  readonly #nodeObstacle = obstacleToNode();
  readonly #stop = new AbortController();
  /** Aborts after the final backup. */
  readonly #ended = new AbortController();
  /** `attempt` releases the instance's lock while it is being taken, and `node` releases the node's lock. */
  readonly #abandonment = { attempt: new AbortController(), node: new AbortController() };
  readonly #waitLog = newWaitLog();
  readonly #host: RunnerHost | undefined;
  readonly #state: RunnerState;
  #tickTimer: ClockTimer | null = null;
  /** Ends the current instance: for good, or for a suspension. */
  #interruption = new AbortController();
  #releaseFailures: () => void = () => undefined;
  /** The result of the task `prepare`. */
  #prepared: Pick<InstanceConfig, "cluster" | "options" | "record" | "list" | "credentials"> | null = null;
  /** Also after it has ended. */
  #lastInstance: Instance | null = null;
  #owner: Owner | null = null;
  #list: PeerList | null = null;
  #release: (() => void | Promise<void>) | null = null;

  constructor(config: RunnerConfig, host?: RunnerHost) {
    this.#config = config;
    this.#log = loggerOf(config.options.log);
    this.#host = host;
    this.#directoryWatch = DirectoryWatch.open(config.directory.root);
    this.replaced = this.#directoryWatch.replaced;
    onAbort(this.replaced, () => this.#interruption.abort());
    this.#state = newRunner({ graceMs: config.graceMs, stopAtMs: null, restore: config.backups?.restore === true });
    this.siblings = new Siblings(config.directory.root);
  }

  /** Null while this process does not run it. */
  get instance(): Instance | null {
    return this.replaced.aborted ? null : this.#instance;
  }

  /** How long each step of a stop may take, if it starts now. */
  get deadlines(): Deadlines {
    return deadlinesAt(this.#stopState, this.#stopContext);
  }

  /** A final backup that has not ended counts as failed. */
  get finalOutcome(): FinalOutcome {
    const { backup } = this.#stopState;
    return backup === "saving" ? "failed" : backup;
  }

  /** The URLs at which nodes of the cluster were last seen. */
  get endpoints(): readonly string[] {
    const instance = this.#isOwner ? this.#lastInstance : null;
    return instance?.endpoints ?? this.#owner?.endpoints ?? [];
  }

  /** See `isTakingOver`. */
  get isTakingOver(): boolean {
    return isTakingOver(this.#state, {
      isInterrupted: this.#interruption.signal.aborted,
      isLone: this.#owner?.isLone === true,
      isStarting: this.#instance?.isStarting === true,
      isPassedOn: () => this.siblings.isPassedOn,
    });
  }

  get #instance(): Instance | null {
    return this.#state.phase === "running" ? this.#lastInstance : null;
  }

  get #hasLock(): boolean {
    return this.#state.lock === "held";
  }

  get #isOwner(): boolean {
    return this.#state.lock !== "foreign";
  }

  get #stopState(): StopState {
    return this.#state.stop;
  }

  /** The last list that this process has read, or else the last owner. */
  get #knownPeers(): readonly string[] {
    const own = this.#list?.addresses ?? [];
    return own.length > 0 ? own : (this.#owner?.listed ?? []);
  }

  get #stopContext(): StopContext {
    return {
      ...(this.#lastInstance?.ending ?? { isHandedOver: false, isCopy: false }),
      nowMs: realClock.monotonic(),
      wallMs: Date.now(),
      isOwner: this.#isOwner && !this.replaced.aborted,
      mayVote: this.#instance?.mayVote ?? true,
      backupMs: this.#lastInstance?.backupMs ?? 0,
      hasCutJobs: this.#host?.hasCutJobs() ?? false,
      isPassedOn: () => this.siblings.isPassedOn,
      openTasks: () => this.#host?.openTasks() ?? null,
    };
  }

  get #context(): RunnerContext {
    const watch = this.#directoryWatch;
    return {
      replacement: () => (watch.isReplaced() ? { cause: this.replaced.reason } : null),
      absence: () => (watch.isMissing ? { cause: missingDirectoryError(this.#config.directory.root) } : null),
      hasNewerOffer: () => this.siblings.hasNewerOffer,
    };
  }

  get #isReady(): boolean {
    return this.#state.readyAtMs !== null;
  }

  /** Runs until `stop`, and then saves the final backup. Until `markReady`, a failure ends it. */
  async run(): Promise<void> {
    this.#directoryWatch.start();
    this.notify({ kind: "tick" });
    const { backups } = this.#config;
    if (backups?.restore === true) void keepPortable(backups.destination, this.#ended.signal);
    let task = stepRunner(this.#state, { kind: "round" }, this.#context);
    while (task.kind !== "end") {
      const input = await this.#performTask(task).catch((cause: unknown): RunnerInput => {
        const isConflict = this.#config.given.http === undefined && codeOf(cause) === "EADDRINUSE";
        return { kind: "failed", cause, isConflict };
      });
      task = stepRunner(this.#state, input, this.#context);
    }
    await this.#end(task.savesBackup);
    if (task.failure !== null) throw task.failure.cause;
  }

  /** Passes an event to `stepStop`, and starts its effects before it returns. */
  notify(input: StopInput): void {
    // Only the program's `log` can throw.
    this.#step(input).catch(() => undefined);
  }

  /** The backup that is due once the node has stopped; null if none is. `outcome` is that of a hand-over on a thread. */
  finalBackup(outcome: LeaveOutcome = "stays"): FinalBackup | null {
    const isDue = outcome === "stays" && needsBackup(this.#stopState, this.#stopContext);
    return isDue ? this.describeFinalBackup() : null;
  }

  /** See `Instance.exitShipper`. An instance that has ended may still have been uploading. */
  exitShipper(log: Logger): ExitShipper | null {
    return this.replaced.aborted ? null : (this.#lastInstance?.exitShipper(log) ?? null);
  }

  /** Null without `restore`. */
  describeFinalBackup(): FinalBackup | null {
    const { cluster, backups, directory, isAlone, options } = this.#config;
    if (backups?.restore !== true) return null;
    const { destination } = backups;
    const series = seriesOf(backups.name ?? cluster.name, isAlone);
    const markers = this.#lastInstance?.finalMarkers ?? uncheckedMarkers;
    const files = { name: cluster.name, root: directory.root, secret: options.secret, hasLock: this.#hasLock };
    const { backupMs = 0, redundantRevision = null } = this.#lastInstance ?? {};
    return { ...files, ...markers, series, destination, time: this.#stopState.plan, backupMs, redundantRevision };
  }

  markReady(atMs: number): void {
    this.#state.readyAtMs = atMs;
    this.#logWaiting(null);
  }

  /** A sibling that stays takes the node over later, but it may yet be asked to stop too. */
  async #leaveUnlessPassedOn(): Promise<void> {
    const { signal } = this.#interruption;
    while (!signal.aborted) {
      const instance = this.#instance;
      if (instance?.isLoaded === true && !(await this.siblings.hasLiveOffer())) {
        instance.startLeaving();
        // A voter that can be spared has left by then, and most programs have called `close()`.
        await sleep(removalMs, signal, { background: true });
        if (instance.role === "voter") await instance.saveInterimBackup(signal);
        return;
      }
      await sleep(retryMs, signal, { background: true });
    }
  }

  /** Waits while this process takes over, so that the node can then hand its vote over. */
  async awaitNode(): Promise<void> {
    this.siblings.withdraw();
    const waitMs = this.deadlines.takeOverMs;
    const deadlineMs = realClock.monotonic() + waitMs;
    while (this.isTakingOver && realClock.monotonic() < deadlineMs) await sleep(retryMs / 10);
    if (!this.isTakingOver) return;
    this.#state.hasGivenUp = true;
    const { directory, backups } = this.#config;
    const risk = `it may stay a member${backups?.restore === true && !this.#isOwner ? ", and save no final backup" : ""}`;
    this.#log.error(`the node in ${directory.root} is not up after ${waitMs / 1_000} s: ${risk}`);
  }

  /**
   * For a main thread that will not return to its event loop: stops the node at once. Returns the paths of the databases
   * that stay open.
   */
  terminateNow(): readonly string[] {
    const openDatabases = this.#instance?.abandon() ?? [];
    if (!this.#hasLock) this.#abandonment.attempt.abort();
    return openDatabases;
  }

  /** Like `terminateNow`, and ends the take-over, so that another thread can `resume`. */
  abandon(): AbandonedStart {
    const openDatabases = this.terminateNow();
    this.#abandonment.node.abort();
    const list = new PeerList(this.#config.peers, this.#knownPeers);
    list.refreshNow();
    const time = this.#stopState.plan;
    return { hasLock: this.#hasLock, openDatabases, addresses: list.addresses, time };
  }

  /** Instead of `run`: finishes an abandoned take-over, and stops. */
  async resume({ hasLock, addresses, time }: AbandonedStart): Promise<Resumed> {
    this.#state.lock = hasLock ? "held" : "foreign";
    this.#stopState.plan = { ...this.#stopState.plan, graceMs: time.graceMs, stopAtMs: time.stopAtMs };
    this.#list = new PeerList(this.#config.peers, addresses);
    this.markReady(this.#config.startedAtMs);
    this.notify({ kind: "closing" });
    await Promise.all([this.run(), this.awaitNode().then(() => this.notify({ kind: "stop" }))]);
    const isHandedOver = this.#lastInstance?.ending.isHandedOver ?? !(this.#isOwner || this.#state.hasGivenUp);
    return { isHandedOver, backup: this.finalOutcome };
  }

  /** Resolves when the effects have ended. */
  async #step(input: StopInput): Promise<void> {
    // A hand-over or a final backup may follow before the next periodic check.
    if (input.kind !== "tick") this.#directoryWatch.isReplaced();
    const [state, context] = [this.#stopState, this.#stopContext];
    const { dueAtMs } = state;
    const effects = stepStop(state, input, context);
    if (input.kind === "tick" || state.dueAtMs !== dueAtMs) this.#tickAfter(state.dueAtMs - context.nowMs);
    await Promise.all(effects.map((effect) => this.#performEffect(effect)));
  }

  #tickAfter(ms: number): void {
    this.#tickTimer?.cancel();
    const tick = (): void => this.notify({ kind: "tick" });
    this.#tickTimer = Number.isFinite(ms) ? realClock.setTimer(Math.round(ms), tick).unref() : null;
  }

  async #performEffect(effect: StopEffect): Promise<void> {
    switch (effect.kind) {
      case "markClosing":
        this.siblings.withdraw();
        return this.#instance?.markClosing();
      case "startLeaving":
        // It waits for the instance, so a restart must not wait for it.
        return void this.#leaveUnlessPassedOn().catch(() => undefined);
      case "checkSiblings":
        return this.notify({ kind: "siblingsChecked", hasLiveOffer: await this.siblings.hasLiveOffer() });
      case "suspend":
        this.#host?.holdFailures(
          new Promise((resolve) => {
            this.#releaseFailures = resolve;
          }),
        );
        return this.#interruption.abort();
      case "releaseFailures":
        return this.#releaseFailures();
      case "stop":
        this.#stop.abort();
        return this.#interruption.abort();
      case "saveBackup":
        return await this.#save();
      case "unlock":
        return await this.#unlock();
      case "restart":
        this.#interruption = new AbortController();
        return;
      case "log":
        return this.#log[effect.level](effect.message);
    }
  }

  async #performTask(task: Exclude<RunnerTask, { kind: "end" }>): Promise<RunnerInput> {
    switch (task.kind) {
      case "tryLock":
        this.#release = await this.#config.directory.tryLock(this.#abandonment.attempt.signal);
        return { kind: "lockTried", hasLock: this.#release !== null };
      case "follow":
        await this.#followOwner();
        break;
      case "prepare":
        return await this.#prepare();
      case "run":
        await this.#runInstance();
        break;
      case "backOff":
        this.#logWaiting(`this process cannot run the instance: ${messageOf(task.cause)}`);
        await this.#unlock();
        break;
      case "idle":
        // An error of the program's `log` must not release the lock.
        await this.#step({ kind: "idle" }).catch(() => undefined);
        await sleep(retryMs, this.#stop.signal, { background: isTestRunner() });
        break;
      case "pause":
        await sleep(retryMs, this.#interruption.signal, { background: isTestRunner() });
        return { kind: "round" };
    }
    return { kind: "done" };
  }

  async #end(savesBackup: boolean): Promise<void> {
    this.#tickTimer?.cancel();
    const saved = savesBackup ? this.#step({ kind: "idle" }) : Promise.resolve();
    const release = async (): Promise<void> => {
      this.#ended.abort();
      // The last change file may be the only copy of its writes.
      if (this.finalOutcome === "failed") await this.#lastInstance?.awaitUploads();
      this.#lastInstance?.endShipping();
      await this.#unlock();
    };
    await withCleanup(saved, release).finally(() => this.#directoryWatch.close());
  }

  /** A lock that the main thread has abandoned stays until the process ends. */
  async #unlock(): Promise<void> {
    const release = this.#release;
    if (release === null) return;
    this.#release = null;
    this.#state.lock = "released";
    await release();
  }

  async #save(): Promise<void> {
    const final = this.describeFinalBackup();
    let outcome: FinalOutcome = "failed";
    try {
      outcome = final === null ? "none" : await saveFinalBackup(final, this.#log);
    } finally {
      this.notify({ kind: "backupEnded", outcome });
    }
  }

  async #followOwner(): Promise<void> {
    const { directory, cluster } = this.#config;
    if (this.#isReady && this.#nodeObstacle === null) this.siblings.offer();
    this.#owner = (await directory.readOwner()) ?? this.#owner;
    const owner = this.#owner;
    if (this.#isReady) return;
    if (owner === null || !(await isReady(owner, await directory.readClusterId()))) {
      this.#logWaiting(`another process runs the instance in ${directory.root}, and is not ready`);
      return;
    }
    const { name, expect } = cluster;
    if (owner.name !== name || owner.expect !== expect) {
      throw new StartError(
        `another process uses ${directory.root} for "${owner.name}" with expect ${owner.expect}, not for "${name}" with expect ${expect}`,
      );
    }
    this.#log.info(`another process runs the instance in ${directory.root}: this one is a client`);
    if (this.#nodeObstacle === null) this.siblings.offer();
    this.#ready.resolve(owner);
  }

  async #prepare(): Promise<RunnerInput> {
    const { peers, cluster, given, isAlone, environment, directory } = this.#config;
    const isPrivate = environment.isPrivate === true;
    // Beside the lock, the file of a killed node would have commands send the token to its former port.
    if (isPrivate) removeLocalEndpoint(directory.root);
    const alone = isAlone ? await chooseAloneAddresses(given, await directory.readOwner()) : null;
    const source = alone === null ? peers : ({ kind: "list", addresses: [alone.advertiseHttp] } as const);
    const list = new PeerList(source, this.#knownPeers);
    this.#list = list;
    const addresses = alone ?? (await this.#awaitAddresses(list));
    if (addresses === null) return { kind: "done" };
    requireSecured(this.#config.options, [addresses.http, addresses.raft]);
    this.#directoryWatch.requireSame();
    const stored = await directory.readRecord();
    const record = stored ?? emptyRecord(cluster.name, randomBytes(16).toString("hex"));
    if (stored === null) await directory.writeRecord(record);
    // Peers and clients may call this instance by any listed name.
    const names = peers.kind === "dns" ? [peers.host] : list.addresses.filter((address) => /^[^[]*[a-z]/.test(address));
    const allowedHosts = [...this.#config.options.allowedHosts, ...names];
    const own = {
      data: directory.root,
      id: record.id,
      allowedHosts,
      ...(isPrivate && { tokens: "required" as const }),
    };
    const options = { ...this.#config.options, ...addresses, ...own };
    const credentials = await NodeCredentials.read(options, { admitsAnyNode: true });
    const advertised = { httpAddr: addresses.advertiseHttp, raftAddr: addresses.advertiseRaft };
    this.#prepared = { cluster: { ...cluster, ...advertised }, options, record, list, credentials };
    return { kind: "prepared" };
  }

  async #runInstance(): Promise<void> {
    const { given, isAlone, backups, environment, directory, startedAtMs } = this.#config;
    const prepared = this.#prepared;
    assert(prepared !== null, "an instance is prepared before it runs");
    this.#lastInstance?.endShipping();
    const instance = new Instance({
      ...prepared,
      environment: { ...environment, abandoned: this.#abandonment.node.signal },
      directory,
      directoryWatch: this.#directoryWatch,
      siblings: this.siblings,
      isAlone: isAlone === true,
      isHttpGiven: given.http !== undefined,
      backups,
      nodeObstacle: this.#nodeObstacle,
      startedAtMs,
      readyAtMs: this.#state.readyAtMs,
      onReady: this.#ready.resolve,
      deadlines: () => this.deadlines,
      isSuspended: () => isSuspended(this.#stopState),
    });
    this.#lastInstance = instance;
    if (this.#stopState.mode !== "staying") instance.markClosing();
    try {
      await instance.run(this.#interruption.signal);
    } finally {
      prepared.credentials.close();
    }
  }

  /** Null if the process stops first. */
  async #awaitAddresses(list: PeerList): Promise<InstanceAddresses | null> {
    const { signal } = this.#interruption;
    const { directory, given, options } = this.#config;
    const owner = await directory.readOwner();
    const request = {
      given,
      previous: owner?.httpAddr,
      previousPeers: owner?.listed,
      mayListenOutside: mayListenOutside(options),
      isTakeOver: this.#isReady,
      wait: new AddressWait(),
      signal,
    };
    while (!signal.aborted) {
      await sleep(10 * retryMs, signal, { until: list.refresh() });
      list.requireWellFormed();
      const isFixed = list.state.source === "fixed";
      const chosen = await chooseAddresses({ ...request, peers: list.addresses, isFixed });
      if (!("waitsFor" in chosen)) return signal.aborted ? null : chosen;
      this.#logWaiting(listFailureOf(list.state) ?? chosen.waitsFor);
      await sleep(retryMs, signal, { background: isTestRunner() });
    }
    return null;
  }

  #logWaiting(text: string | null): void {
    if (isLineDue(this.#waitLog, text, realClock.monotonic()))
      this.#log[this.#isReady ? "warn" : "info"](`waiting: ${text}`);
  }
}

/** Why this process cannot run a node; null if it can. It can still be a client of five voters. */
function obstacleToNode(): StartError | null {
  try {
    requireSyncAllowed();
    loadLevel();
    return null;
  } catch (cause) {
    if (cause instanceof StartError) return cause;
    throw cause;
  }
}
