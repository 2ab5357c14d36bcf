/**
 * @module
 * A take for clusters below version 10: reads the first waiting keys, and claims one by compare-and-set. Workers race
 * for the same item, and a delayed item gets no priority. It honours an item's own options, and ignores a rate.
 */

import { gateKey, isSuspect } from "../../../base/queue-format.ts";
import type { Item } from "../../api/item.ts";
import { type Compare, itemIn, keysIn, type Operation, type OperationResult } from "../../api/transaction.ts";
import { textOf } from "../../support/bytes.ts";
import { exists, type Running, runningOf, waitingOf, writtenAt } from "./layout.ts";
import { type Session, unregistered } from "./session.ts";
import type { FreeSlot, Taken, TakeRequest, TakeResponse } from "./take.ts";

/** An acknowledgement is four operations, and a transaction has 128 at most. */
const acknowledgementsMax = 32;
const listedKeys = 256;
const never = Number.POSITIVE_INFINITY;

/** Takes one item at most. */
export async function takeByTransaction(session: Session, request: TakeRequest): Promise<TakeResponse> {
  const { layout } = session.context;
  const { revision, occupants } = await acknowledge(session, request.slots);
  const slot = request.slots[0]?.slot;
  if (occupants.length > 0) return { revision, end: "bound", nextTime: never, items: occupants };
  if (!request.fills || slot === undefined) return { revision, end: "full", nextTime: never, items: [] };

  // Each take under a limit writes the gate, so that two workers cannot both take the last free share.
  const gate = layout.prefix + gateKey;
  const lowered = `${layout.waiting}~`;
  const read = await session.txn({
    then: [
      { get: { key: layout.paused } },
      { get: { key: gate } },
      { range: { prefix: layout.held, limit: Math.max(1, request.runningMax) } },
      { range: { start: layout.waiting, end: lowered, limit: listedKeys } },
      { range: { prefix: lowered, limit: listedKeys } },
    ],
  });
  const [paused, lastTake, held, ...ranges] = read.results ?? [];
  const none = { revision: read.revision, nextTime: never, items: [] };
  if (itemIn(paused) !== undefined) return { ...none, end: "paused" };
  const isLimited = request.runningMax > 0;
  if (isLimited && keysIn(held).length >= request.runningMax) return { ...none, end: "limit" };

  let nextTime = never;
  for (const item of ranges.flatMap(itemsIn)) {
    const key = textOf(item.key);
    const waiting = waitingOf(item.value);
    const from = key.slice(layout.waiting.length);
    const dueTime = layout.dueTimeOf(key);
    if (dueTime > request.now) nextTime = Math.min(nextTime, dueTime);
    if (waiting === undefined || dueTime > request.now || (isSuspect(from) && !request.acceptsSuspect)) continue;
    const { id, attempts, priority, own } = waiting;
    const attemptsMax = atLeast(1, own?.attemptsMax) ?? request.attemptsMax;
    const backoffMs = atLeast(0, own?.backoffMs) ?? request.backoffMs;
    const running = { id, attempt: attempts + 1, attemptsMax, backoffMs, from, priority, own };
    const guard = isLimited ? writtenAt(gate, itemIn(lastTake)?.modRevision ?? 0) : undefined;
    const claimed = await claim(session, slot, running, guard);
    return { ...none, end: claimed.length === 0 ? "bound" : "full", items: claimed };
  }
  return { ...none, end: "empty", nextTime };
}

function atLeast(min: number, value: number | undefined): number | undefined {
  return value !== undefined && Number.isSafeInteger(value) && value >= min ? value : undefined;
}

/** Returns an item that a request with a lost response has left in the slots. */
async function acknowledge(
  session: Session,
  slots: readonly FreeSlot[],
): Promise<{ readonly revision: number; readonly occupants: readonly Taken[] }> {
  const { layout } = session.context;
  const prefix = `${layout.running}${session.id}/`;
  const read = await session.txn({ if: [exists(session.key)], then: [{ range: { prefix } }] });
  if (!read.succeeded) throw unregistered();
  const inSlots = new Map(itemsIn(read.results?.[0]).map((item) => [textOf(item.key), item]));
  const acknowledgements: Operation[] = [];
  const occupants: Taken[] = [];
  for (const { slot, finished } of slots) {
    const key = session.runningKey(slot);
    const item = inSlots.get(key);
    const running = item && runningOf(item.value);
    if (item === undefined || running === undefined) continue;
    const itemKey = layout.items + running.id;
    if (item.modRevision === finished) {
      const then = [key, session.heldKey(slot), itemKey].map((each) => ({ delete: { key: each } }));
      acknowledgements.push({ txn: { if: [writtenAt(key, finished)], then } });
    } else {
      const stored = itemIn((await session.txn({ then: [{ get: { key: itemKey } }] })).results?.[0]);
      occupants.push({ slot, fence: item.modRevision, running, value: stored?.value });
    }
  }
  while (acknowledgements.length > 0) {
    const then = acknowledgements.splice(0, acknowledgementsMax);
    if (!(await session.txn({ if: [exists(session.key)], then })).succeeded) throw unregistered();
  }
  return { revision: read.revision, occupants };
}

/** Returns nothing if another worker won, or if the results were lost. */
async function claim(session: Session, slot: number, running: Running, gate: Compare | undefined): Promise<Taken[]> {
  const { layout } = session.context;
  const key = layout.waiting + (running.from ?? "");
  const lease = session.lease.id;
  const { revision, results } = await session.txn({
    if: [
      exists(session.key),
      exists(key),
      writtenAt(layout.paused, 0),
      writtenAt(session.runningKey(slot), 0),
      ...(gate === undefined ? [] : [gate]),
    ],
    then: [
      { get: { key: layout.items + running.id } },
      ...layout.dequeue(key),
      { delete: { key: layout.pointers + running.id } },
      { put: { key: session.runningKey(slot), value: JSON.stringify(running) } },
      { put: { key: session.heldKey(slot), value: "", lease } },
      ...(gate === undefined ? [] : [{ put: { key: gate.key, value: "", lease } }]),
    ],
  });
  const [stored] = results ?? [];
  return stored === undefined ? [] : [{ slot, fence: revision, running, value: itemIn(stored)?.value }];
}

function itemsIn(result: OperationResult | undefined): readonly Item[] {
  return keysIn(result).filter((item) => "value" in item);
}
