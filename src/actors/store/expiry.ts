/**
 * @module
 * Lease expiry: the leader's store proposes to expire the leases that are due. The command checks that again when it is
 * applied, so this code affects only timeliness, not correctness.
 *
 * Leases are stored in the order of their due time, ignoring extensions by a new term. A scan starts on a time update,
 * reads them in pieces up to the current time, and then knows when the next one can be due.
 */

import { crc32 } from "node:zlib";
import type { DueLease, Operation } from "../../kv/command.ts";
import { expiredLeasesMax, machineLimits } from "../../kv/limits.ts";
import { decodeLease, dueTimeOf, type LeaseRecord } from "../../kv/machine/lease.ts";
import { dueOfKey, leaseIdOfKey, successorOf } from "../../kv/rows/keys.ts";
import type { LeaseId } from "../../kv/rows/lease-id.ts";
import type { Row } from "../../kv/rows/row.ts";
import { operationClusterVersions } from "../../storage/format/cluster-version.ts";
import type { Leading, StoreProposalResponse, Time } from "../protocol/raft-store.ts";
import { type Expiry, isInstalling, propose, type StoreState } from "./state.ts";

/** The limit of unapplied proposals: the next one is prepared while the store applies the previous one. */
const proposalsMax = 2;
/** The delay before a proposal without effect is repeated. */
const retryMs = 1000;

export function onLeading(state: StoreState, { leading, term }: Leading): void {
  const { expiry } = state;
  expiry.term = leading ? term : null;
  expiry.now = 0;
  expiry.isProposing = false;
  expiry.proposedTo = [];
  restartScan(expiry);
  state.compaction = null;
}

export function onTime({ expiry }: StoreState, { term, time }: Time): void {
  if (expiry.term !== term) return;
  expiry.now = time;
  expiry.hasNewTime = true;
}

/** After a rejection, the scan restarts with the next time update. */
export function onProposalResult({ expiry }: StoreState, { term, lastIndex }: StoreProposalResponse): void {
  if (expiry.term !== term) return;
  expiry.isProposing = false;
  if (lastIndex !== null) {
    expiry.proposedTo.push(lastIndex);
    return;
  }
  expiry.hasNewTime = false;
  restartScan(expiry);
}

/** A batch has granted or renewed leases, the first of which is due at `earliestDue`. */
export function onLeasesChanged({ expiry }: StoreState, earliestDue: number): void {
  expiry.nextScanTime = Math.min(expiry.nextScanTime, earliestDue);
  expiry.earliest = Math.min(expiry.earliest, earliestDue);
}

/** A scan starts on a time update, once all earlier proposals are applied, so that no lease is proposed twice. */
export function startExpiry(state: StoreState): void {
  const { expiry, meta, options } = state;
  // Until an entry of its term is applied, this leader does not know when the term started.
  if (expiry.term === null || expiry.term !== meta.appliedTerm) return;
  if (expiry.readingTo !== null || meta.leases === 0 || isInstalling(state)) return;
  if (expiry.isProposing) return;
  expiry.proposedTo = expiry.proposedTo.filter((index) => index > meta.appliedIndex);
  if (expiry.proposedTo.length >= (expiry.from === null ? 1 : proposalsMax)) return;
  if (expiry.from === null && (!expiry.hasNewTime || expiry.now < expiry.nextScanTime)) return;
  expiry.hasNewTime = false;
  expiry.readingTo = expiry.now;
  state.outbox.tasks.push({ kind: "readDue", from: expiry.from, rowsMax: options.dueRowsMax, time: expiry.now });
}

/**
 * `rows` are the next rows in order of due time; fewer than requested means the end. `leases` are their leases' rows.
 */
export function onDueRead(state: StoreState, rows: readonly Row[], leases: readonly Row[]): void {
  const { expiry } = state;
  const time = expiry.readingTo ?? 0;
  expiry.readingTo = null;
  if (expiry.term === null || expiry.term !== state.meta.appliedTerm || isInstalling(state)) return restartScan(expiry);
  const proposal = new ExpiryProposal();
  const leaseRows = new Map(leases.map((row) => [leaseIdOfKey(row.key), row]));
  scanDueRows(state, { rows, leaseRows, time, proposal });
  if (proposal.leases.length === 0) return;
  propose(state, proposal.operations(state.clusterVersion), true);
  expiry.isProposing = true;
}

interface ScanPiece {
  readonly rows: readonly Row[];
  readonly leaseRows: ReadonlyMap<LeaseId, Row>;
  readonly time: number;
  readonly proposal: ExpiryProposal;
}

/** Scans up to the current time, or until the proposal is full. */
function scanDueRows({ expiry, meta, options }: StoreState, { rows, leaseRows, time, proposal }: ScanPiece): void {
  for (const { key } of rows) {
    const due = dueOfKey(key);
    if (due.time > time) return endScan(expiry, due.time);
    const row = leaseRows.get(due.leaseId);
    if (row === undefined) continue;
    const lease = decodeLease(row.key, row.value, crc32);
    const dueTime = dueTimeOf(lease, meta.termStartTime);
    if (dueTime > time) {
      expiry.earliest = Math.min(expiry.earliest, dueTime);
      continue;
    }
    if (!proposal.add(due.leaseId, lease)) {
      expiry.from = key;
      return;
    }
    expiry.earliest = Math.min(expiry.earliest, time + retryMs);
  }
  const last = rows.at(-1);
  if (last === undefined || rows.length < options.dueRowsMax) return endScan(expiry, Number.POSITIVE_INFINITY);
  expiry.from = successorOf(last.key);
}

/**
 * The leases that one proposal expires, within one command's limits. Other writes wait for at most two such proposals.
 */
class ExpiryProposal {
  readonly leases: DueLease[] = [];
  #keys = 0;
  #bytes = 0;

  /** Returns false if the proposal is full. */
  add(leaseId: LeaseId, { renewal, keys, bytes }: LeaseRecord): boolean {
    const { expiredKeysMax, expiredBytesMax } = machineLimits;
    const isFull = this.#keys + keys > expiredKeysMax || this.#bytes + bytes > expiredBytesMax;
    if ((isFull && this.leases.length > 0) || this.leases.length === expiredLeasesMax) return false;
    this.#keys += keys;
    this.#bytes += bytes;
    this.leases.push({ leaseId, renewal });
    return true;
  }

  /** The operations, in a format that all members can read. */
  operations(clusterVersion: number): readonly Operation[] {
    if (clusterVersion >= operationClusterVersions.leasesExpire) return [{ kind: "leasesExpire", leases: this.leases }];
    return this.leases.map((due) => ({ kind: "leaseExpire", ...due }));
  }
}

function endScan(expiry: Expiry, next: number): void {
  expiry.nextScanTime = Math.min(expiry.earliest, next);
  expiry.earliest = Number.POSITIVE_INFINITY;
  expiry.from = null;
}

function restartScan(expiry: Expiry): void {
  expiry.from = null;
  expiry.earliest = Number.POSITIVE_INFINITY;
  expiry.nextScanTime = 0;
}
