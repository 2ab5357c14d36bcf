/**
 * @module
 * Executes one command against the state.
 *
 * A command that reads ranges may need rows that are not loaded yet. It may then be abandoned, and must leave no trace.
 * So it stages its changes only after it has read everything. A large command yields periodically (`Steps`).
 */

import type { Condition, DueKey, KeyValuePair, Operation } from "../command.ts";
import { decodeCount, encodeCount } from "../count.ts";
import { linesClusterVersion, operationsMax, pageBytesMax, pageKeysMax } from "../limits.ts";
import type { MetadataChange } from "../metadata.ts";
import { draftTake } from "../queue/draft.ts";
import { withQueueChanges } from "../queue/transaction-steps.ts";
import { draftRangeTransaction } from "../ranges/draft.ts";
import type { Rejection, Result } from "../result.ts";
import { attachmentScan, currentScan, type KeyRange } from "../rows/keys.ts";
import type { KnownSpans } from "../rows/known-spans.ts";
import type { LeaseId } from "../rows/lease-id.ts";
import type { ValueRecord } from "../rows/record.ts";
import type { Order, Row, Scan } from "../rows/row.ts";
import type { Steps } from "../rows/steps.ts";
import { changesKeyTwice, isEmptyRange, type Transaction } from "../transaction.ts";
import { ownerOfNewLeases } from "./authorize.ts";
import {
  type Execution,
  type ExecutionOutcome,
  replacesTooMuch,
  runStaging,
  type Staging,
  shouldYield,
  unchanged,
} from "./execution.ts";
import { prepareLeaseEnd, prepareLeaseEnds } from "./lease-end.ts";
import { measureLeasedKey } from "./staged-batch.ts";
import { draftTransaction, forEachRecord, type TransactionDraft } from "./transaction-run.ts";

const noCondition: Condition = { kind: "none" };

/** The scans that the operation most likely needs. It may turn out to need more. */
export function scansOf(operation: Operation, spans: KnownSpans): readonly Scan[] {
  if (isSmall(operation)) return [];
  switch (operation.kind) {
    case "deleteRange":
      return unknownStartOf(operation.range, "asc", spans);
    case "txn":
      return operation.transaction.success.flatMap((each) => {
        if (each.kind === "range") return unknownStartOf(each.range, each.order, spans);
        return each.kind === "deleteRange" ? unknownStartOf(each.range, "asc", spans) : [];
      });
    case "leaseRevoke":
    case "leaseExpire":
      return [attachmentScan(operation.leaseId)];
    case "leasesExpire":
      return operation.leases.map(({ leaseId }) => attachmentScan(leaseId));
    case "keysExpire":
    case "putAll":
    case "rangeTxn":
    case "take":
      return [];
  }
}

function unknownStartOf(range: KeyRange, order: Order, spans: KnownSpans): readonly Scan[] {
  if (isEmptyRange(range)) return [];
  const { part, names } = spans.firstPart(currentScan(range, order));
  return names === null ? [part] : [];
}

/** Whether an operation is small: it needs no scan and changes few keys. */
const small = {
  put: true,
  increment: true,
  putAll: false,
  delete: true,
  deleteRange: false,
  txn: false,
  rangeTxn: false,
  take: false,
  leaseGrant: true,
  leaseKeepAlive: true,
  leaseRevoke: false,
  leaseExpire: false,
  leasesExpire: false,
  keysExpire: false,
  sessionOpen: true,
  metadata: true,
  compact: true,
} as const;

type SmallKind = { [Kind in Operation["kind"]]: (typeof small)[Kind] extends true ? Kind : never }[Operation["kind"]];

export type SmallOperation = Extract<Operation, { kind: SmallKind }>;

export function isSmall(operation: Operation): operation is SmallOperation {
  return small[operation.kind];
}

export function executeSmall(execution: Execution, operation: SmallOperation): ExecutionOutcome {
  switch (operation.kind) {
    case "put":
      return executePut(execution, operation);
    case "increment":
      return executeIncrement(execution, operation);
    case "delete":
      return executeDelete(execution, operation);
    case "leaseGrant":
      return grantLease(execution, operation.ttlMs, operation.leaseId ?? 0);
    case "leaseKeepAlive":
      return renewLeases(execution, operation.leaseIds);
    case "sessionOpen":
      return { result: execution.writeSessions.open(operation.sessionId, execution.time), changed: false };
    case "metadata":
      return changeMetadata(execution, operation);
    case "compact":
      return { result: compact(execution, operation.revision), changed: false };
  }
}

/**
 * Reads everything that the operation needs. Only the returned function stages changes, and it requests no more rows.
 */
export function* prepare(execution: Execution, operation: Operation): Steps<Staging> {
  if (isSmall(operation)) return () => executeSmall(execution, operation);
  switch (operation.kind) {
    case "putAll":
      return yield* preparePutAll(execution, operation.pairs);
    case "deleteRange": {
      const { range, modRevisionMax } = operation;
      if (modRevisionMax !== undefined) return yield* preparePageDeletion(execution, range, modRevisionMax);
      const transaction = { compares: [], success: [operation], failure: [] };
      const staging = yield* prepareTransaction(execution, transaction);
      return function* () {
        const { result, changed } = yield* runStaging(staging);
        const [deletion] = result.kind === "txn" && result.results !== null ? result.results : [];
        if (deletion?.kind !== "delete") return { result, changed };
        return { result: { kind: "deleted", deleted: deletion.deleted }, changed };
      };
    }
    case "txn":
      return yield* prepareTransaction(execution, operation.transaction, operation.now);
    case "rangeTxn": {
      const draft = yield* draftRangeTransaction(execution, operation.transaction);
      if (draft.kind !== "draft") return unchanged(draft);
      return stagingOf(execution, draft, { kind: "rangeTxn", succeeded: draft.succeeded, results: draft.results });
    }
    case "take": {
      const draft = yield* draftTake(execution, operation.take);
      if (draft.kind !== "draft") return unchanged(draft);
      const { changes, result } = draft;
      return stagingOf(execution, { changes, changedKeys: changes.length }, { kind: "taken", ...result });
    }
    case "leaseRevoke":
    case "leaseExpire":
      return yield* prepareLeaseEnd(execution, operation);
    case "leasesExpire":
      return yield* prepareLeaseEnds(execution, operation.leases);
    case "keysExpire":
      return () => expireKeys(execution, operation);
  }
}

function* preparePutAll(execution: Execution, pairs: readonly KeyValuePair[]): Steps<Staging> {
  let replacedBytes = 0;
  for (const [ordinal, { key }] of pairs.entries()) {
    if (shouldYield(ordinal, execution.itemsPerStep)) yield null;
    replacedBytes += execution.batch.headOf(key)?.valueBytes ?? 0;
  }
  if (replacesTooMuch(execution, replacedBytes)) return unchanged({ kind: "tooLarge", what: "replacement" });
  return () => putAll(execution, pairs);
}

function* putAll(
  { batch, itemsPerStep, revision, time }: Execution,
  pairs: readonly KeyValuePair[],
): Steps<ExecutionOutcome> {
  for (const [ordinal, { key, value }] of pairs.entries()) {
    if (batch.ahead.flushIfFull() || shouldYield(ordinal, itemsPerStep)) yield null;
    batch.put(key, value, { leaseId: 0 }, { revision, ordinal }, time);
  }
  return { result: { kind: "putAll" }, changed: true };
}

function executePut(execution: Execution, operation: Extract<Operation, { kind: "put" }>): ExecutionOutcome {
  const { batch, revision, time } = execution;
  const { key, value, leaseId, ttlMs, condition } = operation;
  if (condition.kind !== "none") {
    const current = batch.headOf(key);
    if (!holds(condition, current)) return conditionFailed(current);
  }
  if (operation.keepsExpiry === true) return putKeepingExpiry(execution, key, value);
  const position = { revision, ordinal: 0 };
  if (ttlMs !== undefined) {
    const granted = newLeaseId(execution, 0);
    batch.leases.grant(granted, { ttlMs, implicit: true, owner: ownerOfNewLeases(execution) }, time);
    batch.put(key, value, { leaseId: granted }, position, time);
    return { result: { kind: "put", modRevision: revision, leaseId: granted }, changed: true };
  }
  if (leaseId !== 0) {
    const rejection = validateLeasedPuts(execution, [{ key, value, leaseId }]);
    if (rejection !== null) return { result: rejection, changed: false };
  }
  batch.put(key, value, operation, position, time);
  return { result: { kind: "put", modRevision: revision }, changed: true };
}

/** A key that does not exist gets no expiry. */
function putKeepingExpiry(execution: Execution, key: Uint8Array, value: Uint8Array): ExecutionOutcome {
  const { leaseId = 0, expiresAt } = execution.batch.headOf(key) ?? {};
  return executePut(execution, { kind: "put", key, value, leaseId, expiresAt, condition: noCondition });
}

function executeIncrement(
  execution: Execution,
  operation: Extract<Operation, { kind: "increment" }>,
): ExecutionOutcome {
  const { key, by, condition } = operation;
  const current = execution.batch.present(key);
  if (!holds(condition, current)) return conditionFailed(current);
  const count = current === undefined ? 0 : decodeCount(current.value);
  if (count === undefined) return { result: { kind: "notAnInteger", what: "value" }, changed: false };
  const sum = count + by;
  if (!Number.isSafeInteger(sum)) return { result: { kind: "notAnInteger", what: "sum" }, changed: false };
  const value = encodeCount(sum);
  const outcome =
    current === undefined
      ? executePut(execution, { ...operation, kind: "put", value })
      : putKeepingExpiry(execution, key, value);
  return outcome.changed ? { result: { kind: "incremented", value: sum }, changed: true } : outcome;
}

function executeDelete(execution: Execution, operation: Extract<Operation, { kind: "delete" }>): ExecutionOutcome {
  const { batch, revision, time } = execution;
  const current = batch.present(operation.key);
  if (!holds(operation.condition, current)) return conditionFailed(current);
  if (current === undefined) return { result: { kind: "deleted", deleted: 0 }, changed: false };
  batch.delete(operation.key, current.row, { revision, ordinal: 0 }, time);
  return { result: { kind: "deleted", deleted: 1 }, changed: true };
}

/** Takes no revision, except that a client URL moves an empty store to revision 1: etcd's clients take 0 for "now". */
function changeMetadata({ metadata, index, revision }: Execution, change: MetadataChange): ExecutionOutcome {
  const result = metadata.change(change, index);
  const isUrlPut = change.space === "clientUrls" && change.value !== null && result.kind === "metadataItemChanged";
  return { result, changed: isUrlPut && revision === 1 };
}

function grantLease(execution: Execution, ttlMs: number, chosenId: LeaseId): ExecutionOutcome {
  if (chosenId !== 0 && execution.batch.leases.get(chosenId) !== undefined)
    return { result: { kind: "leaseExists", leaseId: chosenId }, changed: false };
  const leaseId = chosenId === 0 ? newLeaseId(execution, 0) : chosenId;
  execution.batch.leases.grant(leaseId, { ttlMs, implicit: false, owner: ownerOfNewLeases(execution) }, execution.time);
  return { result: { kind: "leaseGranted", leaseId, ttlMs }, changed: false };
}

function renewLeases({ batch, time }: Execution, leaseIds: readonly LeaseId[]): ExecutionOutcome {
  const leases = leaseIds.map((leaseId) => {
    const lease = batch.leases.get(leaseId);
    if (lease !== undefined) batch.leases.renew(leaseId, lease, time);
    return { leaseId, ttlMs: lease?.ttlMs ?? 0 };
  });
  return { result: { kind: "leasesRenewed", leases }, changed: false };
}

function compact(execution: Execution, compactedRevision: number): Result {
  const current = execution.revision - 1;
  if (compactedRevision === 0 || compactedRevision > current) return { kind: "wrongRevision", revision: current };
  if (compactedRevision <= execution.compactedRevision)
    return { kind: "alreadyCompacted", compactedRevision: execution.compactedRevision };
  execution.compactedRevision = compactedRevision;
  return { kind: "compacted", compactedRevision };
}

/** A generated id combines its command's log index with its position in the command. It is unique, and never 0. */
function newLeaseId({ batch, index }: Execution, position: number): LeaseId {
  return batch.leases.unusedId(index * operationsMax + position);
}

/** An old entry may have no `now`. A new front then precedes the other due items. */
function* prepareTransaction(execution: Execution, transaction: Transaction, now = 0): Steps<Staging> {
  const { batch, limits, itemsPerStep, revision } = execution;
  if (changesKeyTwice(transaction)) return unchanged({ kind: "keyChangedTwice" });
  const options = { limits, revision, newLeaseId: (position: number) => newLeaseId(execution, position), itemsPerStep };
  const draft = yield* draftTransaction(transaction, batch, options);
  if (draft.kind !== "draft") return unchanged(draft);
  if (replacesTooMuch(execution, draft.replacedBytes)) return unchanged({ kind: "tooLarge", what: "replacement" });
  const hasLines = execution.clusterVersion >= linesClusterVersion;
  const whole = hasLines ? yield* withQueueChanges(execution, transaction, draft, now) : draft;
  if (whole === null) return unchanged({ kind: "keyChangedTwice" });
  return stagingOf(execution, whole, { kind: "txn", succeeded: draft.succeeded, results: draft.results });
}

function* preparePageDeletion(execution: Execution, range: KeyRange, modRevisionMax: number): Steps<Staging> {
  const rows = yield* rowsOfPage(execution, range, modRevisionMax);
  if (rows === null) return unchanged({ kind: "tooLarge", what: "page" });
  const result = { kind: "deleted", deleted: rows.length } as const;
  if (rows.length === 0) return unchanged(result);
  return stagingOf(execution, { changes: [{ kind: "delete", rows }], changedKeys: rows.length }, result);
}

type DraftedChanges = Pick<TransactionDraft, "changes" | "changedKeys">;

function stagingOf(execution: Execution, draft: DraftedChanges, result: Result): Staging {
  const puts: LeasedPut[] = [];
  for (const change of draft.changes)
    if (change.kind === "put" && change.ttlMs === 0 && change.record.leaseId !== 0)
      puts.push({ key: change.key, value: change.record.value, leaseId: change.record.leaseId });
  const rejection = validateLeasedPuts(execution, puts);
  if (rejection !== null) return unchanged(rejection);
  return () => {
    execution.batch.expectChanges(draft.changedKeys, new Set(puts.map(({ leaseId }) => leaseId)));
    return stageDraft(execution, draft, result);
  };
}

function* stageDraft(execution: Execution, draft: DraftedChanges, result: Result): Steps<ExecutionOutcome> {
  const { batch, itemsPerStep, revision, time } = execution;
  let ordinal = 0;
  for (const change of draft.changes) {
    if (change.kind === "delete") {
      for (const { key, value: row } of change.rows) {
        if (batch.ahead.flushIfFull() || shouldYield(ordinal, itemsPerStep)) yield null;
        batch.delete(key, row, { revision, ordinal: ordinal++ }, time);
      }
      continue;
    }
    if (batch.ahead.flushIfFull()) yield null;
    if (change.kind === "deleteAfterPut") {
      batch.deleteEvenIfAbsent(change.key, { revision, ordinal: ordinal++ }, time);
      continue;
    }
    const { key, name, record, ttlMs, isRecreated = false } = change;
    const { value, leaseId, expiresAt } = record;
    if (ttlMs > 0) batch.leases.grant(leaseId, { ttlMs, implicit: true, owner: ownerOfNewLeases(execution) }, time);
    batch.put(key, value, { leaseId, expiresAt, isRecreated }, { revision, ordinal: ordinal++ }, time, name);
  }
  return { result, changed: draft.changes.length > 0 };
}

interface LeasedPut extends KeyValuePair {
  readonly leaseId: LeaseId;
}

/** Returns why these keys cannot all be attached to their leases; null if they can. */
function validateLeasedPuts({ batch, limits }: Execution, puts: readonly LeasedPut[]): Rejection | null {
  const added = new Map<LeaseId, { keys: number; bytes: number }>();
  for (const { key, value, leaseId } of puts) {
    const lease = batch.leases.get(leaseId);
    if (lease === undefined) return { kind: "leaseNotFound", leaseId };
    const sum = added.getOrInsert(leaseId, { keys: lease.keys, bytes: lease.bytes });
    const current = batch.headOf(key);
    const isAttached = current?.leaseId === leaseId;
    if (!isAttached) sum.keys++;
    sum.bytes += isAttached ? value.length - current.valueBytes : measureLeasedKey(key, value.length);
    if (sum.keys > limits.leaseKeysMax || sum.bytes > limits.leaseBytesMax) return { kind: "leaseFull", leaseId };
  }
  return null;
}

function holds(condition: Condition, current: Pick<ValueRecord, "modRevision"> | undefined): boolean {
  switch (condition.kind) {
    case "none":
      return true;
    case "absent":
      return current === undefined;
    case "present":
      return current !== undefined;
    case "modRevision":
      return current?.modRevision === condition.revision;
  }
}

function conditionFailed(current: Pick<ValueRecord, "modRevision"> | undefined): ExecutionOutcome {
  return { result: { kind: "conditionFailed", modRevision: current?.modRevision ?? 0 }, changed: false };
}

/**
 * Deletes keys whose `expiresAt` has passed. The leader has read its clock; the command only carries the reading.
 *
 * Skips a key that was deleted since the leader saw it, or got a later expiry or none. So a late or repeated command
 * does no harm. A write that leaves the key due does not spare it: a busy counter would never expire.
 */
function* expireKeys(
  { batch, itemsPerStep, revision, time }: Execution,
  { wallTime, keys }: { readonly wallTime: number; readonly keys: readonly DueKey[] },
): Steps<ExecutionOutcome> {
  let deleted = 0;
  for (const [at, { key, modRevision }] of keys.entries()) {
    if (batch.ahead.flushIfFull() || shouldYield(at, itemsPerStep)) yield null;
    const record = batch.present(key);
    if (record?.expiresAt === undefined || record.expiresAt > wallTime || record.createRevision > modRevision) continue;
    batch.delete(key, record.row, { revision, ordinal: deleted++ }, time);
  }
  return { result: { kind: "deleted", deleted }, changed: deleted > 0 };
}

/**
 * The current rows that the deletion of a page removes: those of a short range, except for its keys that have changed
 * after a given revision. Null if the range is too large for a page.
 */
function* rowsOfPage(
  { batch, itemsPerStep }: Execution,
  range: KeyRange,
  modRevisionMax: number,
): Steps<readonly Row[] | null> {
  const rows: Row[] = [];
  let keys = 0;
  let bytes = 0;
  const fits = (): boolean => keys <= pageKeysMax && bytes <= pageBytesMax;
  yield* forEachRecord({ itemsPerStep, range, order: "asc", source: batch }, ({ key, value: record }) => {
    keys++;
    bytes += key.length + record.value.length;
    if (record.modRevision <= modRevisionMax) rows.push({ key, value: record.row });
    return fits();
  });
  return fits() ? rows : null;
}
