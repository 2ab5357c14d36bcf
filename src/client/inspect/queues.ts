/**
 * @module
 * The counts of a work queue, and pages of its items. No read grows with the queue's length.
 *
 * The console polls these pages. So they come from a state's own keys, unlike the client's `list`, which reads each item's
 * whole value, and cannot resume at a position.
 */

import { bytesOf, compareBytes, decodeUtf8, textOf } from "../../base/bytes.ts";
import { BalsaError } from "../../base/errors/balsa-error.ts";
import { batchFolder, pauseFolder } from "../../base/queue-format.ts";
import type { Item, KeyHead } from "../api/item.ts";
import { keysIn, type RangeOperation } from "../api/transaction.ts";
import { clockOf } from "../internals.ts";
import { readBatchIds } from "../recipes/queue/batches/tickets.ts";
import {
  delayEndOfPlan,
  type OwnOptions,
  parseDead,
  parseFinishedAt,
  parsePlan,
  parseRunning,
  parseWaiting,
  postponementsIn,
  QueueLayout,
  type Running,
  silenceError,
} from "../recipes/queue/layout.ts";
import type { WaitingKey } from "../recipes/queue/listing/waiting-keys.ts";
import { decodeName, groupIn, orderingKeyIn } from "../recipes/queue/options/ordering-key.ts";
import { type Orphan, type QueueCounts, stateOfOrphan } from "../recipes/queue/orphans.ts";
import { RepeatKeys } from "../recipes/queue/repeats/records.ts";
import { isHeldBack } from "../recipes/queue/wait-time.ts";
import { type Holder, parseHolder } from "../support/holder.ts";
import { afterPrefix } from "./key-bytes.ts";
import { queueFigures } from "./queue-figures.ts";
import { loadEach, type Named, type PageRequest, type Reader, type RowPage } from "./scan.ts";
import type { ValueStart, ValueStarts } from "./value-starts.ts";

export interface BoundedCount {
  readonly count: number;
  /** Whether there may be more. */
  readonly isCut: boolean;
}

export interface QueueSummary
  extends Named,
    Record<keyof QueueCounts | "done" | "workers" | "repeats" | "batches" | "pausedGroups", BoundedCount> {
  readonly isPaused: boolean;
  /** How long the item that has been due longest has waited, by the cluster's clock; 0 if none is due. */
  readonly oldestWaitMs: number;
  /** The waiting items that their line or their group holds back. They are not due. */
  readonly heldBack: BoundedCount;
  /** The items whose worker is alive. */
  readonly held: readonly RunningRow[];
  /** The items whose worker died in their last attempt. They have no dead key until another worker notices. */
  readonly abandoned: readonly DeadRow[];
  /** What waits without a waiting key: pending values, and items whose worker died with attempts left. */
  readonly unqueued: readonly WaitingRow[];
}

export interface ItemRow {
  readonly id: string;
  /** For a done item, `addDoneFields` adds it, like `group`. */
  readonly orderingKey?: string | undefined;
  readonly group?: string | undefined;
  /** `addBatchIds` adds it. */
  readonly batchId?: string | undefined;
  /** Whether it stands for a pending value, which `replace` gave a running item. */
  readonly isPending?: boolean | undefined;
  /** `ValueStarts` adds it, unless the item has left the queue by then. */
  readonly value?: ValueStart | undefined;
}

export interface RunningRow extends Running, ItemRow {
  readonly key: string;
  /** The revision at which it was taken. */
  readonly fence: number;
  /** The worker's process; undefined if it did not name itself. */
  readonly holder: Holder | undefined;
  readonly lease: string | null;
}

export interface FinishedRow extends ItemRow {
  /** Undefined if the item has not recorded it. For a done item, `addDoneFields` adds it. */
  readonly finishedAt?: Date | undefined;
}

export interface DoneRow extends FinishedRow {
  readonly expires: Date | undefined;
}

export interface DeadRow extends FinishedRow {
  readonly error: string;
}

export interface WaitingRow extends ItemRow {
  readonly key: string;
  readonly attempts: number;
  readonly priority: number;
  /** Why the last attempt failed. */
  readonly error: string | undefined;
  /** In Unix milliseconds; negative infinity without a delay. */
  readonly dueMs: number;
  /** Whether it waits behind the front of its line, or for a place in its group. */
  readonly isBehind?: true | undefined;
  /** Whether its last attempt ended with `job.postpone`. */
  readonly isPostponed?: true | undefined;
  readonly postponements?: number | undefined;
  /** For a batch's `finally`, the id of that batch. */
  readonly finallyOf?: string | undefined;
  /** The revision of a pending value. */
  readonly plannedAt?: number | undefined;
}

/** The group and the batch to which a list or a change is limited, by their ids. */
export interface QueueScope {
  readonly group?: string | undefined;
  readonly batch?: string | undefined;
}

export const countMax = 1_000;
/** The start of a done record that contains all fields but the result. */
export const doneFieldsBytes = 512;

/** Counts as the client's `counts()` does, up to `countMax` keys of each state. */
export async function loadQueue(reader: Reader, named: Named): Promise<QueueSummary> {
  const layout = new QueueLayout(named.prefix);
  const prefixes = [
    named.prefix + pauseFolder,
    layout.behind,
    layout.waiting,
    layout.dead,
    layout.done,
    layout.workers,
    layout.running,
    layout.plans,
    layout.paused,
    new RepeatKeys(named.prefix).rules,
  ];
  const withValues = [layout.workers, layout.running, layout.plans];
  const ranges = prefixes.map((prefix) => ({ prefix, limit: countMax + 1, values: withValues.includes(prefix) }));
  // A batch has up to two keys.
  const batchRange = { prefix: named.prefix + batchFolder, limit: 2 * (countMax + 1), values: false };
  const all = await readRanges(reader, [{ prefix: layout.groups, limit: 1, values: false }, batchRange, ...ranges]);
  const [groups = [], batchKeys = [], pauses = [], behind = [], ...others] = all;
  const [waiting = [], dead = [], done = [], workers = [], running = [], plans = [], paused = [], repeats = []] =
    others;
  const alive = new Map(recipeItems(workers).map((worker) => [textOf(worker.key), worker]));
  const isAlive = (key: string): boolean => alive.has(key) || isCut(workers);
  const items = recipeItems(running.slice(0, countMax));
  const planned = recipeItems(plans.slice(0, countMax));
  const pending = planned.map((record) => rowOfPending(layout, record));
  const { counts, dueTime, orphans } = await queueFigures(layout, {
    waiting: Math.min(waiting.length, countMax),
    dead: Math.min(dead.length, countMax),
    running: items,
    plans: planned,
    isAlive,
    readFirst: ({ start, end }) => firstWaitingKey(reader, waiting, start, end),
  });
  return {
    ...named,
    oldestWaitMs: Math.max(0, clockOf(reader.client).now() - dueTime),
    heldBack: countHeldBack(layout, waiting, behind, groups.length > 0),
    pausedGroups: countOf(pauses),
    isPaused: paused.some(({ key }) => decodeUtf8(key) === layout.paused),
    waiting: { count: counts.waiting, isCut: isCut(waiting) || isCut(plans) },
    running: { count: counts.running, isCut: isCut(running) },
    dead: { count: counts.dead, isCut: isCut(dead) },
    done: countOf(done),
    workers: countOf(workers),
    repeats: countOf(repeats),
    batches: countOf(batchKeys.filter(({ key }) => decodeUtf8(key)?.endsWith("/counts"))),
    held: items.flatMap(({ key, value, modRevision: fence }) => {
      const workerKey = layout.workerOf(textOf(key));
      const item = parseRunning(value);
      const worker = alive.get(workerKey);
      if (item === undefined || !isAlive(workerKey)) return [];
      const owner = { holder: parseHolder(worker?.value), lease: worker?.lease ?? null };
      return { ...item, ...namesIn(item.own), ...owner, key: textOf(key), fence };
    }),
    abandoned: orphans
      .filter((orphan) => stateOfOrphan(orphan) === "dead")
      .map(({ running: { id, own } }) => ({ id, error: silenceError, ...namesIn(own) })),
    unqueued: [...pending, ...orphans.filter((orphan) => stateOfOrphan(orphan) === "waiting").map(rowOfOrphan)],
  };
}

function isCut(keys: readonly unknown[]): boolean {
  return keys.length > countMax;
}

function countOf(keys: readonly unknown[]): BoundedCount {
  return { count: Math.min(keys.length, countMax), isCut: isCut(keys) };
}

function namesIn(own: OwnOptions | undefined): Pick<ItemRow, "orderingKey" | "group"> {
  return { ...orderingKeyIn(own), ...groupIn(own) };
}

/** Other items may have filled `waiting`, so the keys `behind` have a list of their own. A parked key may be missed. */
function countHeldBack(
  layout: QueueLayout,
  waiting: readonly KeyHead[],
  behind: readonly KeyHead[],
  hasGroups: boolean,
): BoundedCount {
  const keys = new Set([...waiting, ...behind].map(({ key }) => decodeUtf8(key) ?? ""));
  const { length } = [...keys].filter((key) => isHeldBack(layout, key));
  return { count: Math.min(length, countMax), isCut: length > countMax || (hasGroups && isCut(waiting)) };
}

/** Reads only beyond the keys that are `listed`. */
async function firstWaitingKey(reader: Reader, listed: readonly KeyHead[], start: string, end: string) {
  const found = listed.find(({ key }) => (decodeUtf8(key) ?? "") >= start);
  if (found !== undefined || listed.length <= countMax) return found?.key;
  return (await readRanges(reader, [{ start, end, limit: 1, values: false }]))[0]?.[0]?.key;
}

function rowOfOrphan({ key, running: { id, attempt, priority, own } }: Orphan): WaitingRow {
  const dueMs = Number.NEGATIVE_INFINITY;
  return {
    key,
    id,
    attempts: attempt,
    priority: Number(priority ?? 0),
    error: silenceError,
    dueMs,
    ...namesIn(own),
  };
}

function rowOfPending(layout: QueueLayout, record: Item): WaitingRow {
  const key = textOf(record.key);
  const id = key.slice(layout.plans.length);
  const plan = parsePlan(record.value);
  return {
    key,
    id,
    attempts: 0,
    priority: Number(plan?.priority ?? 0),
    error: undefined,
    dueMs: delayEndOfPlan(plan),
    isPending: true,
    plannedAt: record.modRevision,
  };
}

/** The running items that `loadQueue` finds, by id. The filter is the start of the id. */
export async function loadRunning(
  reader: Reader,
  named: Named,
  { filter, from, size }: PageRequest,
): Promise<RowPage<RunningRow>> {
  const found = (await loadQueue(reader, named)).held
    .map((row) => ({ row, position: bytesOf(row.id) }))
    .filter(
      ({ row, position }) => row.id.startsWith(filter) && (from === undefined || compareBytes(position, from) >= 0),
    )
    .sort((a, b) => compareBytes(a.position, b.position));
  return { rows: found.slice(0, size).map(({ row }) => row), next: found[size]?.position };
}

/** The dead items by id. The filter is the start of the id. */
export async function loadDead(reader: Reader, { prefix }: Named, request: PageRequest): Promise<RowPage<DeadRow>> {
  const { dead } = new QueueLayout(prefix);
  const { rows, next } = await readItemPage(reader, dead, request);
  const rowOf = ({ key, value }: Item): DeadRow => {
    const { error, own } = parseDead(value);
    return {
      id: textOf(key).slice(dead.length),
      error,
      finishedAt: parseFinishedAt("dead", value),
      ...namesIn(own),
    };
  };
  return { rows: rows.map(rowOf), next };
}

/** The done items by id. The filter is the start of the id. Their results may be large, so it reads no values. */
export async function loadDone(reader: Reader, { prefix }: Named, request: PageRequest): Promise<RowPage<DoneRow>> {
  const { done } = new QueueLayout(prefix);
  const [heads = []] = await readRanges(reader, [{ ...rangeOf(done, request), values: false }]);
  const rows = heads.slice(0, request.size).flatMap(({ key, expires }) => {
    const id = decodeUtf8(key)?.slice(done.length);
    return id === undefined ? [] : { id, expires };
  });
  return { rows, next: heads[request.size]?.key };
}

/**
 * Adds the time, ordering key and group of done items. `records` remembers the first `doneFieldsBytes` of their records, so a
 * list that is polled transfers each result only once.
 */
export async function addDoneFields<Row extends ItemRow>(
  reader: Reader,
  records: ValueStarts,
  rows: readonly Row[],
): Promise<(Row & FinishedRow)[]> {
  const read = await records.addTo(reader, rows);
  return rows.map((row, at) => {
    const start = read[at]?.value?.bytes;
    if (start === undefined) return row;
    const fields = /^\{"doneAt":\d+,"attempts":\d+,"(?:line":"([^"]+)|group":"([^"]+))"/;
    const [, line, group] = fields.exec(String.fromCharCode(...start)) ?? [];
    return { ...row, finishedAt: parseFinishedAt("done", start), ...namesIn({ line, group }) };
  });
}

/** Adds the batch of waiting, running or dead items. */
export async function addBatchIds<Row extends ItemRow>(
  reader: Reader,
  { prefix }: Named,
  rows: readonly Row[],
): Promise<Row[]> {
  const batchIds = await readBatchIds(reader, new QueueLayout(prefix), rows);
  return rows.map((row) => (batchIds.has(row.id) ? { ...row, batchId: batchIds.get(row.id) } : row));
}

/**
 * The waiting items by priority, and then by time. A delayed item is among those of priority 0 until it is due. The
 * items behind the fronts follow those, line by line, and so do the items that wait for a place in a group. Their
 * keys are not ordered by id, so the filter does not apply.
 */
export async function loadWaiting(
  reader: Reader,
  { prefix }: Named,
  request: PageRequest,
): Promise<RowPage<WaitingRow>> {
  const layout = new QueueLayout(prefix);
  const page = await readItemPage(reader, layout.waiting, { ...request, filter: "" });
  const rows = page.rows.flatMap((item): WaitingRow | [] => {
    const waiting = parseWaiting(item.value);
    return waiting === undefined ? [] : rowOfWaiting(layout, { key: textOf(item.key), waiting });
  });
  return { rows, next: page.next };
}

export function rowOfWaiting(layout: QueueLayout, { key, waiting }: WaitingKey): WaitingRow {
  const { id, attempts, priority, error, own } = waiting;
  const text = typeof error === "string" ? error : undefined;
  const row = { key, id, attempts, priority: Number(priority ?? 0), error: text, dueMs: layout.delayEndOf(key) };
  const finallyOf = decodeName(own?.batch);
  const marks = { ...(waiting.isPostponed === true && { isPostponed: true as const }), ...postponementsIn(own) };
  return {
    ...row,
    ...marks,
    ...(finallyOf !== undefined && { finallyOf }),
    ...namesIn(own),
    isBehind: key.startsWith(layout.behind) || undefined,
  };
}

/**
 * Retries the dead items whose id starts with `filter`, until the reader's signal fires or a retry fails. It lists them
 * first, so an item that dies again is retried only once. The items of a line go one after another, in the order in
 * which they died. `onRetried` gets the number so far, without items that were no longer dead. It retries only the
 * items of the scope.
 */
export async function retryAll(
  reader: Reader,
  queue: QueueSummary,
  filter: string,
  onRetried: (count: number) => void,
  { batch, group }: QueueScope = {},
): Promise<void> {
  let sequences = await deadSequences(reader, queue, filter, group);
  if (batch !== undefined) {
    const batchIds = await readBatchIds(reader, new QueueLayout(queue.prefix), sequences.flat());
    sequences = sequences.map((sequence) => sequence.filter(({ id }) => batchIds.get(id) === batch));
  }
  let count = 0;
  let failure: { readonly cause: unknown } | undefined;
  onRetried(count);
  await loadEach(sequences, async (sequence) => {
    for (const { id } of sequence) {
      if (failure !== undefined) return;
      try {
        reader.signal.throwIfAborted();
        await reader.client.queue(queue.name).retry(id);
        onRetried(++count);
      } catch (cause) {
        if (!(cause instanceof BalsaError) || cause.code !== "KEY_NOT_FOUND") failure ??= { cause };
      }
    }
  });
  if (failure !== undefined) throw failure.cause;
}

interface Death {
  readonly id: string;
  readonly revision: number;
}

/** One sequence for each line, and for each other item. It reads at one revision, and keeps no error or stack. */
async function deadSequences(
  { client, signal }: Reader,
  queue: QueueSummary,
  filter: string,
  group?: string,
): Promise<Death[][]> {
  const { dead } = new QueueLayout(queue.prefix);
  const sequences = new Map<string | Death, Death[]>();
  const add = (death: Death, { orderingKey, group: own }: Pick<ItemRow, "orderingKey" | "group">): void => {
    if (group !== undefined && own !== group) return;
    const sequence = sequences.get(orderingKey ?? death);
    if (sequence === undefined) sequences.set(orderingKey ?? death, [death]);
    else sequence.push(death);
  };
  const abandoned = new Map(queue.abandoned.map((row) => [row.id, row]));
  for await (const { key, value, createRevision } of client.list({ prefix: bytesOf(dead + filter) }, { signal })) {
    const id = decodeUtf8(key)?.slice(dead.length);
    if (!id) continue;
    abandoned.delete(id);
    add({ id, revision: createRevision }, namesIn(parseDead(value).own));
  }
  // Such an item is still the front of its line, so it has died last.
  for (const [id, row] of abandoned) if (id.startsWith(filter)) add({ id, revision: Number.MAX_SAFE_INTEGER }, row);
  return Array.from(sequences.values(), (sequence) => sequence.sort((a, b) => a.revision - b.revision));
}

/** A page of the keys below a prefix, with their values. */
export async function readItemPage(reader: Reader, prefix: string, request: PageRequest): Promise<RowPage<Item>> {
  const [items = []] = await readRanges(reader, [rangeOf(prefix, request)]);
  return { rows: recipeItems(items.slice(0, request.size)), next: items[request.size]?.key };
}

/** One key more than the page has: it starts the next. */
function rangeOf(prefix: string, { filter, from, size }: PageRequest): RangeOperation {
  const first = bytesOf(prefix + filter);
  return { start: from ?? first, end: afterPrefix(first), limit: size + 1 };
}

async function readRanges(
  { client, signal }: Reader,
  ranges: readonly RangeOperation[],
): Promise<(readonly KeyHead[])[]> {
  const { results } = await client.txn({ then: ranges.map((range) => ({ range })) }, { signal });
  return (results ?? []).map(keysIn);
}

/** Omits keys that are not text, which no queue writes. */
function recipeItems(heads: readonly KeyHead[]): Item[] {
  return heads.filter((head): head is Item => "value" in head && decodeUtf8(head.key) !== undefined);
}
