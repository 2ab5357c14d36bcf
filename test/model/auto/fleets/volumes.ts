/**
 * @module
 * Snapshots of all volumes of a fleet, and what their return undoes.
 */

import type { StoredBackup } from "../deploys/store.ts";
import type { Disk } from "../deploys/world.ts";
import type { Stage } from "./stage.ts";

/** Copies the disks now. The result puts the copies back, once their processes have ended. */
export function snapshotOf(disks: readonly Disk[]): () => Disk[] {
  const copies = disks.map(({ record, core }) => ({ record, core, files: structuredClone(core?.disk) }));
  return () =>
    copies.map(({ record, core, files }) => {
      if (core !== null && files !== undefined) core.disk = files;
      return { record, core, download: null };
    });
}

/**
 * Takes the writes since the snapshot out of the ledger, and notes the backups that prove their loss. A minority of final
 * backups proves nothing, since its last entries look like uncommitted ones.
 */
export function noteRollback(
  { ledger, cores, store, checker, nowMs }: Stage,
  { clusterId, disks, undone }: { clusterId: string; disks: readonly Disk[]; undone: readonly string[] },
): void {
  ledger.rolledBackAtMs.set(clusterId, nowMs);
  checker.continuous.rolledBack(clusterId);
  const logged = new Set(disks.flatMap(({ core }) => (core === null ? [] : [...cores.writesOf(core, "logged")])));
  const lost = undone.filter((write) => !logged.has(write));
  const holders = store.backups.filter(({ writes }) => lost.some((write) => writes.has(write)));
  const finals = holders.map(({ finalOf }) => finalOf);
  const isProof = ({ finalOf, voters }: StoredBackup): boolean =>
    finalOf === null || voters.filter((id) => finals.includes(id)).length * 2 > voters.length;
  // A shortened listing may hide the earlier ones at first. The last periodic one has all their writes.
  const lastPeriodic = holders.findLast(({ finalOf }) => finalOf === null);
  const isHideable = (one: StoredBackup): boolean =>
    store.plan.ignoresDeletions && one.finalOf === null && one !== lastPeriodic;
  if (holders.some(isProof))
    for (const { name } of holders.filter((one) => !isHideable(one))) ledger.abandoned.add(name);
  for (const { name, writes } of store.changes) {
    const last = lost.findLast((write) => writes.has(write));
    if (last !== undefined) ledger.abandonedChanges.set(name, last);
  }
  for (const write of undone) {
    const acknowledged = ledger.writes.get(write)?.cluster.acknowledged ?? [];
    acknowledged.splice(acknowledged.indexOf(write), 1);
    ledger.writes.delete(write);
  }
}
