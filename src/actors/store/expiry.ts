/**
 * @module
 * What the leader's store does about leases: it proposes to end those whose time is up. Whether it is, the command
 * decides anew when it is applied; here nothing depends on being right, only on looking in time.
 *
 * Leases lie in the order in which they would be due had the term not changed. A pass reads them from the first up
 * to the present time, a piece for each word of the time, and then knows when the next one can be due.
 */

import { crc32 } from "node:zlib";
import type { DueLease, Operation } from "../../kv/command.ts";
import { expiredLeasesMax, machineLimits } from "../../kv/limits.ts";
import { decodeLease, dueTimeOf, type LeaseRecord } from "../../kv/machine/lease.ts";
import { dueOfKey, numberOfKey, successorOf } from "../../kv/rows/keys.ts";
import type { Row } from "../../kv/rows/row.ts";
import { operationLevels } from "../../storage/format/level.ts";
import type { Leading, StoreProposalTaken, Time } from "../protocol/raft-store.ts";
import { type Expiry, isInstalling, propose, type StoreState } from "./state.ts";

/** So many proposals may wait to be applied: the next one is made while the store works on the one before. */
const proposalsMax = 2;
/** A proposal that came to nothing is made again so much later. */
const retryMs = 1000;

export function onLeading(state: StoreState, { leading, term }: Leading): void {
  const { expiry } = state;
  expiry.term = leading ? term : null;
  expiry.now = 0;
  expiry.isProposing = false;
  expiry.proposedTo = [];
  lookAnew(expiry);
  state.compaction = null;
}

export function onTime({ expiry }: StoreState, { term, time }: Time): void {
  if (expiry.term !== term) return;
  expiry.now = time;
  expiry.isTold = true;
}

/** What was refused is looked for anew, with the next word of the time. */
export function onProposalTaken({ expiry }: StoreState, { term, lastIndex }: StoreProposalTaken): void {
  if (expiry.term !== term) return;
  expiry.isProposing = false;
  if (lastIndex !== null) {
    expiry.proposedTo.push(lastIndex);
    return;
  }
  expiry.isTold = false;
  lookAnew(expiry);
}

/** A batch has granted or renewed leases; the first of them would be due then. */
export function onLeasesChanged({ expiry }: StoreState, earliestDue: number): void {
  expiry.nextLook = Math.min(expiry.nextLook, earliestDue);
  expiry.earliest = Math.min(expiry.earliest, earliestDue);
}

/** A pass begins with a word of the time, once all that was proposed is applied: so no lease is proposed twice. */
export function beginExpiry(state: StoreState): void {
  const { expiry, meta, options } = state;
  // Before an entry of its term is applied here, this leader does not know when the term began.
  if (expiry.term === null || expiry.term !== meta.appliedTerm) return;
  if (expiry.readingTo !== null || meta.leases === 0 || isInstalling(state)) return;
  if (expiry.isProposing) return;
  expiry.proposedTo = expiry.proposedTo.filter((index) => index > meta.appliedIndex);
  if (expiry.proposedTo.length >= (expiry.from === null ? 1 : proposalsMax)) return;
  if (expiry.from === null && (!expiry.isTold || expiry.now < expiry.nextLook)) return;
  expiry.isTold = false;
  expiry.readingTo = expiry.now;
  state.outbox.tasks.push({ kind: "readDue", from: expiry.from, rowsMax: options.dueRowsMax, time: expiry.now });
}

/** `rows` are the next of those in order of time; fewer than were asked for are the last. `leases` are their leases' rows. */
export function onDueRead(state: StoreState, rows: readonly Row[], leases: readonly Row[]): void {
  const { expiry } = state;
  const time = expiry.readingTo ?? 0;
  expiry.readingTo = null;
  if (expiry.term === null || expiry.term !== state.meta.appliedTerm || isInstalling(state)) return lookAnew(expiry);
  const ending = new Ending();
  const leaseRows = new Map(leases.map((row) => [numberOfKey(row.key), row]));
  lookThrough(state, { rows, leaseRows, time, ending });
  if (ending.leases.length === 0) return;
  propose(state, ending.operations(state.level), true);
  expiry.isProposing = true;
}

interface Look {
  readonly rows: readonly Row[];
  readonly leaseRows: ReadonlyMap<number, Row>;
  readonly time: number;
  readonly ending: Ending;
}

/** Up to the present time, or as far as one proposal reaches. */
function lookThrough({ expiry, meta, options }: StoreState, { rows, leaseRows, time, ending }: Look): void {
  for (const { key } of rows) {
    const due = dueOfKey(key);
    if (due.time > time) return endPass(expiry, due.time);
    const row = leaseRows.get(due.leaseId);
    if (row === undefined) continue;
    const lease = decodeLease(row.key, row.value, crc32);
    const dueTime = dueTimeOf(lease, meta.termStartTime);
    if (dueTime > time) {
      expiry.earliest = Math.min(expiry.earliest, dueTime);
      continue;
    }
    if (!ending.add(due.leaseId, lease)) {
      expiry.from = key;
      return;
    }
    expiry.earliest = Math.min(expiry.earliest, time + retryMs);
  }
  const last = rows.at(-1);
  if (last === undefined || rows.length < options.dueRowsMax) return endPass(expiry, Number.POSITIVE_INFINITY);
  expiry.from = successorOf(last.key);
}

/** The leases that one proposal ends: as many as one command may. Other writers wait for no more than two of them. */
class Ending {
  readonly leases: DueLease[] = [];
  #keys = 0;
  #bytes = 0;

  /** False when it has no room for another. */
  add(leaseId: number, { renewal, keys, bytes }: LeaseRecord): boolean {
    const { expiredKeysMax, expiredBytesMax } = machineLimits;
    const isFull = this.#keys + keys > expiredKeysMax || this.#bytes + bytes > expiredBytesMax;
    if ((isFull && this.leases.length > 0) || this.leases.length === expiredLeasesMax) return false;
    this.#keys += keys;
    this.#bytes += bytes;
    this.leases.push({ leaseId, renewal });
    return true;
  }

  /** In what all members can read. */
  operations(level: number): readonly Operation[] {
    if (level >= operationLevels.leasesExpire) return [{ kind: "leasesExpire", leases: this.leases }];
    return this.leases.map((due) => ({ kind: "leaseExpire", ...due }));
  }
}

function endPass(expiry: Expiry, next: number): void {
  expiry.nextLook = Math.min(expiry.earliest, next);
  expiry.earliest = Number.POSITIVE_INFINITY;
  expiry.from = null;
}

function lookAnew(expiry: Expiry): void {
  expiry.from = null;
  expiry.earliest = Number.POSITIVE_INFINITY;
  expiry.nextLook = 0;
}
