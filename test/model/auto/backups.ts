/**
 * @module
 * The backups of one simulated instance. It mirrors the I/O of `src/cluster/auto/backups` around the real decisions.
 */

import { formatBackupName, rankBackups, tagOf } from "../../../src/cluster/auto/decide/backup-name.ts";
import type { BackupSight, InstanceRecord, Lineage, Situation } from "../../../src/cluster/auto/decide/instance.ts";
import { uploadWaitMs } from "../../../src/cluster/auto/decide/restore.ts";
import { obstacleInList, peersOf } from "../../../src/cluster/auto/decide/survey.ts";
import { type LogState, type SimNode, wholeLogOf } from "./nodes.ts";
import type { SimBackup, Store } from "./store.ts";
import type { World } from "./world.ts";

const relistMs = 1_000;
const unlisted = { names: [], resumed: [], obstacle: "cannot list the backups", hasWaited: false };

export class HostBackups {
  /** The verified copy on the disk. */
  file: SimBackup | null = null;
  readonly #world: World;
  readonly #store: Store;
  #listing: Omit<BackupSight, "verified"> = unlisted;
  #firstListedAtMs: number | null = null;
  #nextListAtMs = 0;
  #isUnmarked = false;
  #fetch: { readonly name: string; state: "running" | "verified" | "failed" } | null = null;

  constructor(world: World, store: Store) {
    this.#world = world;
    this.#store = store;
  }

  get sight(): BackupSight {
    const fetch = this.#fetch;
    const obstacle = this.#listing.obstacle ?? (fetch?.state === "failed" ? `cannot restore ${fetch.name}` : null);
    return { ...this.#listing, obstacle, verified: fetch?.state === "verified" ? fetch.name : null };
  }

  /** A process starts on this disk. The one before it has ended, and its uploads with it. */
  start({ id }: InstanceRecord): void {
    this.#store.cancelUploads(id);
    this.#listing = unlisted;
    this.#firstListedAtMs = this.#fetch = null;
    this.#nextListAtMs = 0;
    this.#isUnmarked = false;
  }

  /** Mirrors `Restorer.refresh`. */
  refresh(situation: Situation): void {
    const { record } = situation;
    if (record.stage.kind === "settled") return;
    if (this.#world.nowMs >= this.#nextListAtMs && this.#store.chance(0.5)) this.#list();
    if (record.stage.kind !== "empty" || obstacleInList(situation) !== null) return;
    const plan = this.#world.logic.restorePlan({ ...situation, backups: this.sight }, peersOf(situation));
    const wanted = plan?.holders.includes(record.id) === true ? plan.backup.name : undefined;
    if (wanted === undefined) {
      if (this.#fetch?.state === "failed") this.#fetch = null;
    } else if (wanted !== this.#fetch?.name) {
      this.file = null;
      this.#fetch = { name: wanted, state: "running" };
    } else if (this.#fetch.state !== "verified" && this.#store.chance(0.3)) {
      this.file = this.#download(wanted);
      this.#fetch.state = this.file === null ? "failed" : "verified";
    }
  }

  /** Mirrors `Backups.markResumed`. */
  markResumed(record: InstanceRecord, node: SimNode): void {
    this.#world.checker.restores.nodeStarted(node.core.id);
    this.#isUnmarked = true;
    this.#mark(record, node);
  }

  /** Mirrors a step of `Schedule`, and the retry of the markers. */
  runSchedule(record: InstanceRecord, node: SimNode): void {
    const { logic, checker, nodes, nowMs } = this.#world;
    const store = this.#store;
    if (!store.isReachable || !store.chance(0.1)) return;
    this.#mark(record, node);
    const state = store.isUploading(record.id) ? null : nodes.readAt(node);
    if (state === null) return;
    const { clusterId } = node;
    const latest = rankBackups(store.names).find((each) => each.clusterId === clusterId && each.final === null);
    if (latest === undefined || nowMs - latest.timeMs >= store.everyMs) this.#upload(record, node, state, null);
    const pruner = { clusterId, lineage: lineageOf(record), ...tagsOf(node, state), keep: store.keep };
    for (const name of logic.expiredBackups(store.names, [], pruner)) {
      checker.restores.pruned(name, store.backups, state.voters);
      store.delete(name);
    }
  }

  /** Mirrors `writeFinalBackup`. The node has stopped. */
  saveFinal(record: InstanceRecord, node: SimNode): void {
    const state = wholeLogOf(node);
    if (!state.voters.includes(node.core.id)) return;
    this.#world.checker.restores.finalSaved(node.core.id, this.#upload(record, node, state, tagsOf(node, state)));
  }

  #mark(record: InstanceRecord, { core: { id }, clusterId }: SimNode): void {
    const { logic, checker } = this.#world;
    if (!this.#isUnmarked || !this.#store.isReachable) return;
    for (const name of logic.markersAtStart(this.#store.names, record, { id, clusterId })) this.#store.write(name);
    this.#isUnmarked = false;
    checker.restores.marked(id);
  }

  #list(): void {
    const { logic, nowMs } = this.#world;
    const { names, isReachable } = this.#store;
    this.#nextListAtMs = nowMs + relistMs;
    this.#listing = unlisted;
    if (!isReachable) return;
    this.#firstListedAtMs ??= nowMs;
    const hasWaited = nowMs - this.#firstListedAtMs >= uploadWaitMs;
    this.#listing = { ...logic.shownBackups(names), obstacle: null, hasWaited };
  }

  #download(name: string): SimBackup | null {
    const backup = this.#store.isReachable ? (this.#store.files.get(name) ?? null) : null;
    if (backup?.isDamaged !== true) return backup;
    // The operator follows the advice in the log.
    if (this.#store.chance(0.1)) this.#store.delete(name);
    return null;
  }

  /** Returns the file's name. */
  #upload(record: InstanceRecord, { clusterId }: SimNode, state: LogState, final: SimBackup["final"]): string {
    const { line = 0, generation = 0 } = lineageOf(record) ?? {};
    const facts = { ...state, line, generation, clusterId, timeMs: this.#world.nowMs, final };
    const name = formatBackupName(record.name, facts);
    this.#store.upload({ ...facts, name, sender: record.id });
    return name;
  }
}

function lineageOf({ stage }: InstanceRecord): Lineage | undefined {
  return stage.kind === "settled" ? stage.lineage : undefined;
}

function tagsOf({ core }: SimNode, { voters }: LogState): NonNullable<SimBackup["final"]> {
  return { node: tagOf(core.id), voters: voters.map(tagOf) };
}
