/**
 * @module
 * The checks of a run with several fleets. They use what backups really hold and which nodes have run, never what the
 * names of files claim.
 */

import type { Core, Cores } from "../deploys/cores.ts";
import type { Store, StoredBackup } from "../deploys/store.ts";
import { type Creation, epochMs, type ProcessEnd, type Witness, type World } from "../deploys/world.ts";
import { ContinuousChecker } from "./continuous.ts";
import { checkEnd } from "./endings.ts";
import { type Cluster, hasWarned, isUnmarked, type Ledger } from "./ledger.ts";
import { ampleBytes } from "./plan.ts";
import { brokenPromise } from "./recent-states.ts";

/** How long a founding without complete final backups waits, less the time that an instance takes to notice. */
const uploadWaitMs = 29_000;
/** The same once the destination has had no sign of life for `silenceMs`. */
const shortUploadWaitMs = 14_000;
const silenceMs = 59_000;
/** A fault of the store may hide a running cluster from a founding that ends this much later. */
const foundingMs = 45_000;
/** The time by which a founding has seen that a node saves its final backup. */
const noticeMs = 10_000;
/** A recovery lists the destination at most this long before it converts, even with a slow store. */
const searchMs = 10_000;

export class Checker implements Witness {
  readonly continuous: ContinuousChecker;
  readonly #ledger: Ledger;
  readonly #store: Store;
  readonly #cores: Cores;
  /** For each fleet, when its list last had a process with a node of each cluster. */
  readonly #listedAtMs = new Map<World, Map<string, number>>();
  #checkedWrites = 0;
  #nowMs = 0;

  constructor(ledger: Ledger, store: Store, cores: Cores) {
    this.#ledger = ledger;
    this.#store = store;
    this.#cores = cores;
    this.continuous = new ContinuousChecker(ledger, store, cores);
  }

  /** Call it after every tick. */
  tick(nowMs: number, worlds: readonly World[]): void {
    const { acknowledged, all } = this.#cores;
    this.#nowMs = nowMs;
    for (const cluster of this.#ledger.clusters.values())
      cluster.upSinceMs = all.some(({ clusterId }) => clusterId === cluster.id) ? (cluster.upSinceMs ?? nowMs) : null;
    for (const { clusterId, write } of acknowledged.slice(this.#checkedWrites)) this.#acknowledged(clusterId, write);
    this.#checkedWrites = acknowledged.length;
    this.continuous.tick(nowMs, worlds);
    for (const world of worlds) {
      const times = this.#listedAtMs.get(world) ?? new Map<string, number>();
      this.#listedAtMs.set(world, times);
      for (const address of world.listings.at(-1)?.addresses ?? []) {
        const core = world.instances.get(address)?.core;
        if (core) times.set(core.clusterId, nowMs);
      }
    }
  }

  logged(clusterId: string | undefined, message: string): void {
    this.#ledger.warnings.add(message);
    if (clusterId !== undefined) this.#ledger.warningsOf(clusterId).add(message);
  }

  created(world: World, { clusterId: id, source, decidedAtMs, isRecovery }: Creation): void {
    const ledger = this.#ledger;
    const inherited = source?.writes ?? new Set();
    const known = ledger.clusters.get(id);
    if (known !== undefined) {
      if (known.inherited !== inherited && known.inherited.size + inherited.size > 0)
        ledger.fail("one backup", `the first voters of ${id} start from different backups`);
      return;
    }
    const isAlone = world.backups?.plan.isAlone === true;
    const parent = ledger.clusters.get(source?.clusterId ?? "");
    const times = { foundedAtMs: decidedAtMs, rankedAtMs: decidedAtMs, upSinceMs: null };
    const cluster: Cluster = {
      id,
      isAlone,
      parent,
      inherited,
      ...times,
      acknowledged: [],
      warnings: ledger.warningsOf(id),
    };
    if (!isAlone && parent?.isAlone === true) ledger.fail("separate series", `${id} starts from a laptop's backup`);
    const [previous] = ledger.ranked(isAlone);
    ledger.clusters.set(id, cluster);
    if (previous !== undefined && !isRecovery && !ledger.hasForked && !isUnmarked(previous))
      this.#checkOrigin(world, cluster, previous);
    if (isRecovery && parent !== undefined) this.#checkRecovery(cluster, parent);
  }

  deleted(world: World, backup: StoredBackup, pruner: Core | null): void {
    if (pruner === null) return this.#ledger.fail("pruning loses nothing", `${backup.name} was pruned without a node`);
    if (backup.changed !== undefined) return this.continuous.deleted(backup);
    const ledger = this.#ledger;
    const { name, isAlone, finalOf } = backup;
    const remaining = this.#store.backups.filter((other) => other.isAlone === isAlone);
    const cluster = ledger.clusters.get(pruner.clusterId);
    if (ledger.abandoned.has(name)) ledger.fail("a rollback is noticed", `${name} was pruned`);
    if (cluster !== undefined) this.#checkRecentStates(world, cluster);
    for (const write of ledger.acknowledgedAmong(backup.writes)) {
      if (cluster === undefined || !ledger.has(cluster, write))
        ledger.fail("pruning loses nothing", `${name} has ${write}, which the cluster ${pruner.clusterId} lacks`);
      if (!remaining.some(({ writes }) => writes.has(write)))
        ledger.fail("pruning loses nothing", `${name} was the last backup with ${write}`);
    }
    if (finalOf === null) return this.#checkHistory(world, backup, remaining);
    const stopped = this.#cores.known(finalOf);
    const isVoter = backup.clusterId === pruner.clusterId && pruner.state.configuration.voters.includes(finalOf);
    // A node that is about to start has withdrawn its final backup, and saves another if it stops after all.
    if (this.#store.files.has(`${name}.resumed`)) return;
    if (isVoter && stopped !== undefined && stopped.startedAtMs <= backup.madeAtMs)
      ledger.fail("evidence stays", `${name} was pruned, although its voter has not run since`);
  }

  readChanges(core: Core, isHistoryDropped: boolean): void {
    this.continuous.readChanges(core, isHistoryDropped);
  }

  folded(name: string, inputs: readonly StoredBackup[], isMatching: boolean): void {
    this.continuous.folded(name, inputs, isMatching);
  }

  ended(world: World, end: ProcessEnd): void {
    checkEnd(this.#ledger, this.#store, world, end);
  }

  /** Only a file from before a rollback of its cluster may be marked as abandoned. */
  checkAbandonedMarkers(): void {
    for (const { name, clusterId, madeAtMs } of [...this.#store.arrived, ...this.#store.arrivedChanges])
      if (this.#store.files.has(`${name}.abandoned`) && madeAtMs > (this.#ledger.rolledBackAtMs.get(clusterId) ?? -1))
        this.#ledger.fail("no rollback is imagined", `${name} is marked as abandoned`);
  }

  /** The first file from before a rollback that is not marked, or whose loss no line names; undefined if there is none. */
  unnamedRollback(): string | undefined {
    const warnings = [...this.#ledger.warnings];
    const isNamed = (name: string): boolean =>
      this.#store.files.has(`${name}.abandoned`) && warnings.some((text) => text.includes(name));
    const backup = [...this.#ledger.abandoned].find((name) => !isNamed(name) && !this.#ledger.movedAway.has(name));
    const { files } = this.#store;
    const isUnnamed = ([name, write]: [string, string]): boolean =>
      (files.has(name) && !files.has(`${name}.abandoned`)) || !this.continuous.isNamed(write);
    return backup ?? [...this.#ledger.abandonedChanges].findLast(isUnnamed)?.[0];
  }

  /** The first write that the only serving cluster lacks, and whose loss no line names; null if there is none. */
  unnamedLoss(leader: Core): string | null {
    const ledger = this.#ledger;
    const serving = ledger.clusters.get(leader.clusterId);
    const kept = this.#cores.writesOf(leader);
    for (const cluster of ledger.ranked(false)) {
      const lost = cluster.acknowledged.filter((write) => !kept.has(write));
      if (cluster === serving && lost.length > 0) ledger.fail("no write is lost", `${leader.id} lacks ${lost[0]}`);
      const unnamed = lost.find((write) => !this.#isNamed(write, cluster, serving));
      if (unnamed !== undefined) return `${unnamed} in ${cluster.id}`;
    }
    return null;
  }

  /** A backup that has the write must be named. Without one, the next founding or recovery must have warned. */
  #isNamed(write: string, cluster: Cluster, serving: Cluster | undefined): boolean {
    const warnings = [...this.#ledger.warnings];
    if (warnings.some((text) => text.includes(`balsa backups choose ${cluster.id}`))) return true;
    const holders = this.#store.backups.filter(({ writes }) => writes.has(write));
    if (holders.length > 0) return holders.some(({ name }) => warnings.some((text) => text.includes(name)));
    if (!this.continuous.isNamed(write)) return false;
    let next: Cluster | undefined;
    for (let one = serving; one !== undefined && one.foundedAtMs > cluster.foundedAtMs; one = one.parent) next = one;
    return isUnmarked(cluster) || (next !== undefined && hasWarned(next, /may be gone|starts empty|a replacement/));
  }

  #checkOrigin(world: World, cluster: Cluster, previous: Cluster): void {
    const ledger = this.#ledger;
    this.continuous.checkLoss(cluster, previous);
    const isMissed = (write: string): boolean => ledger.has(previous, write) && !cluster.inherited.has(write);
    const restorable = this.#store.backups.filter(({ name }) => !this.#store.files.has(`${name}.abandoned`));
    for (const { name, writes, arrivedAtMs } of restorable)
      if (arrivedAtMs < cluster.foundedAtMs && ledger.acknowledgedAmong(writes).some(isMissed))
        ledger.fail("best backup", `${cluster.id} lacks writes of ${name}`);
    const waitedMs = cluster.foundedAtMs - (this.#listedAtMs.get(world)?.get(previous.id) ?? -Infinity);
    const isSilent = cluster.foundedAtMs + this.#store.skippedMs - this.#store.signOfLifeAtMs >= silenceMs;
    if (waitedMs < (isSilent ? shortUploadWaitMs : uploadWaitMs) && previous.acknowledged.some(isMissed))
      ledger.fail("uploads get their time", `${cluster.id} lacks writes, and has waited only ${waitedMs} ms`);
    if (this.#store.faultMsSince(cluster.foundedAtMs - foundingMs, ["down", "hung", "slow"]) > 0) return;
    for (const { writes, madeAtMs, finalOf } of this.#store.finalUploads)
      if (madeAtMs < cluster.foundedAtMs - noticeMs && ledger.acknowledgedAmong(writes).some(isMissed))
        ledger.fail("uploads get their time", `${cluster.id} lacks writes that ${finalOf} is still uploading`);
  }

  /** A recovery has the acknowledged writes of all its cluster's backups, or has said what it could not check. */
  #checkRecovery(cluster: Cluster, parent: Cluster): void {
    const ledger = this.#ledger;
    if (ledger.rolledBackAtMs.has(parent.id) || hasWarned(parent, /^could not check/)) return;
    if (!ledger.hasForked && !hasWarned(parent, /^could not fold/)) this.continuous.checkLoss(cluster, parent);
    for (const { name, clusterId, writes, arrivedAtMs } of this.#store.backups) {
      if (clusterId !== parent.id || arrivedAtMs > cluster.foundedAtMs - searchMs) continue;
      if (ledger.acknowledgedAmong(writes).some((write) => !cluster.inherited.has(write)))
        ledger.fail("best backup", `the recovered cluster ${cluster.id} lacks writes of ${name}`);
    }
  }

  /** The oldest periodic backup goes only if another reaches back `keep - 1` intervals. */
  #checkHistory({ backups }: World, { name, wallMs }: StoredBackup, remaining: readonly StoredBackup[]): void {
    const { keep = 1, everyMs = 0, hasSkew = true } = backups?.plan ?? {};
    const reachMs = Math.max(wallMs, this.#wallMs - (keep - 1) * everyMs);
    if (!hasSkew && !this.#ledger.hasForked && remaining.every((other) => other.wallMs > reachMs))
      this.#ledger.fail("restarts keep the history", `${name} was pruned, and all that remain are recent`);
  }

  #checkRecentStates({ backups }: World, cluster: Cluster): void {
    const [ledger, store] = [this.#ledger, this.#store];
    const { hasInterval = true, hasSkew, recentBytes } = backups?.plan ?? {};
    if (hasInterval || hasSkew || recentBytes !== ampleBytes || ledger.hasForked) return;
    const isIncluded = ({ isAlone, writes }: StoredBackup): boolean =>
      isAlone === cluster.isAlone && ledger.acknowledgedAmong(writes).every((write) => ledger.has(cluster, write));
    const isPruned = ({ name }: StoredBackup): boolean => !store.files.has(name) && !ledger.movedAway.has(name);
    const problem = brokenPromise(store.arrived.filter(isIncluded), isPruned, this.#wallMs);
    if (problem !== null) ledger.fail("recent states stay", problem);
  }

  get #wallMs(): number {
    return epochMs + this.#nowMs + this.#store.skippedMs;
  }

  #acknowledged(clusterId: string, write: string): void {
    const ledger = this.#ledger;
    const cluster = ledger.clusters.get(clusterId);
    if (cluster === undefined) throw new Error(`the cluster ${clusterId} was never created`);
    cluster.acknowledged.push(write);
    ledger.writes.set(write, { cluster, atMs: this.#nowMs });
    const successor = ledger.ranked(cluster.isAlone).find(({ acknowledged }) => acknowledged.length > 0);
    if (successor === undefined || successor === cluster) return;
    ledger.hasForked = true;
    const upSinceMs = cluster.upSinceMs ?? this.#nowMs;
    const isHidden = (sinceMs: number): boolean => this.#store.faultMsSince(sinceMs, ["down", "hung", "slow"]) > 0;
    if (isUnmarked(successor) || isUnmarked(cluster)) return;
    if (upSinceMs > successor.rankedAtMs + foundingMs / 9) {
      if (!isHidden(upSinceMs - foundingMs))
        ledger.fail("old disks serve no old data", `${clusterId} acknowledges ${write} after ${successor.id}`);
    } else if (successor.rankedAtMs === successor.foundedAtMs && !this.#store.plan.isLocked) {
      if (!isHidden(successor.foundedAtMs - foundingMs))
        ledger.fail("no running cluster is replaced", `${clusterId} acknowledges ${write} after ${successor.id}`);
    }
  }
}
