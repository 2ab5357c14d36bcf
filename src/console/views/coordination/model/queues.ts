/**
 * @module
 * The counts of a work queue, and pages of its items. No read grows with the queue's length.
 */

import type { Item, KeyHead } from "../../../../client/api/item.ts";
import type { RangeOperation } from "../../../../client/api/transaction.ts";
import type { BalsaClient } from "../../../../client/fetch-client.ts";
import {
  errorOf,
  isLastAttempt,
  QueueLayout,
  type Running,
  runningOf,
  waitingOf,
} from "../../../../client/recipes/queue/layout.ts";
import { countsOf, findOrphans, type QueueCounts, silenceError } from "../../../../client/recipes/queue/orphans.ts";
import { bytesOf, textOf } from "../../../../client/support/bytes.ts";
import { codeOf } from "../../../api/api.ts";
import { utf8Of } from "../../../ui/visible-text.ts";
import { afterPrefix } from "../../keys/model/key-bytes.ts";
import { type Named, type PageRequest, type Reader, type RowPage, readKeys } from "./scan.ts";

export interface Count {
  readonly count: number;
  /** Whether there may be more. */
  readonly isCut: boolean;
}

export interface Queue extends Named, Record<keyof QueueCounts | "workers", Count> {
  /** The items whose worker is alive. */
  readonly held: readonly Running[];
  /** The items whose worker died in their last attempt. They have no dead key until another worker notices. */
  readonly abandoned: readonly DeadRow[];
}

export interface DeadRow {
  readonly id: string;
  readonly error: string;
}

export interface WaitingRow {
  readonly key: string;
  readonly id: string;
  readonly attempts: number;
  /** In Unix milliseconds; negative infinity without a delay. */
  readonly dueMs: number;
}

export const countMax = 1_000;

/** Counts as the client's `counts()` does, up to `countMax` keys of each state. */
export async function loadQueue(reader: Reader, named: Named): Promise<Queue> {
  const layout = new QueueLayout(named.prefix);
  const prefixes = [layout.waiting, layout.dead, layout.workers, layout.running];
  const ranges = prefixes.map((prefix) => ({ prefix, limit: countMax + 1, values: prefix === layout.running }));
  const [waiting = [], dead = [], workers = [], running = []] = await readRanges(reader, ranges);
  const isCut = (keys: readonly unknown[]): boolean => keys.length > countMax;
  const alive = new Set(workers.map(({ key }) => utf8Of(key)));
  const isAlive = (key: string): boolean => alive.has(key) || isCut(workers);
  const items = recipeItems(running.slice(0, countMax));
  const found = findOrphans(layout, items, isAlive);
  const counts = countsOf(
    { waiting: Math.min(waiting.length, countMax), dead: Math.min(dead.length, countMax) },
    found,
  );
  return {
    ...named,
    waiting: { count: counts.waiting, isCut: isCut(waiting) },
    running: { count: counts.running, isCut: isCut(running) },
    dead: { count: counts.dead, isCut: isCut(dead) },
    workers: { count: Math.min(workers.length, countMax), isCut: isCut(workers) },
    held: items
      .filter(({ key }) => isAlive(layout.workerOf(textOf(key))))
      .flatMap(({ value }) => runningOf(value) ?? []),
    abandoned: found.orphans
      .filter((orphan) => isLastAttempt(orphan.running))
      .map((orphan) => ({ id: orphan.running.id, error: silenceError })),
  };
}

/** The dead items by id. The filter is the start of the id. */
export async function loadDead(reader: Reader, { prefix }: Named, request: PageRequest): Promise<RowPage<DeadRow>> {
  const { dead } = new QueueLayout(prefix);
  const { rows, next } = await readPage(reader, dead, request);
  return { rows: rows.map(({ key, value }) => ({ id: textOf(key).slice(dead.length), error: errorOf(value) })), next };
}

/** The waiting items, in the order in which they are due. */
export async function loadWaiting(
  reader: Reader,
  { prefix }: Named,
  request: PageRequest,
): Promise<RowPage<WaitingRow>> {
  const layout = new QueueLayout(prefix);
  const page = await readPage(reader, layout.waiting, request);
  const rows = page.rows.flatMap((item) => {
    const [key, waiting] = [textOf(item.key), waitingOf(item.value)];
    return waiting === undefined
      ? []
      : { key, id: waiting.id, attempts: waiting.attempts, dueMs: layout.dueTimeOf(key) };
  });
  return { rows, next: page.next };
}

/** An item's value has up to 1 MiB, so it is read only on request. Null if the queue no longer has the item. */
export async function loadValue(reader: Reader, { prefix }: Named, id: string): Promise<Uint8Array | null> {
  const [item] = await readKeys(reader, [new QueueLayout(prefix).items + id]);
  return item?.value ?? null;
}

/** Returns how many were still dead. Among several items, one that is not is no reason to stop. */
export async function retryItems(client: BalsaClient, { name }: Named, items: readonly DeadRow[]): Promise<number> {
  let retried = 0;
  for (const { id } of items) {
    try {
      await client.queue(name).retry(id);
      retried += 1;
    } catch (cause) {
      if (items.length === 1 || codeOf(cause) !== "KEY_NOT_FOUND") throw cause;
    }
  }
  return retried;
}

async function readPage(reader: Reader, prefix: string, { filter, from, size }: PageRequest): Promise<RowPage<Item>> {
  const first = bytesOf(prefix + filter);
  const [items = []] = await readRanges(reader, [{ start: from ?? first, end: afterPrefix(first), limit: size + 1 }]);
  return { rows: recipeItems(items.slice(0, size)), next: items[size]?.key };
}

async function readRanges(
  { client, signal }: Reader,
  ranges: readonly RangeOperation[],
): Promise<(readonly KeyHead[])[]> {
  const { results } = await client.txn({ then: ranges.map((range) => ({ range })) }, { signal });
  return (results ?? []).map((result) => ("range" in result ? result.range.items : []));
}

/** Omits keys that are not text, which no queue writes. */
function recipeItems(heads: readonly KeyHead[]): Item[] {
  return heads.filter((head): head is Item => "value" in head && utf8Of(head.key) !== undefined);
}
