/**
 * @module
 * The checks of continuous backup (test/model/auto/README.md). A write is *owed* once a leader has had the time to ship
 * it. No later cluster may lack an owed write, whatever the log says.
 */

import type { Core, Cores } from "../deploys/cores.ts";
import type { Store, StoredBackup } from "../deploys/store.ts";
import { tickMs, type World } from "../deploys/world.ts";
import type { Cluster, Ledger } from "./ledger.ts";

/** The time between two uploads. A write is acknowledged at the end of a tick, and seen in the next. */
const intervalMs = 1_000 + tickMs;
/** A new leader notices its role, lists, and reads the header of a backup. Each takes a tick. */
const listingMs = 3 * tickMs;
/** The longest pause after a failed or silent upload. For so long after a fault, the store does not count as working. */
const retryMs = 5_000;
/** A leader looks for the cluster's first backup once a second. */
const firstBackupMs = 1_000 + tickMs;

export class ContinuousChecker {
  readonly #ledger: Ledger;
  readonly #store: Store;
  readonly #cores: Cores;
  /** The leaders for which all conditions of the guarantee hold, and since when. */
  #steady = new Map<Core, number>();
  /** The nodes whose history did not reach back far enough at their last attempt. */
  readonly #withoutHistory = new Set<Core>();
  /** By cluster id: the writes that it has acknowledged up to this time are owed. */
  readonly #owedAtMs = new Map<string, number>();
  /** By cluster id: the periodic backups that have arrived. */
  readonly #periodic = new Map<string, StoredBackup[]>();
  /** By cluster id: from this time on, neither a missing backup nor a dropped history is an excuse. */
  readonly #backupDueAtMs = new Map<string, number>();
  #seenBackups = 0;

  constructor(ledger: Ledger, store: Store, cores: Cores) {
    this.#ledger = ledger;
    this.#store = store;
    this.#cores = cores;
  }

  /** Call it after every tick. */
  tick(nowMs: number, worlds: readonly World[]): void {
    const shipping = worlds.filter(({ backups }) => backups?.plan.continuous === true);
    if (shipping.length === 0) return;
    for (const backup of this.#store.arrived.slice(this.#seenBackups).filter(({ finalOf }) => finalOf === null))
      this.#periodic.set(backup.clusterId, [...(this.#periodic.get(backup.clusterId) ?? []), backup]);
    this.#seenBackups = this.#store.arrived.length;
    const before = this.#steady;
    this.#steady = new Map();
    if (this.#store.faultMsSince(nowMs - retryMs) > 0) return;
    for (const { core, canShip } of shipping.flatMap(({ instances }) => [...instances.values()])) {
      if (core?.state.role !== "leader" || !canShip || this.#awaitsBackup(core, nowMs)) continue;
      // A leader that has lost its followers still has to ship.
      if (!(before.has(core) || this.#cores.leaders.includes(core))) continue;
      const sinceMs = before.get(core) ?? nowMs;
      this.#steady.set(core, sinceMs);
      const owedAtMs = nowMs - intervalMs - 2 * this.#store.plan.uploadMs;
      if (owedAtMs >= sinceMs + listingMs) this.#owedAtMs.set(core.clusterId, owedAtMs);
    }
  }

  /** Limits how long the cluster's shipping may wait for a backup. */
  expectBackup(clusterId: string, atMs: number): void {
    this.#backupDueAtMs.set(clusterId, atMs);
  }

  #awaitsBackup(core: Core, nowMs: number): boolean {
    if (nowMs >= (this.#backupDueAtMs.get(core.clusterId) ?? Infinity)) return false;
    return this.#withoutHistory.has(core) || !this.#hasBackup(core, nowMs);
  }

  #hasBackup({ clusterId }: Core, nowMs: number): boolean {
    const isBase = ({ name, arrivedAtMs }: StoredBackup): boolean =>
      arrivedAtMs <= nowMs - firstBackupMs && this.#store.files.has(name) && !this.#ledger.abandoned.has(name);
    return this.#periodic.get(clusterId)?.findLast(isBase) !== undefined;
  }

  readChanges(core: Core, isHistoryDropped: boolean): void {
    if (isHistoryDropped) this.#withoutHistory.add(core);
    else this.#withoutHistory.delete(core);
  }

  /** The files that are about to be marked also hold earlier writes. The next leader has to save those again. */
  rolledBack(clusterId: string): void {
    this.#owedAtMs.delete(clusterId);
  }

  /** `previous` was the current cluster until `cluster` was created. */
  checkLoss(cluster: Cluster, previous: Cluster): void {
    const ledger = this.#ledger;
    const owedAtMs = Math.min(this.#owedAtMs.get(previous.id) ?? -Infinity, this.#intactUntilMs(previous));
    const owed = previous.acknowledged.filter((write) => (ledger.writes.get(write)?.atMs ?? Infinity) <= owedAtMs);
    const lost = owed.filter((write) => !cluster.inherited.has(write));
    if (owed.length > 0 && previous.acknowledged.some((write) => !cluster.inherited.has(write)))
      ledger.boundedLosses += 1;
    if (lost.length > 0)
      ledger.fail("a kill costs a second", `${cluster.id} lacks ${lost.length} owed writes, from ${lost[0]} on`);
  }

  /** A restore ends before a damaged change file. After a damaged backup, the files that it had replaced are gone. */
  #intactUntilMs({ id }: Cluster): number {
    const store = this.#store;
    const isDamaged = (file: StoredBackup): boolean => file.clusterId === id && store.damaged.has(file);
    if (store.arrived.some((backup) => isDamaged(backup) && backup.finalOf === null)) return -Infinity;
    const changed = store.arrivedChanges.filter(isDamaged).flatMap((file) => file.changed ?? []);
    return Math.min(...changed.map((write) => (this.#ledger.writes.get(write)?.atMs ?? Infinity) - 1));
  }

  /** Call it before the result is uploaded. */
  folded(name: string, inputs: readonly StoredBackup[], isMatching: boolean): void {
    const [ledger, { files }] = [this.#ledger, this.#store];
    if (!isMatching && !ledger.rolledBackAtMs.has(inputs[0]?.clusterId ?? ""))
      ledger.fail("a chain adds up", `${name} has a wrong hash without a rollback`);
    const abandoned = inputs.find((input) => files.has(`${input.name}.abandoned`));
    if (isMatching && abandoned !== undefined && !files.has(`${name}.abandoned`))
      ledger.fail("abandoned writes stay away", `${name} is not marked, and has ${abandoned.name}`);
  }

  /** A periodic backup that a founding could restore has to hold the file's writes. */
  deleted({ name, changed = [] }: StoredBackup): void {
    const { files, backups } = this.#store;
    const holders = backups.filter((backup) => backup.finalOf === null && !files.has(`${backup.name}.abandoned`));
    const lost = changed.find((write) => !holders.some(({ writes }) => writes.has(write)));
    if (lost !== undefined) this.#ledger.fail("pruning loses nothing", `no backup has ${lost} of ${name}`);
  }

  /**
   * Whether a line names a file that has this write. True if no change file has ever had it, or if the operator has moved
   * those files away, or the backup for which they were pruned.
   */
  isNamed(write: string): boolean {
    const store = this.#store;
    const { movedAway } = this.#ledger;
    const isMovedAway = store.arrived.some(({ name, writes }) => movedAway.has(name) && writes.has(write));
    const holders = store.arrivedChanges.filter(
      ({ name, writes }) => writes.has(write) && !movedAway.has(name) && (!isMovedAway || store.files.has(name)),
    );
    if (holders.length === 0) return true;
    const warnings = [...this.#ledger.warnings].join("\n");
    return [...store.backups, ...holders].some(({ name, writes }) => writes.has(write) && warnings.includes(name));
  }
}
