/**
 * @module
 * Finds an item by its id, in whichever state it is, and completes what an ended attempt has left to do.
 */

import { textOf } from "../../../base/bytes.ts";
import { parseJson } from "../../../base/json/lenient.ts";
import { isObject } from "../../../base/json/object.ts";
import { positionOfId } from "../../../base/queue-format.ts";
import type { Item, KeyHead } from "../../api/item.ts";
import { itemIn } from "../../api/transaction.ts";
import { decodeJson } from "../../support/json-value.ts";
import { batchIdIn, mayBeInBatch, parseTicketFields } from "./batches/tickets.ts";
import type { Found, PendingValue, Reading, Settled, View } from "./found.ts";
import {
  delayEndOfPlan,
  type OwnOptions,
  parseDead,
  parsePlan,
  parseRunning,
  parseWaiting,
  postponementsIn,
  type QueueLayout,
  silenceError,
} from "./layout.ts";
import { groupIn, orderingKeyIn } from "./options/ordering-key.ts";
import { despiteCompaction, type QueueContext, recoverOrphans, type StoredRecord, stateOfOrphan } from "./orphans.ts";
import * as transitions from "./transitions.ts";

export interface QueueItem<T> {
  readonly state: "waiting" | "running" | "dead" | "done";
  readonly value: T;
  /** The attempts that have started, including a running one. */
  readonly attempts: number;
  /** Why the last attempt of a waiting or dead item failed. */
  readonly error?: string;
  /** How often it was postponed. Absent while that is 0. */
  readonly postponements?: number;
  /** When a waiting item becomes due. Absent once it is due. */
  readonly at?: Date;
  /** What `run` returned for a done item. */
  readonly result?: unknown;
  /** Present if the item was added with one. */
  readonly orderingKey?: string;
  /** The id of its group, if it was added with one. */
  readonly group?: string;
  /** The id of the batch that it was added with. Absent once it is done. */
  readonly batchId?: string;
}

/** The keys of one id. */
type Keys = Readonly<Record<"item" | "dead" | "done" | "kept" | "pointer" | "plan" | "next", Item | undefined>>;

/** The part of a `QueueContext` that reading at one revision needs. A node provides it from a read view. */
export interface ItemSource {
  readonly client: {
    getItem(key: string, options: { readonly revision: number }): Promise<Item | undefined>;
    list(range: { readonly prefix: string }, options: { readonly revision: number }): AsyncIterable<StoredRecord>;
  };
  readonly clock: { now(): number };
  readonly layout: QueueLayout;
}

/** Reads at one revision. */
export function find(context: ItemSource & Pick<QueueContext, "client">, id: string): Promise<Reading> {
  const { client, layout } = context;
  return despiteCompaction(async () => {
    const { results, revision } = await client.txn({ then: keysOf(layout, id).map((key) => ({ get: { key } })) });
    return await readingOf(context, id, (results ?? []).map(itemIn), revision);
  });
}

/** Like `find`, at an earlier revision. A transaction cannot read there, so it costs a request for each key. */
export async function readAt(context: ItemSource, id: string, revision: number): Promise<Reading> {
  const items = await Promise.all(keysOf(context.layout, id).map((key) => context.client.getItem(key, { revision })));
  return await readingOf(context, id, items, revision);
}

function keysOf({ items, dead, done, kept, pointers, plans, next, tickets }: QueueLayout, id: string): string[] {
  return [items, dead, done, kept, pointers, plans, next, ...(mayBeInBatch(id) ? [tickets] : [])].map(
    (prefix) => prefix + id,
  );
}

async function readingOf(
  context: ItemSource,
  id: string,
  items: readonly (Item | undefined)[],
  revision: number,
): Promise<Reading> {
  const [item, dead, done, kept, pointer, plan, next, ticket] = items;
  const keys = { item, dead, done, kept, pointer, plan, next };
  return {
    revision,
    found: await locate(context, id, keys, revision),
    pending: pendingValueOf(keys),
    plannedAt: plan?.modRevision ?? 0,
    ...batchIdIn(parseTicketFields(ticket?.value)),
  };
}

/** Releases 0.3 and 0.4 know no pending values. An item that they add later is newer, and makes one obsolete. */
function pendingValueOf({ item, plan: record, next }: Keys): PendingValue | undefined {
  if (record === undefined || next === undefined || (item?.modRevision ?? 0) > record.modRevision) return undefined;
  const plan = parsePlan(record.value);
  return plan && { plan, value: next.value };
}

async function locate(context: ItemSource, id: string, keys: Keys, revision: number): Promise<Found | undefined> {
  const { client, clock, layout } = context;
  const { item, dead, done, kept, pointer } = keys;
  if (item === undefined) {
    const isDone = done !== undefined && isKept(done, clock.now());
    return isDone && kept !== undefined ? { state: "done", item: kept, record: done } : undefined;
  }
  if (dead !== undefined) return { state: "dead", item, record: dead };

  const asWaiting = (candidate: StoredRecord | undefined): Found | undefined => {
    const waiting = candidate && parseWaiting(candidate.value);
    return candidate && waiting?.id === id
      ? { state: "waiting", item, key: textOf(candidate.key), waiting }
      : undefined;
  };
  const name = pointer === undefined ? positionOfId(id) : textOf(pointer.value);
  const named = name === undefined ? undefined : asWaiting(await client.getItem(layout.waiting + name, { revision }));
  if (named !== undefined) return named;

  for await (const { key: bytes, value, modRevision } of client.list({ prefix: layout.running }, { revision })) {
    const key = textOf(bytes);
    const running = parseRunning(value);
    if (running?.id !== id) continue;
    const isHeld = (await client.getItem(layout.workerOf(key), { revision })) !== undefined;
    const slot = { key, modRevision, running };
    return isHeld ? { state: "running", item, slot, pending: pendingValueOf(keys) } : { state: "orphan", item, slot };
  }
  // Release 0.3 writes no pointers.
  for await (const candidate of client.list({ prefix: layout.waiting }, { revision })) {
    const found = asWaiting(candidate);
    if (found !== undefined) return found;
  }
  return { state: "stray", item };
}

/** Like `find`, but first recovers an orphan, and applies a pending value whose attempt has ended. */
export async function findSettled(context: QueueContext, id: string): Promise<Settled | undefined> {
  const { client, layout } = context;
  for (;;) {
    const reading = await find(context, id);
    const { found, pending, plannedAt } = reading;
    if (found?.state === "orphan") await recoverOrphans(context, [found.slot]);
    else if (plannedAt === 0 || (pending !== undefined && found?.state === "running")) return found;
    else await client.txn(transitions.applyPending(layout, id, reading));
  }
}

/** The state that users see. An orphan has the state that its recovery gives it, and a pending value waits. */
export function stateOf({ found, pending }: View): QueueItem<unknown>["state"] | undefined {
  if (pending !== undefined && found?.state !== "running") return "waiting";
  if (found?.state === "orphan") return stateOfOrphan(found.slot);
  return found?.state === "stray" ? undefined : found?.state;
}

export async function getQueueItem<T>(context: QueueContext, id: string): Promise<QueueItem<T> | undefined> {
  const reading = await find(context, id);
  const item = queueItemOf<T>(reading);
  const time = dueTimeOf(context, reading);
  return item !== undefined && time > context.clock.now() ? { ...item, at: new Date(time) } : item;
}

/** When the item becomes due. Negative infinity unless it waits with a delay. */
export function dueTimeOf({ layout }: Pick<ItemSource, "layout">, { found, pending }: View): number {
  if (pending !== undefined && found?.state !== "running") return delayEndOfPlan(pending.plan);
  return found?.state === "waiting" ? layout.delayEndOf(found.key) : Number.NEGATIVE_INFINITY;
}

export function queueItemOf<T>(
  { found, pending, batchId }: View,
  decode: (value: Uint8Array) => T = decodeJson,
): QueueItem<T> | undefined {
  if (pending !== undefined && found?.state !== "running")
    return { state: "waiting", value: decode(pending.value), attempts: 0 };
  if (found === undefined || found.state === "stray") return undefined;
  const item = itemOfFound(found, decode(found.item.value));
  return batchId === undefined || found.state === "done" ? item : { ...item, batchId };
}

function itemOfFound<T>(found: Exclude<Found, { state: "stray" }>, value: T): QueueItem<T> {
  switch (found.state) {
    case "waiting": {
      const { attempts, error, own } = found.waiting;
      return {
        state: "waiting",
        value,
        attempts,
        ...(typeof error === "string" ? { error } : null),
        ...shownFieldsOf(own),
      };
    }
    case "running":
      return {
        state: "running",
        value,
        attempts: found.slot.running.attempt,
        ...shownFieldsOf(found.slot.running.own),
      };
    case "orphan": {
      const { running } = found.slot;
      return {
        state: stateOfOrphan(found.slot),
        value,
        attempts: running.attempt,
        error: silenceError,
        ...shownFieldsOf(running.own),
      };
    }
    case "dead":
    case "done": {
      const { state, ...details } = parseItemOutcome(found.state, found.record);
      return { state, value, ...details };
    }
  }
}

/** What the key that makes an item dead or done says about it. */
export function parseItemOutcome(state: "dead" | "done", record: Item): Omit<QueueItem<unknown>, "value"> {
  if (state === "dead") {
    // Release 0.3 does not record the number.
    const { attempts = 1, error, own } = parseDead(record.value);
    return { state, attempts, error, ...shownFieldsOf(own) };
  }
  const fields = parseJson(record.value);
  const { attempts, result, line, group, postponements } = isObject(fields) ? fields : {};
  return {
    state,
    attempts: Number(attempts ?? 1),
    ...(result === undefined ? null : { result }),
    ...shownFieldsOf({ line, group, postponements }),
  };
}

function shownFieldsOf(own: { readonly [Name in keyof OwnOptions]?: unknown } | undefined): object {
  return { ...orderingKeyIn(own), ...groupIn(own), ...postponementsIn(own) };
}

/** Whether the key of a done item still counts. The cluster deletes it a little later. */
export function isKept({ expires }: KeyHead, now: number): boolean {
  return (expires?.getTime() ?? 0) > now;
}
