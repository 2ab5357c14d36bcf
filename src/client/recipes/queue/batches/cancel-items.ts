/**
 * @module
 * Removes the waiting and running items of a batch, in passes over the queue's tickets. An item keeps its ticket wherever
 * it moves, so no pass misses one.
 */

import { textOf } from "../../../../base/bytes.ts";
import { endOfFolder, isDelayed, isParked } from "../../../../base/queue-format.ts";
import type { Item } from "../../../api/item.ts";
import type { Compare } from "../../../api/transaction.ts";
import { stateOf } from "../find.ts";
import { isLastAttempt, parseRunning, parseWaiting } from "../layout.ts";
import { readNamed } from "../listing/read-named.ts";
import { listRunning, type QueueContext } from "../orphans.ts";
import { removeAll, removeBy } from "../removal.ts";
import type { Transition } from "../transitions.ts";
import * as transitions from "../transitions.ts";
import { mayBeInBatch, parseTicketFields } from "./tickets.ts";

export interface CancelledBatch {
  readonly id: string;
  /** The id as it appears in keys. */
  readonly name: string;
  /** When its adders were stopped. A newer ticket belongs to a later batch of this id. */
  readonly revision: number;
}

/** The order of removal. Removing an item lets those of a lower rank start, so none of them may be left. */
const ranks = {
  /** No item waits for it. */
  independent: 0,
  /** It has a place in its group, or is the front of its line. */
  front: 1,
  /** It has no waiting key. */
  running: 2,
} as const;

interface Member {
  readonly id: string;
  readonly hasGroup: boolean;
  /** Fails if the id belongs to another item by now. */
  readonly isSame: Compare;
}

interface RankedMember extends Member {
  readonly rank: number;
  /** Undefined without a waiting key. */
  readonly removal: Transition | undefined;
}

interface TicketRange {
  readonly start: string;
  readonly end: string;
}

/** A pass removes the items of a range up to a rank. */
interface Pass extends TicketRange {
  readonly rank: number;
}

/** A wide page follows one without an item of the batch. */
const pageSizes = { narrow: 256, wide: 1_000 };
const pagesInFlightMax = 3;

/** `onCancelled` gets the number of items of each transaction. */
export async function cancelItems(
  context: QueueContext,
  batch: CancelledBatch,
  onCancelled: (count: number) => void,
): Promise<void> {
  const { tickets } = context.layout;
  let pass: Pass | undefined = { start: tickets, end: endOfFolder(tickets), rank: ranks.independent };
  while (pass !== undefined) pass = await runPass(context, batch, pass, onCancelled);
}

/** Returns the pass for the items that are left. It has the same rank if an item has moved before its removal. */
async function runPass(
  context: QueueContext,
  batch: CancelledBatch,
  pass: Pass,
  onCancelled: (count: number) => void,
): Promise<Pass | undefined> {
  const { tickets } = context.layout;
  let next: Pass | undefined;
  const removePage = async (page: readonly Member[]): Promise<void> => {
    const members = await ranked(context, batch, page);
    const selected = members.filter(({ rank }) => rank <= pass.rank);
    const isComplete = await removeMembers(context, batch, selected, onCancelled);
    for (const { id, rank } of members)
      if (rank > pass.rank || !isComplete) next = including(next, tickets + id, Math.max(rank, pass.rank));
  };
  const inFlight: Promise<void>[] = [];
  try {
    for await (const page of membersIn(context, batch, pass)) {
      if (inFlight.length === pagesInFlightMax) await inFlight.shift();
      const removing = removePage(page);
      // Its failure is thrown when its turn comes.
      removing.catch(() => undefined);
      inFlight.push(removing);
    }
    await Promise.all(inFlight);
  } finally {
    await Promise.allSettled(inFlight);
  }
  return next;
}

/** Extends a pass to the item with this ticket and rank. */
function including(pass: Pass | undefined, key: string, rank: number): Pass {
  const after = `${key}\0`;
  return {
    start: pass === undefined || key < pass.start ? key : pass.start,
    end: pass === undefined || after > pass.end ? after : pass.end,
    rank: Math.min(rank, pass?.rank ?? rank),
  };
}

/** The newest items come first. Workers take the oldest, and so spoil few removals. */
async function* membersIn(
  { client, layout }: QueueContext,
  batch: CancelledBatch,
  { start, end }: TicketRange,
): AsyncGenerator<Member[]> {
  const memberOf = ({ key, value, createRevision }: Item): Member | [] => {
    const ticket = parseTicketFields(value);
    if (ticket["batch"] !== batch.name || createRevision > batch.revision) return [];
    const id = textOf(key).slice(layout.tickets.length);
    const isSame: Compare = { key: layout.tickets + id, target: "createRevision", op: "=", operand: createRevision };
    return mayBeInBatch(id) ? { id, hasGroup: ticket["group"] !== undefined, isSame } : [];
  };
  let limit = pageSizes.narrow;
  for (let before: string | Uint8Array | undefined = end; before !== undefined;) {
    const page: { readonly items: readonly Item[]; readonly cursor?: string | undefined } = await client.listPage(
      { start, end: before },
      { limit, order: "desc" },
    );
    const members = page.items.flatMap(memberOf);
    limit = members.length === 0 ? pageSizes.wide : pageSizes.narrow;
    yield members;
    before = page.cursor === undefined ? undefined : page.items.at(-1)?.key;
  }
}

/** Omits the dead items. */
async function ranked(
  context: QueueContext,
  batch: CancelledBatch,
  members: readonly Member[],
): Promise<RankedMember[]> {
  const { layout } = context;
  const ids = members.map(({ id }) => id);
  const pointers = await readNamed(context, layout.pointers, ids);
  const positionOf = (id: string): string => {
    const pointer = pointers.get(id);
    return pointer === undefined ? id : textOf(pointer.value);
  };
  const records = await readNamed(context, layout.waiting, ids.map(positionOf));
  const dead = await readNamed(
    context,
    layout.dead,
    ids.filter((id) => !records.has(positionOf(id))),
  );
  return members.flatMap((member): RankedMember | [] => {
    const { id, hasGroup, isSame } = member;
    const position = positionOf(id);
    const record = records.get(position);
    const waiting = record && parseWaiting(record.value);
    if (record === undefined || waiting?.id !== id)
      return dead.has(id) ? [] : { ...member, rank: ranks.running, removal: undefined };
    const key = layout.waiting + position;
    const listed = transitions.removeWaiting(layout, id, record);
    // A key that is older than the call belongs to the item of the ticket.
    const removal = record.modRevision > batch.revision ? { ...listed, if: [...listed.if, isSame] } : listed;
    const mayHavePlace = hasGroup && (!isDelayed(position) || isParked(position));
    const isFront = !key.startsWith(layout.behind) && (mayHavePlace || waiting.own?.line !== undefined);
    return { ...member, rank: isFront ? ranks.front : ranks.independent, removal };
  });
}

/** Returns false if an item has moved since it was read, and may be left. */
async function removeMembers(
  context: QueueContext,
  batch: CancelledBatch,
  members: readonly RankedMember[],
  onCancelled: (count: number) => void,
): Promise<boolean> {
  const attempts = members.some(({ removal }) => removal === undefined) ? await attemptRemovals(context) : undefined;
  const removals: Transition[] = [];
  const unlocated: string[] = [];
  for (const { id, isSame, removal } of members.toSorted((a, b) => a.rank - b.rank)) {
    const attempt = attempts?.get(id);
    if (removal !== undefined) removals.push(removal);
    else if (attempt === undefined) unlocated.push(id);
    else removals.push({ if: [isSame, ...attempt.if], then: attempt.then });
  }
  for (const id of unlocated) if (await removeUnlocated(context, batch, id)) onCancelled(1);
  let left = removals.length;
  await removeAll(context, removals, (count) => {
    left -= count;
    onCancelled(count);
  });
  return left === 0;
}

/** For an item that has moved or ended meanwhile, is a dead orphan, or has lost a key. */
function removeUnlocated(context: QueueContext, batch: CancelledBatch, id: string): Promise<boolean> {
  return removeBy(context, id, (reading) =>
    reading.batchId === batch.id && stateOf(reading) !== "dead"
      ? transitions.remove(context.layout, id, reading)
      : undefined,
  );
}

/** The removal of each item that has a running key, by its id. It omits the orphans that show as dead. */
async function attemptRemovals(context: QueueContext): Promise<Map<string, Transition>> {
  const { client, layout } = context;
  const orphans = new Set((await listRunning(context)).orphans.map(({ key }) => key));
  const removals = new Map<string, Transition>();
  for await (const record of client.list({ prefix: layout.running })) {
    const key = textOf(record.key);
    const running = parseRunning(record.value);
    const state = orphans.has(key) ? "orphan" : "running";
    if (running === undefined || (state === "orphan" && isLastAttempt(running))) continue;
    removals.set(
      running.id,
      transitions.removeRunning(layout, { key, modRevision: record.modRevision, running }, state),
    );
  }
  return removals;
}
