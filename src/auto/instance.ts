/**
 * @module
 * The I/O around `stepLoop`: performs its effects, and gives it their results and the time. The HTTP port belongs to the
 * node while it runs, and to the status server otherwise.
 */

import { randomBytes } from "node:crypto";
import type { RecoveryOrder } from "../actors/runtime/context.ts";
import { realClock } from "../base/async/clock.ts";
import { sleep } from "../base/async/timer.ts";
import { assert } from "../base/errors/assert.ts";
import { type StartError } from "../base/errors/balsa-error.ts";
import { type Logger, loggerOf } from "../base/logger.ts";
import { LocalAccess, newLocalToken } from "../cluster/host/local-access.ts";
import { type NodeCredentials } from "../cluster/host/node-credentials.ts";
import { isTestRunner } from "../cluster/host/process.ts";
import { etcdListenOf, localUrl } from "../cluster/options/addresses.ts";
import { type NodeOptions } from "../cluster/options/options.ts";
import type { RunningNode } from "../cluster/running-node.ts";
import { type NodeEnvironment } from "../cluster/start-node-in.ts";
import { type DirectoryWatch, missingDirectoryError } from "../storage/directory/directory-watch.ts";
import { removeDurably } from "../storage/disk/files.ts";
import { clusterVersionMax } from "../storage/format/cluster-version.ts";
import { Backups, requireNoRestore } from "./backups/backups.ts";
import { redundantRevisionOf } from "./backups/changes/outage.ts";
import { type CheckedBackups } from "./backups/check-options.ts";
import { type InterimBackup, saveBeforePassingOn, saveInterimBackup } from "./backups/interim-backup.ts";
import type { FinalMarkers } from "./backups/starting.ts";
import { type BackupsInput, initialBackups, type StoreEffect } from "./backups/state.ts";
import type { LocalNode } from "./client.ts";
import { seriesOf } from "./decide/backup-name.ts";
import type { DepartingNode } from "./decide/departure.ts";
import { type InstanceOptions, type InstanceRecord } from "./decide/types.ts";
import { type InstanceDirectory, type Owner } from "./directory.ts";
import { type PeerList } from "./discovery.ts";
import type { Deadlines } from "./hand-over/deadlines.ts";
import type { Ending } from "./hand-over/ending.ts";
import type { ExitShipper } from "./hand-over/exit-shipping.ts";
import { leave, pollOthers } from "./hand-over/leave.ts";
import { toPortable } from "./hand-over/portable.ts";
import { type ExitPlan } from "./hand-over/run-hand-over.ts";
import { type Siblings } from "./hand-over/siblings.ts";
import { withKeepAlive } from "./hand-over/with-keep-alive.ts";
import { awaitsSnapshot, findNode, HostedNode, type NodeHost, readNodeProgress, taskFailureOf } from "./hosted-node.ts";
import { listReadMs } from "./loop/act.ts";
import { finalMarkers } from "./loop/backups.ts";
import { mayVote, slowestBackupMs } from "./loop/closing.ts";
import type { Announcement, FinishedTask, LoopEffect, LoopInput, LoopTask } from "./loop/effects.ts";
import { stepExit } from "./loop/exiting.ts";
import { type LeaveOutcome } from "./loop/leaving.ts";
import { observationPauseMsOf } from "./loop/resting.ts";
import { type LoopContext, type LoopState, newLoop } from "./loop/state.ts";
import { stepLoop } from "./loop/step.ts";
import {
  currentPolls,
  departingAtExit,
  endingOf,
  isStarting,
  knownMembers,
  ownProcess,
  peerAddresses,
  reportOf,
} from "./loop/views.ts";
import { readLogEnd } from "./offline/thread.ts";
import { OtherFamily } from "./other-family.ts";
import { Polls } from "./polls.ts";
import { convertDirectory, resumeConversion } from "./recovery.ts";
import { StatusServer } from "./status-server.ts";

export interface InstanceConfig {
  readonly cluster: InstanceOptions;
  /** With all addresses. Each node replaces the id with its own. */
  readonly options: NodeOptions;
  readonly environment: NodeEnvironment;
  readonly directory: InstanceDirectory;
  /** Once it finds another directory at the path, the runner ends the instance, and no further task starts. */
  readonly directoryWatch: DirectoryWatch;
  /** The record that is on disk. */
  readonly record: InstanceRecord;
  readonly list: PeerList;
  readonly credentials: NodeCredentials;
  readonly siblings: Siblings;
  /** Whether nothing names peers. */
  readonly isAlone: boolean;
  /** Whether the program has set `http`. */
  readonly isHttpGiven: boolean;
  readonly backups: CheckedBackups | undefined;
  /** Why this process cannot run a node; null if it can. */
  readonly nodeObstacle: StartError | null;
  /** When `auto` was called and when it resolved, by the wall clock. A process that takes over has resolved before. */
  readonly startedAtMs: number;
  readonly readyAtMs: number | null;
  /** How long each step of a stop may take, if it starts now. */
  readonly deadlines: () => Deadlines;
  /** Whether the instance ends because the kill is near. It then does not try to leave. */
  readonly isSuspended: () => boolean;
  /** Called once, when `auto` may resolve. */
  readonly onReady: (owner: Owner) => void;
}

export class Instance {
  readonly #config: InstanceConfig;
  readonly #log: Logger;
  readonly #state: LoopState;
  readonly #polls: Polls;
  readonly #origin: string;
  readonly #server: StatusServer;
  readonly #otherFamily: OtherFamily;
  readonly #nodeHost: NodeHost;
  /** Cancels the start of a node. */
  readonly #stop = new AbortController();
  readonly #backups: Backups | null;
  #hosted: HostedNode | null = null;
  #interimBackupMs = 0;
  #wake: () => void = () => undefined;

  constructor(config: InstanceConfig) {
    const { options, credentials, environment } = config;
    // One token for all nodes and the status server, so that it outlasts a recovery.
    const local = new LocalAccess(environment.localToken ?? newLocalToken(), config.directoryWatch);
    this.#config = config;
    this.#log = loggerOf(config.options.log);
    this.#polls = new Polls(credentials, () => this.#step({ kind: "pollChanged" }), [], this.#pollToken);
    this.#backups = this.#newBackups();
    this.#state = loopOf(config, this.#polls, this.#backups);
    this.#origin = new URL(this.#polls.urlOf(config.cluster.httpAddr)).origin;
    const onRequest = (order: RecoveryOrder): void => this.#step({ kind: "recoveryRequested", order });
    const report = (): ReturnType<typeof reportOf> => reportOf(this.#state, this.#context());
    const privateDirectory = environment.isPrivate === true ? config.directory.root : undefined;
    this.#server = new StatusServer(options, credentials, report, { local, onRequest, privateDirectory });
    this.#otherFamily = new OtherFamily({ http: options.http, isGiven: config.isHttpGiven, warn: this.#log.warn });
    this.#nodeHost = {
      environment: { ...environment, localToken: local.token },
      options,
      standbysMax: config.cluster.standbys,
      successorWaitMs: () => config.deadlines().leave.extendedMsMax,
      urlOf: (address) => this.#polls.urlOf(address),
      peerUrls: () => this.#urlsOf(peerAddresses(this.#state)),
      pauseMs: () => observationPauseMsOf(this.#state, realClock.monotonic()),
      step: (input) => this.#step(input),
    };
  }

  get role(): "voter" | "client" {
    return this.#state.node?.observation.state === "voter" ? "voter" : "client";
  }

  /** Whether a node from the directory is yet to run. Until it does, nothing can hand its vote over. */
  get isStarting(): boolean {
    return isStarting(this.#state);
  }

  /** Whether it has looked for a node in the directory. */
  get isLoaded(): boolean {
    return this.#state.phase !== "loading";
  }

  /** Whether the directory may hold a voter, even one that does not run. */
  get mayVote(): boolean {
    return mayVote(this.#state);
  }

  /**
   * How long the slowest of its recent backups took; 0 if it has saved none. The recent backups are its last three
   * periodic backups, and the extra backup after the signal.
   */
  get backupMs(): number {
    return slowestBackupMs(this.#state, this.#interimBackupMs);
  }

  /** The URLs at which nodes of this cluster were last seen, this instance's own first. */
  get endpoints(): readonly string[] {
    return this.#urlsOf(knownMembers(this.#state));
  }

  /** The node that the client should call: this instance's own, while it has a leader and has caught up. */
  get localNode(): LocalNode | undefined {
    const { running = null, observation } = this.#node ?? {};
    if (running === null || observation?.isCaughtUp !== true || !observation.hasLeader) return undefined;
    return { origin: this.#origin, port: running.messagePort };
  }

  /**
   * Runs until `signal` aborts, then leaves the cluster. Rejects after a failure before the instance is ready. Later
   * failures are logged, and the instance tries again.
   */
  async run(signal: AbortSignal): Promise<LeaveOutcome> {
    const state = this.#state;
    const stop = (): void => {
      this.#step({ kind: "stop" });
      this.#stop.abort(signal.reason);
    };
    this.#config.credentials.watch(() => this.#server.reloadCredentials());
    signal.addEventListener("abort", stop);
    try {
      if (signal.aborted) stop();
      while (state.phase !== "ended") await this.#tick();
      assert(state.result !== null, "an instance ends with a result");
      if ("error" in state.result) throw state.result.error;
      return state.result.outcome;
    } finally {
      signal.removeEventListener("abort", stop);
      this.#backups?.stop();
      this.#polls.close();
      await this.#server.close();
      await this.#node?.stop(this.#config.deadlines().requestsMs);
    }
  }

  /** From now on the instance takes no slot, and its peers do not count on it. */
  markClosing(): void {
    this.#step({ kind: "markClosing" });
  }

  /** While this is true, closing voters keep the quorum for the jobs of this process. */
  markDraining(isDraining: boolean): void {
    this.#step({ kind: "markDraining", isDraining });
  }

  /** Has the leader remove the node as soon as it can. The instance then goes on as a client. */
  startLeaving(): void {
    this.#step({ kind: "startLeaving" });
  }

  /** What a thread needs to hand over while the process exits; null if there is nothing to hand over. */
  exitPlan(): ExitPlan | null {
    const { list, credentials, options, environment, directory } = this.#config;
    list.refreshNow();
    if (this.#state.process.isDraining === true) this.markDraining(false);
    this.markClosing();
    const departing = departingAtExit(this.#state, this.#context());
    const contact = this.#node?.running?.contact;
    if (departing === null || contact === undefined) return null;
    const interim = this.#interimBackup();
    return {
      departing,
      limits: this.#config.deadlines().leave,
      interim: interim && toPortable(interim),
      contact,
      polls: currentPolls(this.#state),
      pollToken: this.#pollToken,
      own: ownProcess(this.#state),
      dns: list.dnsSource,
      tls: { http: credentials.of("http"), peer: credentials.of("peer") },
      nodeToken: options.nodeToken,
      nodeTokenFile: environment.nodeTokenFile,
      root: directory.root,
    };
  }

  /** What shipping needs while the process exits; null if no thread can reach the destination. `log` must not throw. */
  exitShipper(log: Logger): ExitShipper | null {
    const [backups, plan] = [this.#backups, this.#config.backups];
    const target = backups && plan && toPortable({ ...plan, series: backups.config.series });
    if (!backups || !target) return null;
    const step = (input: BackupsInput): StoreEffect[] =>
      stepExit(this.#state, input, this.#context()).flatMap((effect) => {
        if (effect.kind === "log") log[effect.level](effect.message);
        else if (effect.kind === "showSaved") backups.perform(effect);
        else return [effect];
        return [];
      });
    // The changes of a node that runs are read again.
    const unsent = this.#node?.isRunning === true ? null : backups.unsent;
    return { target, node: this.#shippingNode, unsent, step };
  }

  /** The last change file's upload outlasts `run`, so that the final backup does not wait for it. This ends it. */
  endShipping(): void {
    this.#backups?.end();
  }

  /** See `Uploads.awaitAll`. */
  async awaitUploads(): Promise<void> {
    await this.#backups?.awaitUploads();
  }

  /** See `redundantRevisionOf`. */
  get redundantRevision(): number | null {
    return this.#state.backups && redundantRevisionOf(this.#state.backups);
  }

  /** See `RunningNode.prepareExit`. */
  prepareExit(): () => boolean {
    return this.#node?.running?.prepareExit() ?? (() => true);
  }

  /** While the process exits: frees the ports at once. Returns the paths of the databases that stay open. */
  abandon(): readonly string[] {
    void this.#server.close();
    return this.#node?.terminateNow() ?? [];
  }

  /** What the loop knows about whether a final backup is due. */
  get ending(): Pick<Ending, "isHandedOver" | "isCopy"> {
    return endingOf(this.#state);
  }

  get finalMarkers(): FinalMarkers {
    return finalMarkers(this.#state);
  }

  /** Does nothing without `restore`. */
  async saveInterimBackup(signal: AbortSignal): Promise<void> {
    const interim = this.#interimBackup();
    if (interim !== null)
      this.#interimBackupMs = (await saveInterimBackup(interim, signal, this.#log)) ?? this.#interimBackupMs;
  }

  /** Reads the list once more. A function of the program cannot be awaited while the process exits. */
  async refreshList(): Promise<void> {
    await sleep(listReadMs, undefined, { until: this.#config.list.refresh() });
  }

  /** A private instance polls only itself. */
  get #pollToken(): string | undefined {
    const { isPrivate, localToken } = this.#config.environment;
    return isPrivate === true ? localToken : undefined;
  }

  /** The I/O of the loop's current node. */
  get #node(): HostedNode | null {
    const { node } = this.#state;
    if (node !== this.#hosted?.state) this.#hosted = node === null ? null : new HostedNode(this.#nodeHost, node);
    return this.#hosted;
  }

  /** Shipping continues while the node stops for good. */
  get #shippingNode(): RunningNode | null {
    const node = this.#node;
    return node?.running ?? (this.#state.phase === "stopping" ? (node?.stopping ?? null) : null);
  }

  #newBackups(): Backups | null {
    const { cluster, isAlone, backups, directory, options } = this.#config;
    if (backups === undefined) return null;
    return new Backups({
      name: backups.name ?? cluster.name,
      isAlone,
      plan: backups,
      secret: options.secret,
      directory,
      directoryWatch: this.#config.directoryWatch,
      node: () => this.#node?.running ?? null,
      shippingNode: () => this.#shippingNode,
      log: this.#log,
      step: (input) => this.#step({ kind: "backups", input }),
    });
  }

  #context(): LoopContext {
    const counters = this.#shippingNode?.counters;
    return {
      nowMs: realClock.monotonic(),
      wallMs: Date.now(),
      unusedId: randomBytes(16).toString("hex"),
      progress: counters ? readNodeProgress(counters) : null,
      awaitsSnapshot: counters !== undefined && awaitsSnapshot(counters),
    };
  }

  /** Resolves when the next tick is due. */
  async #tick(): Promise<void> {
    const state = this.#state;
    try {
      this.#step({ kind: "tick" });
    } catch (cause) {
      this.#step({ kind: "failed", failure: taskFailureOf(cause) });
    }
    const pauseMs = state.dueAtMs - realClock.monotonic();
    if (pauseMs <= 0 || state.phase === "ended") return;
    const woken = new Promise<void>((resolve) => {
      this.#wake = resolve;
    });
    await sleep(pauseMs, undefined, { background: isTestRunner() || state.task !== null, until: woken });
  }

  #step(input: LoopInput): void {
    // A failure may come from another directory's files. The runner then ends the instance, before a retry is logged.
    if (input.kind === "nodeStopped" || input.kind === "failed") this.#config.directoryWatch.isReplaced();
    const context = this.#context();
    for (const effect of stepLoop(this.#state, input, context)) this.#perform(effect);
    if (this.#state.dueAtMs <= context.nowMs) this.#wake();
  }

  #perform(effect: LoopEffect): void {
    const { list, siblings, onReady } = this.#config;
    switch (effect.kind) {
      case "task":
        return void this.#run(effect.task)
          .then((task) => this.#step({ kind: "finished", task }))
          .catch((cause: unknown) => this.#step({ kind: "failed", failure: taskFailureOf(cause) }));
      case "log":
        return this.#log[effect.level](effect.message);
      case "readList":
        return void list.refresh().then(() => this.#step({ kind: "listRead" }));
      case "poll":
        this.#coverList();
        return this.#polls.request(effect.addresses, effect.isQuiet);
      case "observe":
        return this.#node?.endPause();
      case "publish": {
        const report = { ...effect.report, extraIps: this.#otherFamily.ips };
        return effect.isUrgent ? this.#node?.publishNow(report) : this.#node?.publish(report);
      }
      case "startLeaving":
        return this.#node?.running?.managed?.startLeaving();
      case "confirmTakeOver":
        return siblings.confirmTakeOver();
      case "backups":
        return this.#backups?.perform(effect.effect);
      case "stopBackups":
        return this.#backups?.stop();
      case "ready":
        return onReady(this.#ownerOf(effect.announcement));
    }
  }

  /** Listens at this instance's entries of the other IP family. A node gets them with the next report. */
  #coverList(): void {
    this.#otherFamily.update(this.#config.list.addresses);
    this.#server.listenAlsoAt(this.#otherFamily.ips);
  }

  async #run(task: LoopTask): Promise<FinishedTask> {
    const { directory, directoryWatch, options } = this.#config;
    directoryWatch.requireSame();
    const createsDirectory = task.kind === "startNode" || task.kind === "prepareFounding";
    if (createsDirectory && directoryWatch.isMissing) throw missingDirectoryError(directory.root);
    const node = this.#node;
    switch (task.kind) {
      case "loadNode":
        return { ...task, ids: await findNode(directory, this.#state.record, options) };
      case "prepareFounding":
        if (this.#backups === null) requireNoRestore(task.founding);
        return { ...task, isRestored: (await this.#backups?.prepare(task.founding, task.identity.nodeId)) === true };
      case "retireNode":
        return { ...task, path: await directory.retireNode(task.fate === "replaced" ? "replaced" : "dropped") };
      case "readLogEnd":
        return { ...task, position: await readLogEnd(directory.root) };
      case "replaceCluster": {
        const later = task.backup === null ? undefined : this.#backups?.downloaded(task.backup);
        const conversion = { later, automatic: task.automatic };
        return {
          ...task,
          rejection: await convertDirectory(directory.root, task.isRetry, conversion, directoryWatch.replaced),
        };
      }
      case "leave":
        return { ...task, outcome: await withKeepAlive(this.#interimBackup(), () => this.#leave(task.departing)) };
      case "resumeRecovery":
        await resumeConversion(directory.root, this.#log, directoryWatch.replaced);
        break;
      case "writeRecord":
        await directory.writeRecord(task.record);
        break;
      case "openServer":
        await this.#server.open();
        this.#coverList();
        break;
      case "publishServer":
        await this.#server.publishIn(directory.root);
        break;
      case "closeServer":
        await this.#server.close();
        break;
      case "startNode":
        await node?.start(this.#stop.signal);
        if (this.#config.backups?.continuous) node?.running?.counters.set("backupContinuous", 1);
        break;
      case "stopNode":
        await node?.stop(this.#config.deadlines().requestsMs, () => this.#onDrained());
        break;
      case "removeFiles":
        await removeDurably(task.path);
        break;
      case "announce":
        if (task.removesRetired) await directory.removeRetiredNodes();
        await directory.writeOwner(this.#ownerOf(task.announcement));
        break;
      case "startBackups":
        await this.#backups?.start();
        break;
    }
    return task;
  }

  async #onDrained(): Promise<void> {
    this.#step({ kind: "backups", input: { kind: "drained" } });
    await this.#backups?.awaitReads();
  }

  async #leave(departing: DepartingNode): Promise<LeaveOutcome> {
    const { list, siblings, isSuspended } = this.#config;
    if (isSuspended()) return "stays";
    const node = this.#node;
    assert(node !== null, "only a node leaves");
    const interim = this.#interimBackup();
    return await leave(departing, {
      node,
      siblings,
      limits: this.#config.deadlines().leave,
      saveBackup: (signal) => this.saveInterimBackup(signal),
      saveBeforePassingOn: interim === null ? undefined : (msMax) => saveBeforePassingOn(interim, msMax, this.#log),
      poll: () => pollOthers(list, this.#polls, ownProcess(this.#state)),
      log: this.#log,
    });
  }

  #interimBackup(): InterimBackup | null {
    const { cluster, backups, directory, options, credentials } = this.#config;
    const localToken = this.#node?.running?.contact?.localToken;
    if (backups?.restore !== true || localToken === undefined) return null;
    const { destination, tokens } = backups;
    const url = localUrl(options.http, credentials.of("http").mode);
    const series = seriesOf(backups.name ?? cluster.name, this.#config.isAlone);
    return { series, root: directory.root, destination, tokens, url, localToken };
  }

  #ownerOf({ id, members, listed, isLone }: Announcement): Owner {
    const { cluster, options, credentials } = this.#config;
    const { name, expect, httpAddr, raftAddr } = cluster;
    const url = localUrl(options.http, credentials.of("http").mode);
    const isPrivate = this.#config.environment.isPrivate === true;
    return { name, expect, id, url, httpAddr, raftAddr, endpoints: this.#urlsOf(members), listed, isLone, isPrivate };
  }

  #urlsOf(addresses: readonly string[]): readonly string[] {
    return addresses.map((address) => this.#polls.urlOf(address));
  }
}

function loopOf(instance: InstanceConfig, polls: Polls, backups: Backups | null): LoopState {
  const { cluster, options, directory, record, list, nodeObstacle, startedAtMs, readyAtMs } = instance;
  const config = {
    cluster,
    tickMs: options.tickMs,
    electionTimeoutMs: options.tickMs * options.electionTimeoutTicks,
    root: directory.root,
    hasEtcdPort: etcdListenOf(options) !== undefined,
    nodeObstacle,
    isTakeOver: readyAtMs !== null,
  };
  const processId = randomBytes(16).toString("hex");
  const mode = nodeObstacle === null ? "staying" : "clientOnly";
  const process = { processId, mode, startedAtMs, readyAtMs, clusterVersionMax } as const;
  const start = { config, list: list.state, polls: polls.book, record, process };
  return newLoop({ ...start, backups: backups && initialBackups(backups.config) }, realClock.monotonic());
}
