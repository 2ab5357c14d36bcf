/**
 * @module
 * Each change that a client makes to an item, as a transaction. No other file of the client builds a write of an item's
 * keys. Nothing here sends a request or reads a clock. docs/architecture/queues.md has the diagram.
 *
 * An item's value is `item/<id>`. One more key gives it its state: `index/waiting/<position>`, `running/<worker>/<slot>`
 * or `dead/<id>`. A transition deletes that key, and puts the next.
 *
 * No transaction names its transition. The node infers an event from the writes (src/kv/queue/transaction-steps.ts), and
 * changes the keys of lines, groups and batches in the same revision. So these writes are a format:
 *
 * | event | the transaction | in a line | in a group | in a batch |
 * |---|---|---|---|---|
 * | added | puts with `joinsLine` or `track` | joins it | gets a place, or waits behind | |
 * | moved | deletes the waiting or running key | stays the front | frees its place | |
 * | dead | puts `dead/<id>` | advances it | frees its place | counts |
 * | done | deletes `item/<id>` and the running key, but not `dead/<id>` | advances it | frees its place | counts |
 * | removed | deletes `item/<id>` otherwise | advances it | frees its place | counts |
 *
 * - A removal that puts `cancelled/<slot>` also gets a key below `index/stopping/`, until `endStopping` deletes it.
 * - A failed attempt (`fail`) is "moved", or "dead" if it was the last.
 * - To free a place, the node changes `ticket/<id>` and `group/<group>`, or deletes the key of an idle group. The next
 *   item that waits behind gets the place: a new waiting key replaces its old one, and its `at/` and `ticket/` change.
 * - To advance a line, it deletes `lead/<id>`, and changes or deletes `line/<line>`. The next item gets a `lead/` key, a
 *   new waiting key replaces its old one, and its `at/` changes.
 * - To count, it changes `batch/<batch>/counts`, and adds the `finally` with the last item.
 * - It deletes `ticket/<id>` with `item/<id>`. A dead item keeps its ticket, but loses the batch's token.
 */

import { textOf } from "../../../base/bytes.ts";
import {
  delayedPosition,
  duePosition,
  hadFreeAttempt,
  isDelayed,
  isSuspect,
  markedPosition,
  parsePositionTime,
  parseTimeAndSequence,
} from "../../../base/queue-format.ts";
import type { Item, KeyHead } from "../../api/item.ts";
import type { Compare, Operation } from "../../api/transaction.ts";
import { type NewItem, ownOf, replacing, ticketKeyOf } from "./adding/new-item.ts";
import { comparesAsFound, comparesAsRead, type Found, isHeld, isInSlot, type Reading, type Settled } from "./found.ts";
import {
  cancelledTtlMs,
  type Dead,
  doneRecord,
  exists,
  type FilledSlot,
  type ItemPlan,
  type ItemPosition,
  isAbsent,
  isLastAttempt,
  type OwnOptions,
  parseDead,
  postponementsIn,
  type QueueLayout,
  type Running,
  randomName,
  silenceError,
  uniqueName,
  type Waiting,
  type WrittenTicket,
  withShortError,
  writtenAt,
} from "./layout.ts";
import { limitsOf } from "./options/group.ts";

/** The writes that change one item, if the compares hold. */
export interface Transition {
  readonly if: readonly Compare[];
  readonly then: readonly Operation[];
}

/** What a worker with `keep` stores of a done item. */
export interface Kept {
  readonly value: string | Uint8Array;
  /** JSON. */
  readonly result: string | undefined;
  readonly startedAt: number;
  readonly doneAt: number;
  readonly keepMs: number;
}

/** Why an attempt has failed. */
interface Reason extends Pick<Dead, "error" | "stack" | "startedAt"> {
  /** After a crash, the item is a suspect. A permanent failure is its last. */
  readonly kind?: "crash" | "permanent" | undefined;
}

/** The delay of `moveToEnd`, so that the item also follows those from a clock that is slightly ahead. */
const movedToEndMs = 1_000;
/** Doubling stops at a day. A longer `backoff` is kept as it is. */
const doubledMsMax = 86_400_000;
const errorLengthMax = 4_096;
/** A take drops an `own` that is longer as JSON. */
const ownLengthMax = 1_024;

// New items and values

/** Stores an item, and lets it wait. It needs no compare, since its id is generated. */
export function add(layout: QueueLayout, item: NewItem): Operation[] {
  return putNew(layout, item);
}

/** Fails if an item of this id is waiting, running or dead, or if `uniqueFor` still holds the id. */
export function addIfNew(layout: QueueLayout, item: NewItem): Transition {
  const isNew = [isAbsent(layout.items + item.id), isAbsent(layout.plans + item.id)];
  if (item.settings.uniqueUntil !== undefined) isNew.push(isAbsent(layout.unique + item.id));
  return { if: isNew, then: [...putNew(layout, item), ...deleting(layout.done + item.id, layout.kept + item.id)] };
}

/** Adds the item of a repeat's tick. An existing item stays, since a restore may have brought it without the progress. */
export function addTick(layout: QueueLayout, id: string, value: Uint8Array, plan: ItemPlan): Transition {
  return { if: [isAbsent(layout.items + id)], then: putWaiting(layout, id, value, plan) };
}

/**
 * Puts a new item in the place of a waiting or dead one. A running one gets it as its pending value, and keeps its keys,
 * so that its worker can end the attempt. With the option `replace`, it fails for an item in a group or a batch.
 */
export function replace(layout: QueueLayout, item: NewItem, found: Settled): Transition {
  const { id, settings } = item;
  const compares = comparesAsFound(layout, id, found);
  const ticket = settings.replace ? ticketKeyOf(layout, id) : undefined;
  if (ticket !== undefined) compares.push(isAbsent(ticket));
  if (settings.uniqueUntil !== undefined) compares.push(isAbsent(layout.unique + id));
  const then = found.state === "running" ? putPending(layout, item, found) : putOver(layout, item, found);
  return { if: compares, then };
}

/** Turns a pending value into a waiting item, once the attempt has ended. Only deletes a value that is obsolete. */
export function applyPending(layout: QueueLayout, id: string, { found, pending, plannedAt }: Reading): Transition {
  const put = pending && [...deleteState(layout, id, found), ...putWaiting(layout, id, pending.value, pending.plan)];
  return {
    if: [writtenAt(layout.plans + id, plannedAt), ...comparesAsFound(layout, id, found)],
    then: [...deletePending(layout, id), ...(put ?? [])],
  };
}

// The ends of an attempt. Without `keep`, the worker's next take acknowledges an item whose `run` has returned.

/** `job.done` and `tx.done`: deletes the item together with the user's `operations`. */
export function done(layout: QueueLayout, slot: FilledSlot, operations: readonly Operation[], kept?: Kept): Transition {
  return {
    if: [isHeld(layout, slot)],
    then: [...operations, ...vacate(layout, slot.key), ...acknowledge(layout, slot.running, kept)],
  };
}

/** `run` has returned in a worker with `keep`. A nearly full disk takes it without `kept`. */
export function finish(layout: QueueLayout, slot: FilledSlot, kept?: Kept): Transition {
  return { if: [isInSlot(slot)], then: [...acknowledge(layout, slot.running, kept), ...vacate(layout, slot.key)] };
}

/**
 * Counts the attempt, and deletes its `running/` and `held/` keys. The item gets a waiting key for the end of its backoff,
 * with `at/<id>`, and with a `timer/` key if it has a priority. After its last attempt, it gets `dead/<id>` instead.
 */
export function fail(layout: QueueLayout, slot: FilledSlot, reason: Reason, now: number): Transition {
  return endUnfinished(layout, slot, putFailed(layout, slot.running, reason, now));
}

/** Fails the attempt of an orphan. Its held key has gone with the lease. */
export function recover(layout: QueueLayout, slot: FilledSlot, now: number): Transition {
  const failed = putFailed(layout, slot.running, { error: silenceError, kind: "crash" }, now);
  return {
    if: [isInSlot(slot), isAbsent(layout.workerOf(slot.key))],
    then: [...deleting(slot.key), unlessReplaced(layout, slot, failed)],
  };
}

/** `job.postpone`: lets the item wait until `time`, without counting the attempt. It keeps its last error. */
export function postpone(layout: QueueLayout, slot: FilledSlot, time: number, now: number): Transition {
  const position = { name: uniqueName(time), isDelayed: time > now, ...marksOf(slot.running.from) };
  const { own, error } = slot.running;
  const waiting = { ...uncounted(slot.running), own: postponed(own), error, isPostponed: true } as const;
  const { then } = endUnfinished(layout, slot, enqueue(layout, waiting, position));
  return { if: [isHeld(layout, slot)], then };
}

/** A worker stops: returns the item to its position, without counting the attempt. */
export function giveBack(layout: QueueLayout, slot: FilledSlot, now: number): Transition {
  return endUnfinished(layout, slot, putBack(layout, slot.running, now));
}

/** Like `giveBack`, for a worker whose process has ended. */
export function takeBack(layout: QueueLayout, slot: FilledSlot, now: number): Transition {
  const back = unlessReplaced(layout, slot, putBack(layout, slot.running, now));
  return { if: [isInSlot(slot)], then: [...vacate(layout, slot.key), back] };
}

/** On a full disk: returns the item behind the waiting ones, without a raised priority or a counted attempt. */
export function moveToEnd(layout: QueueLayout, slot: FilledSlot, now: number): Transition {
  const { priority = 0, from } = slot.running;
  const marks = { ...marksOf(from), hadFreeAttempt: true };
  const position = { name: uniqueName(now + movedToEndMs), isDelayed: true, lane: Math.min(priority, 0), ...marks };
  return endUnfinished(layout, slot, enqueue(layout, uncounted(slot.running), position));
}

/** The `run` of an attempt that may have been cancelled has settled, so nothing has to wait for it. */
export function endStopping(layout: QueueLayout, slot: FilledSlot): Transition {
  return { if: [], then: deleting(layout.stoppingOf(slot)) };
}

// Waiting and dead items

/** Starts a dead item again, with all its attempts. */
export function retry(layout: QueueLayout, id: string, dead: Item, now: number): Transition {
  const key = layout.dead + id;
  const { priority, own: stored } = parseDead(dead.value);
  const own = stored && { ...stored, postponements: undefined };
  return {
    if: [writtenAt(key, dead.modRevision)],
    then: [...deleting(key), ...start(layout, id, { name: uniqueName(now), priority, own })],
  };
}

/** Ends a delay or backoff. It moves only the waiting key, so the front of a line stays its front. */
export function makeDue(layout: QueueLayout, found: Found & { state: "waiting" }, now: number): Transition {
  const { key, waiting } = found;
  // A delay that has ended by this clock may not have by a worker's, so that key moves too, but keeps its time.
  const name = uniqueName(Math.min(layout.delayEndOf(key), now));
  const position = { name, ...marksOf(key.slice(layout.waiting.length)) };
  return {
    if: comparesAsFound(layout, waiting.id, found),
    then: [...dequeue(layout, key), ...enqueue(layout, waiting, position)],
  };
}

/** Adds the time from which `keepDead` counts to a dead key that has none. `dead` is the rest of its new value. */
export function dateDead({ key, modRevision }: KeyHead, dead: Dead, now: number): Transition {
  const value = JSON.stringify({ ...dead, diedAt: now } satisfies Dead);
  return { if: [writtenAt(textOf(key), modRevision)], then: [{ put: { key, value } }] };
}

// Removals. Only that of a running item puts a key, so the others work on any full disk.

/** `remove` and `cancel`: deletes an item in any state, and its pending value. */
export function remove(layout: QueueLayout, id: string, reading: Reading): Transition {
  const { found, plannedAt } = reading;
  const item =
    found?.state === "running" || found?.state === "orphan"
      ? deleteAttempt(layout, found.slot, found.state)
      : [...deleting(layout.items + id, layout.pointers + id), ...deleteState(layout, id, found)];
  const pending = plannedAt === 0 ? [] : deletePending(layout, id);
  return { if: comparesAsRead(layout, id, reading), then: [...item, ...pending] };
}

/** Deletes only the pending value. */
export function removePending(layout: QueueLayout, id: string, reading: Reading): Transition {
  return { if: comparesAsRead(layout, id, reading), then: deletePending(layout, id) };
}

/** Like `remove`, for a caller that has listed only the waiting key. */
export function removeWaiting(layout: QueueLayout, id: string, head: KeyHead): Transition {
  const key = textOf(head.key);
  const pointer = key === layout.waiting + id ? [] : [layout.pointers + id];
  return {
    if: [writtenAt(key, head.modRevision)],
    then: [...dequeue(layout, key), ...deleting(layout.items + id, ...pointer)],
  };
}

/** Like `remove`, for a caller that has listed only the running key. */
export function removeRunning(layout: QueueLayout, slot: FilledSlot, state: "running" | "orphan"): Transition {
  const worker = layout.workerOf(slot.key);
  return {
    if: [isInSlot(slot), state === "running" ? exists(worker) : isAbsent(worker)],
    then: deleteAttempt(layout, slot, state),
  };
}

/** Like `remove`, for a caller that has listed only the dead or done key. It holds even after `dateDead`. */
export function removeEnded(layout: QueueLayout, state: "dead" | "done", head: KeyHead): Transition {
  const key = textOf(head.key);
  const id = key.slice(layout[state].length);
  return {
    if: [{ key, target: "createRevision", op: "=", operand: head.createRevision }, isAbsent(layout.plans + id)],
    then: state === "dead" ? deleting(key, layout.items + id, layout.pointers + id) : deleting(key, layout.kept + id),
  };
}

// The writes of which the transitions consist

function putNew(layout: QueueLayout, item: NewItem, priorityDefault = 0): Operation[] {
  const { id, json, name, settings, batch } = item;
  const { priority = priorityDefault, isDelayed, group, uniqueUntil } = settings;
  const operations = putWaiting(layout, id, json, { name, isDelayed, priority, own: ownOf(item) });
  if (group !== undefined || batch !== undefined) {
    const ticket: WrittenTicket = { ...(group && { group: group.name, ...limitsOf(group) }), ...batch };
    operations.push({ put: { key: layout.tickets + id, value: JSON.stringify(ticket), track: true } });
  }
  if (uniqueUntil !== undefined) operations.push({ put: { key: layout.unique + id, value: "", expires: uniqueUntil } });
  return operations;
}

function putOver(layout: QueueLayout, item: NewItem, found: Settled): Operation[] {
  const cleared = deleteState(layout, item.id, found);
  if (item.settings.replace) {
    const dead = found.state === "dead" ? parseDead(found.record.value) : undefined;
    const replaced = found.state === "waiting" ? found.waiting : dead;
    return [...cleared, ...putNew(layout, replacing(replaced?.own, item), replaced?.priority)];
  }
  // The dead item's value is only overwritten, so the node would leave its ticket.
  const ticket = item.settings.group === undefined ? ticketKeyOf(layout, item.id) : undefined;
  return [...cleared, ...(ticket === undefined ? [] : deleting(ticket)), ...putNew(layout, item)];
}

function putPending(layout: QueueLayout, item: NewItem, { slot, pending }: Found & { state: "running" }): Operation[] {
  const { id, json, name, settings } = item;
  const { priority = (pending?.plan ?? slot.running).priority, isDelayed } = settings;
  const own = ownOf(replacing(slot.running.own, item));
  return [
    { put: { key: layout.next + id, value: json } },
    { put: { key: layout.plans + id, value: JSON.stringify({ name, isDelayed, priority, own } satisfies ItemPlan) } },
    ...(pending === undefined ? [{ put: { key: layout.changed, value: "" } }] : []),
  ];
}

function putWaiting(layout: QueueLayout, id: string, value: string | Uint8Array, plan: ItemPlan): Operation[] {
  return [{ put: { key: layout.items + id, value } }, ...start(layout, id, plan)];
}

/** Lets an item wait for its first attempt, at the end of its line if it has one. */
function start(layout: QueueLayout, id: string, plan: ItemPlan): Operation[] {
  const { name, priority, own } = plan;
  if (own?.line === undefined) return enqueue(layout, { id, attempts: 0, priority, own }, plan);
  const value = JSON.stringify({ id, attempts: 0, own } satisfies Waiting);
  return [{ put: { key: layout.waiting + name, value, joinsLine: true } }];
}

/** Gives an item a position, with at most three operations. Its key is unique, so no attempt is taken twice. */
function enqueue(layout: QueueLayout, waiting: Waiting, position: ItemPosition): Operation[] {
  const { id, priority = 0 } = waiting;
  const { lane = priority } = position;
  const marked = markedPosition(position.name, position.hadFreeAttempt, position.isSuspect);
  const dueName = duePosition(marked, lane);
  const name = position.isDelayed ? delayedPosition(marked) : dueName;
  const value = JSON.stringify({ ...waiting, priority: priority || undefined });
  const operations: Operation[] = [{ put: { key: layout.waiting + name, value } }];
  if (name !== id) operations.push({ put: { key: layout.pointers + id, value: name } });
  if (position.isDelayed && lane !== 0) operations.push({ put: { key: layout.timers + name, value: dueName } });
  return operations;
}

/** Deletes a waiting key and its timer, but leaves the item's pointer. */
function dequeue(layout: QueueLayout, key: string): Operation[] {
  return isDelayed(key) ? deleting(key, layout.timers + key.slice(layout.waiting.length)) : deleting(key);
}

function endUnfinished(layout: QueueLayout, slot: FilledSlot, operations: readonly Operation[]): Transition {
  return { if: [isInSlot(slot)], then: [unlessReplaced(layout, slot, operations), ...vacate(layout, slot.key)] };
}

/** If the item has got a pending value during the attempt, its old value is deleted in place of `operations`. */
function unlessReplaced(layout: QueueLayout, slot: FilledSlot, operations: readonly Operation[]): Operation {
  const { id } = slot.running;
  const isReplaced: Compare = { key: layout.plans + id, target: "modRevision", op: ">", operand: slot.modRevision };
  return { txn: { if: [isReplaced], then: deleting(layout.items + id), else: operations } };
}

function vacate(layout: QueueLayout, runningKey: string): Operation[] {
  return deleting(runningKey, layout.heldOf(runningKey));
}

/** Deletes the value, and stores `kept`. It must not delete `dead/<id>`, or the node takes the item for removed. */
function acknowledge(layout: QueueLayout, { id, attempt, own }: Running, kept: Kept | undefined): Operation[] {
  if (kept === undefined) return deleting(layout.items + id);
  const { value, result, startedAt, doneAt, keepMs } = kept;
  const expires = new Date(doneAt + keepMs);
  return [
    ...deleting(layout.items + id),
    { put: { key: layout.done + id, value: doneRecord(doneAt, attempt, result, own, startedAt), expires } },
    { put: { key: layout.kept + id, value, expires } },
  ];
}

function putFailed(layout: QueueLayout, running: Running, reason: Reason, now: number): Operation[] {
  const { id, attempt: attempts, priority, own, from } = running;
  const failed = { error: reason.error.slice(0, errorLengthMax), attempts, priority, own, stack: reason.stack };
  if (reason.kind === "permanent" || isLastAttempt(running)) {
    const dead: Dead = { ...failed, diedAt: now, startedAt: reason.startedAt };
    return [{ put: { key: layout.dead + id, value: JSON.stringify(dead) } }];
  }
  const delayMs = backoffMsAfter(running);
  const marks = { isSuspect: reason.kind === "crash", hadFreeAttempt: hadFreeAttempt(from) };
  return enqueue(layout, { id, ...failed }, { name: uniqueName(now + delayMs), isDelayed: delayMs > 0, ...marks });
}

function backoffMsAfter({ attempt, backoffMs, own }: Running): number {
  if (own?.isFixed === true) return backoffMs;
  return Math.max(backoffMs, Math.min(backoffMs * 2 ** Math.min(attempt - 1, 32), doubledMsMax));
}

function putBack(layout: QueueLayout, running: Running, now: number): Operation[] {
  const { from = "" } = running;
  const timeAndSequence = parsePositionTime(from) <= now ? parseTimeAndSequence(from) : undefined;
  const name = timeAndSequence ? timeAndSequence + randomName() : uniqueName(Math.min(now, parsePositionTime(from)));
  return enqueue(layout, uncounted(running), { name, ...marksOf(from) });
}

/** The waiting record of an item whose attempt does not count. A nearly full disk takes it. */
function uncounted(running: Running): Waiting {
  const { id, attempt, priority, own, error } = withShortError(running);
  return { id, attempts: attempt - 1, priority, own, error };
}

function postponed(own: OwnOptions | undefined): OwnOptions {
  const counted = { ...own, postponements: (postponementsIn(own)?.postponements ?? 0) + 1 };
  return JSON.stringify(counted).length > ownLengthMax ? { ...counted, tracestate: undefined } : counted;
}

function marksOf(position: string | undefined): Pick<ItemPosition, "isSuspect" | "hadFreeAttempt"> {
  return { isSuspect: isSuspect(position), hadFreeAttempt: hadFreeAttempt(position) };
}

/**
 * A worker ends an attempt only if its slot still holds the item, so emptying the slot cancels it. The marker tells the
 * worker that from a `done` whose response was lost. The deletion of `dead/<id>` tells the node that from any `done`.
 */
function deleteAttempt(layout: QueueLayout, { key, running }: FilledSlot, state: "running" | "orphan"): Operation[] {
  const marker = { key: layout.cancelledOf(key), value: "", ttl: `${cancelledTtlMs}ms` } as const;
  return [
    ...deleting(layout.items + running.id, layout.pointers + running.id),
    ...vacate(layout, key),
    ...deleteState(layout, running.id, undefined),
    ...(state === "running" ? [{ put: marker }] : []),
  ];
}

/** Deletes the keys that make an item waiting, dead or done. Its value and its pointer stay. */
function deleteState(layout: QueueLayout, id: string, found: Found | undefined): Operation[] {
  const waiting = found?.state === "waiting" ? dequeue(layout, found.key) : [];
  return [...deleting(layout.dead + id, layout.done + id, layout.kept + id), ...waiting];
}

function deletePending(layout: QueueLayout, id: string): Operation[] {
  return deleting(layout.plans + id, layout.next + id, layout.changed);
}

function deleting(...keys: readonly string[]): Operation[] {
  return keys.map((key) => ({ delete: { key } }));
}
