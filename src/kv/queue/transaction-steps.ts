/**
 * @module
 * What a transaction does to lines, since cluster version 15, to groups and batches, since 16, and to cancelled
 * attempts, since 19.
 *
 * A put with `joinsLine` or `track` announces a new item. All other events are read from the writes by which every
 * release moves and ends items, so the clients of all releases keep lines, groups and batches going. The client builds
 * those writes in src/client/recipes/queue/transitions.ts.
 *
 * Every transaction therefore looks for a queue's keys among its puts and deletions, and a write below `balsa/queue/`
 * can change further keys. In return, a line advances in the revision that ends an item.
 */

import {
  addedKeyOf,
  batchFolder,
  cancelledFolder,
  deadFolder,
  groupControlClusterVersion,
  itemFolder,
  pauseFolder,
  runningFolder,
  stoppingClusterVersion,
  stoppingFolder,
  stoppingKeyOf,
  ticketFolder,
  waitingFolder,
} from "../../base/queue-format.ts";
import { groupsClusterVersion } from "../limits.ts";
import type { Execution } from "../machine/execution.ts";
import type { TransactionDraft } from "../machine/transaction-run.ts";
import type { TransactionResult } from "../result.ts";
import { bytesOfName, keyName } from "../rows/keys.ts";
import type { KeyRecord } from "../rows/record.ts";
import type { Steps } from "../rows/steps.ts";
import type { Transaction, TransactionOperation } from "../transaction.ts";
import { Batches, batchMarkClusterVersion } from "./batches.ts";
import { groupRepairClusterVersion } from "./groups.ts";
import { parseItemRecord } from "./keys.ts";
import { type LineItem, Lines, parseLineItem } from "./lines.ts";
import { QueueDrafts } from "./queue-drafts.ts";
import { beginStopping, endStopping } from "./stopping.ts";
import { queuePrefixLengthOf } from "./take.ts";
import { hasTickets, Tracker } from "./tracker.ts";

/** A put or a deletion of one of a queue's keys. */
interface QueueWrite {
  readonly prefix: string;
  readonly name: string;
  readonly operation: Extract<TransactionOperation, { kind: "put" | "delete" }>;
}

type LineStep = { readonly prefix: string } & (
  | { readonly kind: "join"; readonly item: LineItem; readonly position: string }
  | { readonly kind: "leave"; readonly id: string }
);

type Changes = Pick<TransactionDraft, "changes" | "changedKeys">;

/** Undefined for an operation that cannot change a line, and for a malformed join. */
export function lineStepOf(operation: TransactionOperation): LineStep | undefined {
  const write = queueWriteOf(operation);
  return write && lineStepOfWrite(write);
}

/** Whether some path through the transaction may change a line, a group or a batch. It then needs a time. */
export function mayChangeQueues({ success, failure }: Transaction): boolean {
  const isStep = (operation: TransactionOperation): boolean => {
    if (operation.kind === "txn") return mayChangeQueues(operation.transaction);
    const write = queueWriteOf(operation);
    if (write === undefined) return false;
    if (isTracked(write) || vacates(write) || dropsTicket(write) || resumesGroup(write)) return true;
    return lineStepOfWrite(write) !== undefined;
  };
  return success.some(isStep) || failure.some(isStep);
}

/** The draft's changes, and those that follow from them. Null if both would change the same key. */
export function* withQueueChanges(
  execution: Execution,
  transaction: Transaction,
  draft: TransactionDraft,
  now: number,
): Steps<Changes | null> {
  const writes = executedWrites(transaction, draft);
  if (writes.length === 0) return draft;
  const queues = new QueueDrafts(execution, now, draft.state);
  if (execution.clusterVersion >= stoppingClusterVersion) trackStopping(execution, queues, writes);
  if (execution.clusterVersion >= batchMarkClusterVersion) markCancelledBatch(queues, writes);
  for (const [prefix, steps] of byQueue(writes.map(lineStepOfWrite).filter((step) => step !== undefined))) {
    const lines = new Lines(queues.of(prefix));
    // Items leave first, since the scan for a line's next item sees none that this command has added.
    for (const step of steps) if (step.kind === "leave") yield* lines.leave(step.id);
    for (const step of steps) if (step.kind === "join") yield* lines.join(step.item, step.position);
  }
  if (queues.changedKeys().some(({ key, name }) => draft.state.hasChanged(key, name))) return null;
  if (execution.clusterVersion >= groupsClusterVersion)
    for (const [prefix, own] of byQueue(writes.filter((write) => isEvent(write, execution.clusterVersion))))
      yield* track(execution, queues, prefix, own);
  return merged(draft, queues);
}

/** The first such write of each queue decides the order of the changes, so a version must not see a later one's events. */
function isEvent(write: QueueWrite, clusterVersion: number): boolean {
  if (dropsTicket(write)) return clusterVersion >= groupRepairClusterVersion;
  if (resumesGroup(write)) return clusterVersion >= groupControlClusterVersion;
  return isTracked(write) || movesItem(write);
}

/** A transaction cancels an attempt if it empties the slot, and puts its marker. */
function trackStopping({ batch }: Execution, queues: QueueDrafts, writes: readonly QueueWrite[]): void {
  for (const { prefix, name, operation } of writes) {
    if (operation.kind === "delete" && name.startsWith(stoppingFolder))
      endStopping(queues, prefix, name, batch.present(operation.key));
    if (operation.kind !== "put" || !name.startsWith(cancelledFolder)) continue;
    const slot = name.slice(cancelledFolder.length);
    const running = batch.present(bytesOfName(prefix + runningFolder + slot));
    if (running !== undefined && !queues.of(prefix).keys.has(runningFolder + slot))
      beginStopping(queues, prefix, stoppingKeyOf(slot, running.modRevision), running);
  }
}

/** `cancelBatch` starts by deleting only the number of added items. An adder and `removeBatch` write further keys. */
function markCancelledBatch(queues: QueueDrafts, [write, other]: readonly QueueWrite[]): void {
  if (other !== undefined || write?.operation.kind !== "delete" || !write.name.startsWith(batchFolder)) return;
  const batch = write.name.slice(batchFolder.length, write.name.lastIndexOf("/"));
  if (write.name === addedKeyOf(batch)) new Batches(queues, write.prefix).cancel(batch);
}

function* track({ batch }: Execution, queues: QueueDrafts, prefix: string, writes: readonly QueueWrite[]): Steps<void> {
  const tracker = new Tracker(queues, prefix);
  if (writes.some((write) => movesItem(write) || resumesGroup(write)) && (yield* hasTickets(queues.of(prefix).keys))) {
    for (const { name, operation } of writes.filter(dropsTicket))
      yield* tracker.dropTicket(name.slice(ticketFolder.length), batch.present(operation.key));
    const ran = new Set<string>();
    for (const { name, operation } of writes.filter(vacates)) {
      const id = parseItemRecord(batch.present(operation.key))?.id;
      if (id === undefined) continue;
      if (name.startsWith(runningFolder)) ran.add(id);
      yield* tracker.vacate(id, ran.has(id));
    }
    // `cancel` also deletes an item's value and running key, but it deletes the dead key too.
    const deadNames = new Set(writes.map(({ name }) => name).filter((name) => name.startsWith(deadFolder)));
    for (const write of writes) {
      const id = endedIdOf(write);
      if (id === undefined) continue;
      const isDone = ran.has(id) && !deadNames.has(deadFolder + id);
      yield* tracker.end(id, write.operation.kind === "put" ? "dead" : isDone ? "done" : "removed");
    }
    for (const { name } of writes.filter(resumesGroup)) yield* tracker.onPauseChanged(name);
  }
  for (const write of writes) if (isTracked(write)) yield* tracker.track(write.name);
}

/** The node's change of a key replaces a put without a lease, as when a new item goes behind in its group. */
function merged(draft: TransactionDraft, queues: QueueDrafts): Changes | null {
  const replaced = new Set<KeyRecord>();
  for (const { key, name } of queues.changedKeys()) {
    if (!draft.state.hasChanged(key, name)) continue;
    const record = draft.state.present(key, name);
    if (record?.leaseId !== 0) return null;
    replaced.add(record);
  }
  const kept = draft.changes.filter((change) => change.kind !== "put" || !replaced.has(change.record));
  const moves = queues.changes();
  return { changes: [...kept, ...moves], changedKeys: draft.changedKeys - replaced.size + moves.length };
}

function queueWriteOf(operation: TransactionOperation): QueueWrite | undefined {
  if (operation.kind !== "put" && operation.kind !== "delete") return undefined;
  const length = queuePrefixLengthOf(operation.key);
  if (length === undefined) return undefined;
  const key = keyName(operation.key);
  return { prefix: key.slice(0, length), name: key.slice(length), operation };
}

function lineStepOfWrite(write: QueueWrite): LineStep | undefined {
  const { prefix, name, operation } = write;
  if (operation.kind === "put" && operation.joinsLine === true) {
    const item = name.startsWith(waitingFolder) ? parseLineItem(operation.value) : undefined;
    return item && { kind: "join", prefix, item, position: name.slice(waitingFolder.length) };
  }
  const id = endedIdOf(write);
  return id === undefined ? undefined : { kind: "leave", prefix, id };
}

/** An item ends when its dead key is put, or its value is deleted. */
function endedIdOf({ name, operation }: QueueWrite): string | undefined {
  const folder = operation.kind === "put" ? deadFolder : itemFolder;
  return name.startsWith(folder) ? name.slice(folder.length) : undefined;
}

function vacates({ name, operation }: QueueWrite): boolean {
  return operation.kind === "delete" && (name.startsWith(waitingFolder) || name.startsWith(runningFolder));
}

function dropsTicket({ name, operation }: QueueWrite): boolean {
  return operation.kind === "delete" && name.startsWith(ticketFolder);
}

function resumesGroup({ name, operation }: QueueWrite): boolean {
  return operation.kind === "delete" && name.startsWith(pauseFolder);
}

/** Whether the write bears on the place or the outcome of an existing item. */
function movesItem(write: QueueWrite): boolean {
  return vacates(write) || dropsTicket(write) || write.name.startsWith(deadFolder) || endedIdOf(write) !== undefined;
}

function isTracked({ operation }: QueueWrite): boolean {
  return operation.kind === "put" && operation.track === true;
}

function executedWrites(
  { success, failure }: Transaction,
  { succeeded, results }: { readonly succeeded: boolean; readonly results: readonly TransactionResult[] },
  writes: QueueWrite[] = [],
): QueueWrite[] {
  for (const [at, operation] of (succeeded ? success : failure).entries()) {
    const result = results[at];
    if (operation.kind === "txn" && result?.kind === "txn") executedWrites(operation.transaction, result, writes);
    const write = queueWriteOf(operation);
    if (write !== undefined) writes.push(write);
  }
  return writes;
}

/** In the order in which the queues first appear. */
function byQueue<Each extends { readonly prefix: string }>(all: readonly Each[]): Map<string, Each[]> {
  return Map.groupBy(all, (each) => each.prefix);
}
