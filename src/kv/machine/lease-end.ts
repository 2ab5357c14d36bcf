/**
 * @module
 * Revokes or expires leases, and deletes their keys.
 *
 * `leasesExpire` names each lease with the last renewal that the leader's store had seen. One command expires few
 * enough leases that writers wait only briefly. The store's time is one tick behind the timestamps, so no lease expires
 * early.
 */

import type { DueLease, Operation } from "../command.ts";
import type { LeaseId } from "../rows/lease-id.ts";
import { RecordFormatError } from "../rows/record.ts";
import type { Steps } from "../rows/steps.ts";
import { type Execution, type Staging, shouldYield, unchanged } from "./execution.ts";
import type { LeaseRecord } from "./lease.ts";
import { dueTimeOf } from "./lease-time.ts";

interface EndedLease {
  readonly leaseId: LeaseId;
  readonly lease: LeaseRecord;
  readonly keys: readonly Uint8Array[];
}

export function* prepareLeaseEnd(
  execution: Execution,
  operation: Extract<Operation, { kind: "leaseRevoke" | "leaseExpire" }>,
): Steps<Staging> {
  const { leases } = execution.batch;
  const { leaseId } = operation;
  const lease = leases.get(leaseId);
  if (lease === undefined) return unchanged({ kind: "leaseNotFound", leaseId });
  if (operation.kind === "leaseExpire" && !isDue(execution, operation, lease))
    return unchanged({ kind: "leaseEnded", deleted: 0 });
  return stagingOf(execution, [{ leaseId, lease, keys: yield* leases.keysOf(leaseId, lease) }]);
}

/** Expires the leases that are due, in order, up to the limits of one command. */
export function* prepareLeaseEnds(execution: Execution, due: readonly DueLease[]): Steps<Staging> {
  const { batch, limits, itemsPerStep } = execution;
  const endedLeases = new Map<LeaseId, EndedLease>();
  let keys = 0;
  let bytes = 0;
  for (const [ordinal, each] of due.entries()) {
    if (shouldYield(ordinal, itemsPerStep)) yield null;
    const { leaseId } = each;
    const lease = batch.leases.get(leaseId);
    if (lease === undefined || endedLeases.has(leaseId) || !isDue(execution, each, lease)) continue;
    keys += lease.keys;
    bytes += lease.bytes;
    const isFull = keys > limits.expiredKeysMax || bytes > limits.expiredBytesMax;
    if (isFull && endedLeases.size > 0) break;
    endedLeases.set(leaseId, { leaseId, lease, keys: yield* batch.leases.keysOf(leaseId, lease) });
  }
  return stagingOf(execution, [...endedLeases.values()]);
}

/** `renewal` may be that of an earlier lease with the same id. The time alone keeps the new lease from ending early. */
function isDue({ batch, time, termStartTime }: Execution, { renewal }: DueLease, lease: LeaseRecord): boolean {
  const clock = { termStartTime, lastRestartTime: batch.leases.lastRestartTime };
  return lease.renewal === renewal && time >= dueTimeOf(lease, clock);
}

function stagingOf(execution: Execution, endedLeases: readonly EndedLease[]): Staging {
  const keys = endedLeases.reduce((sum, ended) => sum + ended.keys.length, 0);
  return function* () {
    execution.batch.expectChanges(keys);
    let deleted = 0;
    for (const ended of endedLeases) {
      for (const key of ended.keys) {
        if (execution.batch.ahead.flushIfFull() || shouldYield(deleted, execution.itemsPerStep)) yield null;
        deleteKey(execution, ended.leaseId, key, deleted++);
      }
      execution.batch.leases.remove(ended.leaseId, ended.lease);
    }
    return { result: { kind: "leaseEnded", deleted }, changed: deleted > 0 };
  };
}

function deleteKey({ batch, revision, time }: Execution, leaseId: LeaseId, key: Uint8Array, ordinal: number): void {
  const record = batch.present(key);
  if (record?.leaseId !== leaseId)
    throw new RecordFormatError(`a key that is not of lease ${leaseId} is attached to it`);
  batch.deleteWithLease(key, record.row, { revision, ordinal }, time);
}
