/**
 * @module
 * Performs the effects of `stepLoop` for a simulated process, from its call of `auto` until the process has ended.
 */

import { redundantRevisionOf } from "../../../../src/auto/backups/changes/outage.ts";
import { type BackupsInput, initialBackups } from "../../../../src/auto/backups/state.ts";
import type { DepartingNode } from "../../../../src/auto/decide/departure.ts";
import { emptyRecord, type InstanceStatus } from "../../../../src/auto/decide/types.ts";
import { restoredLine } from "../../../../src/auto/founding-line.ts";
import type { FinalOutcome } from "../../../../src/auto/hand-over/ending.ts";
import { isSuspended, needsBackup } from "../../../../src/auto/hand-over/stop.ts";
import { finalMarkers } from "../../../../src/auto/loop/backups.ts";
import { mayVote, slowestBackupMs } from "../../../../src/auto/loop/closing.ts";
import type { FinishedTask, LoopEffect, LoopInput, LoopTask } from "../../../../src/auto/loop/effects.ts";
import { stepExit } from "../../../../src/auto/loop/exiting.ts";
import { type LeaveOutcome, type LogEffect, removalMs } from "../../../../src/auto/loop/leaving.ts";
import { newList } from "../../../../src/auto/loop/list.ts";
import { newPollBook } from "../../../../src/auto/loop/poll-book.ts";
import { observationPauseMsOf } from "../../../../src/auto/loop/resting.ts";
import { type LoopContext, type LoopState, newLoop } from "../../../../src/auto/loop/state.ts";
import { stepLoop } from "../../../../src/auto/loop/step.ts";
import {
  currentPolls,
  departingAtExit,
  endingOf,
  isStarting,
  ownProcess,
  peerAddresses,
  type Report,
  reportOf,
} from "../../../../src/auto/loop/views.ts";
import { newMember } from "../../../../src/cluster/join/member-step.ts";
import type { Observation } from "../../../../src/cluster/join/observation.ts";
import { clusterVersionMax } from "../../../../src/storage/format/cluster-version.ts";
import { SimBackups } from "./backups.ts";
import type { Core } from "./cores.ts";
import { type HandOver, handOver } from "./hand-over.ts";
import { SimMember } from "./member.ts";
import { type Caller, Network } from "./network.ts";
import { convert, createEmpty, createRestored, noteFounding } from "./node-files.ts";
import { SimRunner } from "./runner.ts";
import type { Sender } from "./store.ts";
import { type Disk, epochMs, pause, randomId, readList, tickMs, type Work, type World } from "./world.ts";

export interface HostSetup extends Caller {
  readonly address: string;
  readonly disk: Disk;
}

/** How long ingress waits for an open request, unless the stop limits that. */
export const openRequestMs = 3_000;

/** A failure of simulated I/O. */
class TaskError extends Error {}

export class Host {
  /** A restart after a suspension replaces it. */
  state: LoopState;
  readonly runner: SimRunner;
  readonly address: string;
  readonly secret: number;
  /** The last line that says what it waits for. */
  lastWait = "";
  /** When it last began to close or to exit. */
  closeAtMs: number = Infinity;
  /** Also if it has passed its node on to a sibling. */
  hasLeft = false;
  /** `idle`: no loop runs. `exiting`: the main thread is blocked, and others hand over and save. */
  phase: "running" | "idle" | "exiting" | "ended" = "running";
  readonly #world: World;
  readonly #disk: Disk;
  readonly #setup: HostSetup;
  #backups: SimBackups | null = null;
  #interimMs = 0;
  #untilClose: Sender;
  #blockedUntilMs = 0;
  /** The inputs that wait for the blocked event loop. */
  readonly #queued: LoopInput[] = [];
  #seenRejections = 0;
  #network: Network;
  /** Null unless the node runs. */
  #member: SimMember | null = null;
  /** The loop's task, or the hand-over during an exit. */
  #work: Work<void> | null = null;
  #isServerOpen = false;
  #report: { readonly value: Report; readonly text: string } | null = null;
  /** Whether the status server has to ask the loop for a report. */
  #isReportStale = true;
  #observeAtMs = 0;
  #isWoken = false;
  /** The inputs that have arrived during a pause; null unless the process is paused. */
  #deferred: LoopInput[] | null = null;

  constructor(world: World, setup: HostSetup) {
    this.#world = world;
    this.#disk = setup.disk;
    this.#setup = setup;
    this.#untilClose = { fleet: world, isAborted: false };
    this.address = setup.address;
    this.secret = setup.secret;
    this.#network = this.#newNetwork();
    this.state = this.#newLoop(null);
    this.runner = this.#newRunner();
    const start = this.runner.untilRun();
    if (start.next().done !== true) this.#becomeIdle(start);
  }

  #newNetwork(): Network {
    const world = this.#world;
    const list = newList(world.plan.hasFixedList ? "fixed" : "dns", readList(world, this.#setup.dnsPhase), world.nowMs);
    const network = new Network(world, this.#setup, list, newPollBook());
    network.readList();
    return network;
  }

  #newRunner(): SimRunner {
    const world = this.#world;
    const graceMs = world.backups?.plan.hasGrace ? world.plan.graceMs : undefined;
    const plan = { graceMs, stopAtMs: null, restore: world.backups !== null };
    return new SimRunner(world, this.#disk.shared, plan, {
      context: () => ({
        ...endingOf(this.state),
        nowMs: world.nowMs,
        wallMs: this.#wallMs,
        mayVote: mayVote(this.state),
        backupMs: slowestBackupMs(this.state, this.#interimMs),
      }),
      isStarting: () => isStarting(this.state),
      isOwnerReady: () => world.instances.get(this.address)?.isReady === true,
      markClosing: () => {
        if (this.phase === "running") this.step({ kind: "markClosing" }, "no id is needed");
      },
      startLeaving: () => this.runner.spawn(this.#startLeaving(this.#untilClose)),
      endLoop: () => {
        this.#untilClose.isAborted = true;
        if (this.phase === "running") this.step({ kind: "stop" });
      },
      restart: () => {
        this.#untilClose = { fleet: world, isAborted: false };
      },
      saveFinal: () => this.#saveFinal(),
      log: (line) => this.#log(line),
    });
  }

  #newLoop(readyAtMs: number | null): LoopState {
    const world = this.#world;
    const { address, disk } = this.#setup;
    const { nowMs, random, plan, isDeploying } = world;
    const { list } = this.#network;
    this.#backups?.endShipping();
    this.#backups =
      world.backups && new SimBackups(world, world.backups, this.#setup, (input) => this.#stepBackups(input));
    const { expect, standbys } = plan;
    const found = plan.found || !isDeploying;
    const cluster = { name: "app", expect, dropAfterMs: 30_000, found, standbys };
    const config = {
      cluster: { ...cluster, httpAddr: address, raftAddr: `${address}0` },
      tickMs,
      electionTimeoutMs: 10 * tickMs,
      root: "/data",
      hasEtcdPort: false,
      nodeObstacle: null,
      isTakeOver: readyAtMs !== null,
    };
    const record = disk.record ?? emptyRecord("app", randomId(random));
    disk.record = record;
    const processId = randomId(random);
    const process = {
      processId,
      mode: "staying",
      startedAtMs: this.#wallMs,
      readyAtMs,
      clusterVersionMax,
    } as const;
    const backups = this.#backups && initialBackups(this.#backups.config);
    return newLoop({ config, list, polls: this.#network.book, backups, record, process }, nowMs);
  }

  get core(): Core | null {
    return this.#member?.core ?? null;
  }

  /** Null while its port is closed. The object changes only if its contents do. */
  get shown(): InstanceStatus | null {
    return this.#served?.status ?? null;
  }

  /** Whether `/readyz` is 200. */
  get isReady(): boolean {
    return this.#served?.waitsFor === null && (this.#member?.isReady ?? true);
  }

  get isPaused(): boolean {
    return this.#deferred !== null;
  }

  get isBlocked(): boolean {
    return this.#world.nowMs < this.#blockedUntilMs;
  }

  get canShip(): boolean {
    return (this.phase === "running" || this.phase === "exiting") && !this.isPaused && !this.isBlocked;
  }

  get unretried(): ReadonlySet<string> | null {
    return this.#backups?.unretried ?? null;
  }

  /** A synchronous call of the app. The node's threads continue. */
  block(ms: number): void {
    this.#world.log(`${this.address} blocks its event loop for ${ms} ms`);
    this.#blockedUntilMs = this.#world.nowMs + ms;
  }

  /** Like SIGSTOP. Requests that it has sent to the store continue. */
  pause(): void {
    if (this.isPaused) return;
    this.#world.log(`${this.address} is paused`);
    this.#deferred = [];
    if (this.core !== null) this.#world.cores.setPaused(this.core, true);
  }

  resume(): void {
    const inputs = this.#deferred;
    if (inputs === null) return;
    this.#world.log(`${this.address} resumes`);
    this.#deferred = null;
    if (this.core !== null) this.#world.cores.setPaused(this.core, false);
    for (const input of inputs) this.step(input);
  }

  tick(): void {
    const { nowMs } = this.#world;
    if (this.phase === "ended" || this.isPaused || this.isBlocked) return;
    for (const input of this.#queued.splice(0)) this.step(input);
    if (this.phase !== "exiting" && nowMs >= this.runner.stop.dueAtMs) this.runner.notify({ kind: "tick" });
    const isChanged = this.#network.receive();
    this.#member?.tick();
    this.runner.advance();
    if (this.phase === "exiting" && this.core !== null) this.#stepBackups({ kind: "tick" });
    if (this.phase !== "running") return void this.#advance();
    if (isChanged) this.step({ kind: "pollChanged" });
    if (this.#member?.hasChanged() === true || this.#isWoken) this.step({ kind: "woken" });
    this.#isWoken = false;
    if (this.#member !== null && nowMs >= this.#observeAtMs) this.#observe(this.#member);
    for (let steps = 0; this.phase === "running" && !this.isPaused; steps++) {
      if (steps > 1_000) throw new Error("the loop never pauses");
      if (this.state.phase === "ended") this.#onLoopEnded();
      else if (this.#advance()) continue;
      else if (nowMs >= this.state.dueAtMs) this.step({ kind: "tick" });
      else return;
    }
  }

  /** A poll that is not quiet has arrived. */
  wake(): void {
    this.#isWoken = this.#member !== null;
  }

  /** Without `unusedId`, it draws one, which changes all later draws of the seed. */
  step(input: LoopInput, unusedId?: string): void {
    if (this.isBlocked) return void this.#queued.push(input);
    const isResult = input.kind === "finished" || input.kind === "backups";
    if (isResult && !this.isPaused && this.#world.pausesBefore?.(this.#disk, input)) this.pause();
    if (this.#deferred !== null) return void this.#deferred.push(input);
    this.#isReportStale = true;
    for (const effect of stepLoop(this.state, input, this.#context(unusedId))) this.#perform(effect);
  }

  /** The reason for which it has last rejected `balsa recover`, once. */
  takeRejection(): string {
    const { count = 0, reason = "" } = this.state.recovery.rejection ?? {};
    const isNew = count > this.#seenRejections;
    this.#seenRejections = count;
    return isNew ? reason : "";
  }

  close(): void {
    this.closeAtMs = this.#world.nowMs;
    this.runner.close();
  }

  exit(): void {
    if (this.phase === "exiting" || this.phase === "ended" || this.runner.resumesAtExit()) return;
    this.closeAtMs = this.#world.nowMs;
    this.#untilClose.isAborted = true;
    this.#queued.length = 0;
    this.runner.notify({ kind: "startPeriod" });
    this.step({ kind: "markClosing" });
    this.#backups?.abort();
    this.#backups?.restartShipping();
    this.phase = "exiting";
    this.#stepBackups({ kind: "blocked" });
    this.#work = this.#exit();
  }

  end(): void {
    this.#stopNode();
    this.#backups?.abort();
    this.runner.siblings.unlock();
    this.phase = "ended";
  }

  #stepBackups(input: BackupsInput): void {
    const unusedId = input.kind === "drained" ? "no id is needed" : undefined;
    if (this.phase !== "exiting") return this.step({ kind: "backups", input }, unusedId);
    for (const effect of stepExit(this.state, input, this.#context("no id is needed")))
      this.#perform(effect.kind === "log" ? effect : { kind: "backups", effect });
  }

  get #wallMs(): number {
    return this.#backups?.wallMs ?? epochMs + this.#world.nowMs;
  }

  get #addresses(): { httpAddr: string; raftAddr: string } {
    const { httpAddr, raftAddr } = this.state.config.cluster;
    return { httpAddr, raftAddr };
  }

  get #files(): Core {
    if (this.#disk.core === null) throw new Error(`${this.address} has no node`);
    return this.#disk.core;
  }

  get #served(): Report | null {
    if (this.isPaused) return null;
    if (this.#member !== null) return this.#report?.value ?? null;
    if (!this.#isServerOpen || this.phase !== "running" || this.isBlocked) return null;
    if (this.#isReportStale) this.#show(reportOf(this.state, this.#context()));
    this.#isReportStale = false;
    return this.#report?.value ?? null;
  }

  #context(unusedId = randomId(this.#world.random)): LoopContext {
    const { nowMs, cores } = this.#world;
    const { core } = this;
    const progress = core && {
      term: core.state.currentTerm,
      appliedIndex: core.disk.appliedIndex,
      revision: cores.revisionOf(core),
      metadataIndex: core.startedAtIndex,
      isLeader: core.state.role === "leader",
      election: core.election,
    };
    return { nowMs, wallMs: this.#wallMs, unusedId, progress };
  }

  /** Returns whether the work has ended. */
  #advance(): boolean {
    const work = this.#work;
    if (work?.next().done !== true) return false;
    if (this.#work === work) this.#work = null;
    return true;
  }

  #perform(effect: LoopEffect): void {
    switch (effect.kind) {
      case "task":
        this.#work = this.#finish(effect.task);
        return;
      case "log":
        return this.#log(effect);
      case "readList":
        this.#network.readList();
        return this.step({ kind: "listRead" });
      case "poll":
        return this.#network.request(effect.addresses, effect.isQuiet);
      case "observe":
        this.#observeAtMs = 0;
        return;
      case "publish":
        this.#show(effect.report as Report);
        return this.core?.step({ kind: "clusterVersionLimit", version: effect.report.clusterVersionLimit });
      case "startLeaving":
        return this.#member?.startLeaving();
      case "backups":
        return this.#backups?.perform(effect.effect);
      case "stopBackups":
        return this.#backups?.stop();
      case "ready":
        this.lastWait = "";
        this.runner.state.readyAtMs ??= this.state.process.readyAtMs;
        return;
      case "confirmTakeOver":
        return this.runner.siblings.confirmTakeOver();
    }
  }

  *#finish(task: LoopTask): Work<void> {
    try {
      this.step({ kind: "finished", task: yield* this.#run(task) });
    } catch (error) {
      if (!(error instanceof TaskError)) throw error;
      this.step({ kind: "failed", failure: { kind: "other", message: error.message, error } });
    }
  }

  *#run(task: LoopTask): Work<FinishedTask> {
    const disk = this.#disk;
    switch (task.kind) {
      case "loadNode":
        return {
          ...task,
          ids: disk.core && {
            nodeId: disk.core.id,
            clusterId: disk.core.clusterId,
            recoveredFrom: disk.core.recoveredFrom,
          },
        };
      case "writeRecord":
        disk.record = task.record;
        return task;
      case "openServer":
      case "closeServer":
        this.#isServerOpen = task.kind === "openServer";
        return task;
      case "prepareFounding":
        return { ...task, isRestored: yield* this.#prepare(task) };
      case "startNode":
        yield* this.#startNode();
        return task;
      case "stopNode":
        if (this.state.isStopRequested && this.#member !== null) yield* this.#drainNode();
        if (this.state.phase === "stopping") this.#stepBackups({ kind: "drained" });
        this.#stopNode();
        this.step({ kind: "nodeStopped", failure: null });
        return task;
      case "retireNode":
        if (task.fate === "replaced") disk.replaced = disk.core;
        disk.core = null;
        return { ...task, path: "/data/retired" };
      case "leave": {
        if (isSuspended(this.runner.stop)) return { ...task, outcome: "stays" };
        const member = this.#member;
        if (member === null) throw new Error("only a running node leaves");
        const observe = (): Observation => this.#observe(member);
        return { ...task, outcome: yield* this.#leave(task.departing, member, observe) };
      }
      case "readLogEnd":
        return { ...task, position: this.#files.storedEnd };
      case "replaceCluster":
        return { ...task, rejection: yield* convert(this.#world, disk, this.#files, this.#addresses, task) };
      case "announce":
      case "publishServer":
      case "removeFiles":
      case "resumeRecovery":
      case "startBackups":
        return task;
    }
  }

  /** Returns whether the node's files were written from a backup. */
  *#prepare({ founding, identity }: Extract<LoopTask, { kind: "prepareFounding" }>): Work<boolean> {
    const restore = founding.lineage?.restore;
    if (restore === undefined || this.#backups === null) return false;
    const backup = restore.backup === null ? null : yield* this.#backups.downloaded(restore.backup);
    if (typeof backup === "string") throw new TaskError(backup);
    noteFounding(this.#world, founding, restore, backup);
    if (backup === null) return false;
    this.#disk.core = createRestored(this.#world, founding, identity, backup);
    this.#log(restoredLine(restore, { keys: backup.writes.size, tokens: 0 }));
    return true;
  }

  *#startNode(): Work<void> {
    const { cores, plan } = this.#world;
    const { node } = this.state;
    for (const untilMs = this.#world.nowMs + plan.nodeStartMs; this.#world.nowMs < untilMs; yield)
      if (this.state.isStopRequested) throw new TaskError("the start was cancelled");
    const begin = node?.creation?.begin;
    if (node?.creation) this.#disk.core = createEmpty(this.#world, node, node.creation);
    const core = this.#files;
    cores.start(core);
    const state = begin?.kind === "join" ? newMember(true, begin.displaces) : newMember(core.hasJoined);
    const peers = (): readonly string[] => peerAddresses(this.state);
    this.#member = new SimMember(this.#world, { core, state, addresses: this.#addresses, peers });
    this.#observeAtMs = 0;
    this.step({ kind: "nodeStarted" });
  }

  #stopNode(): void {
    if (this.#member !== null) this.#world.cores.stop(this.#member.core);
    this.#member = null;
  }

  /** The node still acknowledges writes meanwhile. */
  *#drainNode(): Work<void> {
    const { hasOpenRequest, nodeStopMs } = this.#world.plan;
    const requestsMs = Math.min(hasOpenRequest ? openRequestMs : 0, this.runner.deadlines.requestsMs);
    yield* pause(this.#world, requestsMs + nodeStopMs);
  }

  *#startLeaving(sender: Sender): Work<void> {
    const world = this.#world;
    const isLoading = (): boolean => this.phase === "idle" || this.state.phase === "loading";
    while (!sender.isAborted && (isLoading() || (yield* this.runner.siblings.hasLiveOffer()))) yield;
    if (sender.isAborted) return;
    this.step({ kind: "startLeaving" });
    yield;
    yield* pause(world, removalMs);
    if (this.#backups !== null && this.state.node?.observation.state === "voter")
      this.#interimMs = (yield* this.#backups.saveInterim(sender)) ?? this.#interimMs;
  }

  #onLoopEnded(): void {
    const { result } = this.state;
    if (result !== null && "error" in result) throw result.error;
    this.#becomeIdle(this.runner.untilRun());
  }

  #becomeIdle(untilRun: Work<boolean>): void {
    this.phase = "idle";
    this.#work = this.#idle(untilRun);
  }

  *#idle(untilRun: Work<boolean>): Work<void> {
    if (!(yield* untilRun)) return this.end();
    this.#network = this.#newNetwork();
    this.state = this.#newLoop(this.runner.state.readyAtMs);
    this.phase = "running";
    this.#world.instances.set(this.address, this);
    if (this.runner.stop.mode !== "staying") this.step({ kind: "markClosing" });
  }

  /** The hand-over thread has a list, polls and a member of its own. */
  *#exit(): Work<void> {
    const departing = departingAtExit(this.state, this.#context());
    const { core } = this;
    if (departing !== null && core !== null) {
      const list = { ...this.state.list };
      const setup = { core, state: newMember(false), addresses: this.#addresses, peers: () => list.addresses };
      const member = new SimMember(this.#world, { ...setup, isIdle: true });
      this.#member = member;
      this.#network = new Network(this.#world, this.#setup, list, newPollBook(currentPolls(this.state)));
      yield* this.#leave(departing, member, () => member.observe());
    }
    if (!this.hasLeft) this.#stepBackups({ kind: "drained" });
    this.#stopNode();
    if (!this.hasLeft && needsBackup(this.runner.stop, this.runner.context)) yield* this.runner.save();
    this.end();
  }

  *#leave(departing: DepartingNode, member: SimMember, observe: HandOver["observe"]): Work<LeaveOutcome> {
    const backups = this.#backups;
    const leaving = handOver(departing, {
      world: this.#world,
      member,
      network: this.#network,
      siblings: this.runner.siblings,
      own: ownProcess(this.state),
      observe,
      limits: this.runner.deadlines.leave,
      startBackup: (sender) => backups === null || this.runner.background.add(backups.saveInterim(sender)),
      log: (line) => this.#log(line),
    });
    const outcome = yield* backups?.withKeepAlive(leaving) ?? leaving;
    this.hasLeft = outcome !== "stays";
    return outcome;
  }

  *#saveFinal(): Work<FinalOutcome> {
    if (this.#backups === null) throw new Error("a final backup needs a destination");
    const redundantRevision = this.state.backups && redundantRevisionOf(this.state.backups);
    const outcome = yield* this.#backups.saveFinal(finalMarkers(this.state), this.runner.stop.plan, redundantRevision);
    this.#world.log(`${this.address} ends its final backup: ${outcome}`);
    return outcome;
  }

  #observe(member: SimMember): Observation {
    const { nowMs } = this.#world;
    const observation = member.observe();
    this.step({ kind: "nodeObserved", observation, logEnd: member.core.logEnd });
    this.#observeAtMs = nowMs + observationPauseMsOf(this.state, nowMs);
    return observation;
  }

  #show(value: Report): void {
    const text = JSON.stringify(value);
    if (text !== this.#report?.text) this.#report = { value, text };
  }

  #log({ level, message }: Omit<LogEffect, "kind">): void {
    const { warnings, backups, log } = this.#world;
    const { node, record } = this.state;
    log(`${this.address} ${level}: ${message}`);
    if (message.startsWith("waiting: ")) this.lastWait = message;
    if (level === "info") return;
    warnings.push(message);
    const clusterId = node?.clusterId ?? (record.stage.kind === "settled" ? record.stage.clusterId : undefined);
    backups?.witness.logged(clusterId, message);
  }
}
