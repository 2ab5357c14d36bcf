/**
 * @module
 * The checks at the end of a process that was asked to stop.
 */

import { openRequestMs } from "../deploys/host.ts";
import type { Store } from "../deploys/store.ts";
import type { ProcessEnd, World } from "../deploys/world.ts";
import type { Ledger } from "./ledger.ts";

/** The time for the polls, the stop of the node, and the pause before a retry. */
const slackMs = 2_500;
/** Without `grace`, a final backup is retried for 30 s. */
const retryMs = 29_000;
/** The time for noticing a blocked loop and the start of the reserve, and for the markers before the backup. */
const reserveSlackMs = 1_000;
/** A process that has outlived its period by this much may run its node again. */
const lateKillMsMax = 300_000;

export function checkEnd(ledger: Ledger, store: Store, { nowMs, backups, plan }: World, end: ProcessEnd): void {
  const { address, voter, stopAtMs, closeAtMs, periodEndMs, killAtMs, blockedMs } = end;
  if (voter === null || backups === null) return;
  const saved = store.arrived.filter(({ finalOf, madeAtMs }) => finalOf === voter.id && madeAtMs >= stopAtMs);
  if (saved.length > 0) {
    if (saved.every(({ madeAtMs }) => madeAtMs < voter.startedAtMs) && nowMs < periodEndMs + lateKillMsMax)
      ledger.fail("a final backup stays final", `${address} has run its node again before the kill`);
    return;
  }
  const faultMs = store.faultMsSince(stopAtMs);
  const neededMs = store.plan.uploadMs + faultMs + slackMs + blockedMs.atSignal + blockedMs.later;
  const fail = (how: string): void => ledger.fail("a final backup is saved", `${address} has none, and ${how}`);
  if (nowMs < killAtMs) {
    const isDueMs = Math.min(closeAtMs + retryMs, periodEndMs - 1_000);
    if (!end.hasFailed) fail("ends without an error");
    else if (end.unretried !== null) {
      if (!isRedundant(store, end.unretried)) fail("does not retry although writes are unsaved");
    } else if (nowMs < isDueMs || store.faultMsSince(closeAtMs) === 0) fail("gives up early");
    if (!end.keepsDirectory) ledger.fail("the last copy stays", `${address} removes its directory`);
  } else if (backups.plan.hasGrace) {
    if ((periodEndMs - closeAtMs) / 2 >= neededMs) fail("is killed although `grace` is set");
    // The retries end with the period, so a late kill helps only while the store works.
    const spareMs = faultMs === 0 ? killAtMs - periodEndMs : -faultMs - slackMs;
    if (!end.hasExited && reserveMsOf(end) + spareMs >= store.plan.uploadMs + plan.nodeStopMs + reserveSlackMs)
      fail("is killed although the reserved time is enough");
  }
  // Without `grace`, a node cannot know that its wait for open requests outlasts the period.
  const requestsMs = plan.hasOpenRequest && !backups.plan.hasGrace ? openRequestMs : 0;
  // With `grace`, a fault may outlast the retries. The time until a late kill is then of no use.
  const usableMs = (backups.plan.hasGrace && faultMs > 0 ? Math.min(nowMs, periodEndMs) : nowMs) - stopAtMs;
  // A voter that has had a leader for all this time has waited for a successor.
  const hasWaited = usableMs >= neededMs + requestsMs + store.plan.uploadMs && voter.leaderlessAtMs < stopAtMs;
  const last = ledger.clusters
    .get(voter.clusterId)
    ?.acknowledged.findLast((write) => isBefore(ledger, write, stopAtMs));
  if (hasWaited && last !== undefined && !store.arrived.some(({ writes }) => writes.has(last)))
    ledger.fail("a wait is covered", `${address} is killed while it waits, and no backup has ${last}`);
}

/** Whether a file has brought all these writes to the store. A change file's `writes` include those before it. */
function isRedundant({ arrived, arrivedChanges }: Store, writes: ReadonlySet<string>): boolean {
  return [...arrived, ...arrivedChanges].some((file) => [...writes].every((write) => file.writes.has(write)));
}

/** The last quarter of the period, less what a blocked event loop may take from it. */
function reserveMsOf({ stopAtMs, periodEndMs, blockedMs }: ProcessEnd): number {
  const graceMs = periodEndMs - stopAtMs;
  return graceMs / 4 - Math.max(0, blockedMs.atSignal - graceMs / 2) - blockedMs.later;
}

function isBefore({ writes }: Ledger, write: string, atMs: number): boolean {
  return (writes.get(write)?.atMs ?? Infinity) < atMs;
}
