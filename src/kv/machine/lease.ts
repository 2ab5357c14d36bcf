/**
 * @module
 * Leases, which expire together with their attached keys unless they are kept alive.
 *
 * Row layout: crc-32 of the row key and of all that follows (4 bytes); format version (1); 1 if implicit, else 0 (1);
 * time to live in ms (8); cluster time of the last renewal (8); renewal count (8); number of attached keys (8); bytes
 * of those keys and their records (8). Format 2, since cluster version 5, adds the owner (`lease-owner.ts`). A lease
 * without an owner has format 1.
 */

import { allocate } from "../rows/bytes.ts";
import {
  attachmentKey,
  attachmentScan,
  attachmentScanWithin,
  dueKey,
  type KeyRange,
  keyName,
  keyOfAttachment,
  lastRestartKey,
  leaseKey,
  putUint32,
  putUint64,
  uint32At,
  uint64At,
} from "../rows/keys.ts";
import { type LeaseId, leaseIdOf } from "../rows/lease-id.ts";
import { isBefore, overlaid, RowsMissingError } from "../rows/read-ahead.ts";
import { type Crc32, RecordFormatError } from "../rows/record.ts";
import type { Row, RowChange, Scan } from "../rows/row.ts";
import { changesWithin, type StagedRows } from "../rows/staged-rows.ts";
import type { Steps } from "../rows/steps.ts";
import type { LeaseView } from "../state-view.ts";
import { decodeLastRestart, dueTimeOf, type LeaseClock, type LeaseTimes, lastRestartRow } from "./lease-time.ts";

export interface LeaseRecord extends LeaseTimes {
  readonly keys: number;
  readonly bytes: number;
  /** In its stored form. Absent when the lease is not restricted to any prefixes. */
  readonly owner?: Uint8Array | undefined;
}

const formatVersions = { plain: 1, owned: 2 } as const;
const rowBytes = 46;
/** Odd, so that the steps reach every id, and too long to reach the ids of later commands. */
const collisionStep = 2n ** 53n + 1n;
const attached = new Uint8Array(0);

export function encodeLease(rowKey: Uint8Array, lease: LeaseRecord, crc32: Crc32): Uint8Array {
  const { owner } = lease;
  const row = allocate(rowBytes + (owner?.length ?? 0));
  row[4] = owner === undefined ? formatVersions.plain : formatVersions.owned;
  row[5] = lease.implicit ? 1 : 0;
  putUint64(row, 6, lease.ttlMs);
  putUint64(row, 14, lease.renewedTime);
  putUint64(row, 22, lease.renewal);
  putUint64(row, 30, lease.keys);
  putUint64(row, 38, lease.bytes);
  if (owner !== undefined) row.set(owner, rowBytes);
  putUint32(row, 0, crc32(row.subarray(4), crc32(rowKey)));
  return row;
}

/** Throws `RecordFormatError` when the row does not verify. */
export function decodeLease(rowKey: Uint8Array, row: Uint8Array, crc32: Crc32): LeaseRecord {
  if (row.length < rowBytes || uint32At(row, 0) !== crc32(row.subarray(4), crc32(rowKey)))
    throw new RecordFormatError("the checksum of a lease is wrong");
  const isOwned = row.length > rowBytes;
  if (row[4] !== (isOwned ? formatVersions.owned : formatVersions.plain))
    throw new RecordFormatError(`a lease of format ${row[4] ?? 0}`);
  const lease = {
    implicit: row[5] === 1,
    ttlMs: uint64At(row, 6),
    renewedTime: uint64At(row, 14),
    renewal: uint64At(row, 22),
    keys: uint64At(row, 30),
    bytes: uint64At(row, 38),
  };
  return isOwned ? { ...lease, owner: row.subarray(rowBytes) } : lease;
}

/** Converts a lease record to the form that readers get. */
export function leaseOf(leaseId: LeaseId, lease: LeaseRecord, clock: LeaseClock): LeaseView {
  const { ttlMs, renewal, keys, implicit } = lease;
  return { leaseId, ttlMs, dueTime: dueTimeOf(lease, clock), renewal, keys, implicit };
}

/** The leases, including the changes that the current batch has staged. */
export class LeaseTable {
  readonly #rows: StagedRows;
  readonly #crc32: Crc32;
  /** Implicit leases whose last key the current command has detached. */
  readonly #emptied: LeaseId[] = [];
  /** The attachment rows that the batch has changed, by lease id and row key. */
  readonly #changed = new Map<LeaseId, Map<string, RowChange>>();
  /** The leases that the batch has removed. If one is granted again, its rows from before the batch do not count. */
  readonly #removed = new Set<LeaseId>();
  /** The number of leases. */
  count: number;
  /** The earliest time at which a lease that the batch has granted or renewed can expire. */
  earliestDue: number = Number.POSITIVE_INFINITY;

  constructor(rows: StagedRows, crc32: Crc32, count: number) {
    this.#rows = rows;
    this.#crc32 = crc32;
    this.count = count;
  }

  get(leaseId: LeaseId): LeaseRecord | undefined {
    const rowKey = leaseKey(leaseId);
    const row = this.#rows.get(rowKey);
    return row === undefined ? undefined : decodeLease(rowKey, row, this.#crc32);
  }

  /** See `LeaseClock`. */
  get lastRestartTime(): number | null {
    return decodeLastRestart(this.#rows.get(lastRestartKey), this.#crc32);
  }

  /** Keeps later terms from restarting leases. Only the first call counts. */
  endRestarts(termStartTime: number): void {
    if (this.lastRestartTime === null) this.#rows.set(lastRestartKey, lastRestartRow(termStartTime, this.#crc32).value);
  }

  /** The id for a new lease: `generated`, unless a client has chosen that for a lease that still exists. */
  unusedId(generated: number): LeaseId {
    let leaseId: LeaseId = generated;
    while (this.#rows.get(leaseKey(leaseId)) !== undefined) leaseId = leaseIdOf(BigInt(leaseId) + collisionStep);
    return leaseId;
  }

  grant(
    leaseId: LeaseId,
    { ttlMs, implicit, owner }: Pick<LeaseRecord, "ttlMs" | "implicit" | "owner">,
    time: number,
  ): void {
    this.count++;
    this.#set(leaseId, { ttlMs, implicit, owner, renewedTime: time, renewal: 0, keys: 0, bytes: 0 });
    this.#setDue(leaseId, time + ttlMs);
  }

  renew(leaseId: LeaseId, lease: LeaseRecord, time: number): void {
    this.#rows.set(dueKey(lease.renewedTime + lease.ttlMs, leaseId), null);
    this.#set(leaseId, { ...lease, renewedTime: time, renewal: lease.renewal + 1 });
    this.#setDue(leaseId, time + lease.ttlMs);
  }

  /** The lease must exist. */
  attach(leaseId: LeaseId, key: Uint8Array, bytes: number): void {
    const lease = this.#existing(leaseId);
    this.#change(leaseId, { key: attachmentKey(leaseId, key), value: attached });
    this.#set(leaseId, { ...lease, keys: lease.keys + 1, bytes: lease.bytes + bytes });
  }

  /** Adds `bytes` to the lease's size after one of its keys was overwritten. */
  resize(leaseId: LeaseId, bytes: number): void {
    const lease = this.#existing(leaseId);
    this.#set(leaseId, { ...lease, bytes: lease.bytes + bytes });
  }

  detach(leaseId: LeaseId, key: Uint8Array, bytes: number): void {
    const lease = this.#existing(leaseId);
    this.#change(leaseId, { key: attachmentKey(leaseId, key), value: null });
    this.#set(leaseId, { ...lease, keys: lease.keys - 1, bytes: lease.bytes - bytes });
    if (lease.implicit && lease.keys === 1) this.#emptied.push(leaseId);
  }

  /**
   * Like `detach`, with far less memory. No further command may follow in the batch, and the current one may not attach
   * a key to this lease.
   */
  detachFinally(leaseId: LeaseId, key: Uint8Array, bytes: number): void {
    const lease = this.#existing(leaseId);
    this.#rows.setFinal(attachmentKey(leaseId, key), null);
    if (!lease.implicit || lease.keys > 1)
      return this.#set(leaseId, { ...lease, keys: lease.keys - 1, bytes: lease.bytes - bytes });
    this.count--;
    this.#rows.setFinal(leaseKey(leaseId), null);
    this.#rows.setFinal(dueKey(lease.renewedTime + lease.ttlMs, leaseId), null);
  }

  /** Deletes only the attachment row, for a lease that this command removes. */
  dropAttachment(leaseId: LeaseId, key: Uint8Array): void {
    this.#rows.set(attachmentKey(leaseId, key), null);
  }

  /** Called after each command. Removes implicit leases that have lost their key and not gained another. */
  removeEmptied(): void {
    for (let leaseId = this.#emptied.pop(); leaseId !== undefined; leaseId = this.#emptied.pop()) {
      const lease = this.get(leaseId);
      if (lease?.keys === 0) this.remove(leaseId, lease);
    }
  }

  /** The lease must have no attached keys left. */
  remove(leaseId: LeaseId, lease: LeaseRecord): void {
    this.count--;
    this.#removed.add(leaseId);
    this.#changed.delete(leaseId);
    this.#rows.set(leaseKey(leaseId), null);
    this.#rows.set(dueKey(lease.renewedTime + lease.ttlMs, leaseId), null);
  }

  /** All keys of the lease, in order. Throws `RecordFormatError` if some are missing. */
  *keysOf(leaseId: LeaseId, lease: LeaseRecord): Steps<Uint8Array[]> {
    const keys = yield* whenRead(() =>
      Array.from(this.#attachments(leaseId, attachmentScan(leaseId)), ({ key }) => keyOfAttachment(key)),
    );
    if (keys.length !== lease.keys)
      throw new RecordFormatError(`lease ${leaseId} has ${lease.keys} keys, and ${keys.length} are attached to it`);
    return keys;
  }

  /** Whether the lease has a key in one of the ranges. The cost does not depend on its other keys. */
  *holdsKeyIn(leaseId: LeaseId, ranges: readonly KeyRange[]): Steps<boolean> {
    for (const { from, to } of ranges) {
      const scan = attachmentScanWithin(leaseId, from, to);
      const isHeld = yield* whenRead(() => this.#attachments(leaseId, scan)[Symbol.iterator]().next().done !== true);
      if (isHeld) return true;
    }
    return false;
  }

  /** Throws `RowsMissingError` on reaching rows that are not loaded. */
  #attachments(leaseId: LeaseId, scan: Scan): Iterable<Row> {
    const rows = this.#removed.has(leaseId) ? [] : this.#rows.unchangedRows(scan);
    const changes = this.#changed.get(leaseId);
    return changes === undefined ? rows : overlaid(rows, changesWithin(scan, changes.values()), isBefore("asc"));
  }

  #change(leaseId: LeaseId, change: RowChange): void {
    this.#changed.getOrInsertComputed(leaseId, () => new Map()).set(keyName(change.key), change);
    this.#rows.set(change.key, change.value);
  }

  #existing(leaseId: LeaseId): LeaseRecord {
    const lease = this.get(leaseId);
    if (lease === undefined) throw new RecordFormatError(`a key is attached to lease ${leaseId}, which is not there`);
    return lease;
  }

  #set(leaseId: LeaseId, lease: LeaseRecord): void {
    const rowKey = leaseKey(leaseId);
    this.#rows.set(rowKey, encodeLease(rowKey, lease, this.#crc32));
  }

  #setDue(leaseId: LeaseId, time: number): void {
    this.#rows.set(dueKey(time, leaseId), attached);
    this.earliestDue = Math.min(this.earliestDue, time);
  }
}

/** Retries `read` each time the missing rows have been loaded. */
function* whenRead<Found>(read: () => Found): Steps<Found> {
  for (;;) {
    try {
      return read();
    } catch (error) {
      if (!(error instanceof RowsMissingError)) throw error;
      yield error;
    }
  }
}
