/**
 * @module
 * Pages through the waiting keys of a queue, so that an item that only advances in its line appears once.
 */

import { startOfLine } from "../../../../base/queue-format.ts";
import type { Item } from "../../../api/item.ts";
import { rangeAfter } from "../../../api/listing.ts";
import { bytesOf, textOf } from "../../../support/bytes.ts";
import { find } from "../find.ts";
import { type Waiting, waitingOf } from "../layout.ts";
import { lineOf } from "../options/ordering-key.ts";
import type { QueueContext } from "../orphans.ts";
import { type Front, frontsIn } from "./advanced-fronts.ts";
import { readGroups } from "./read-groups.ts";

export interface WaitingKey {
  readonly key: string;
  readonly waiting: Waiting;
}

/** An item of a page. `locate` gets the items of `keys`, and returns "moved" if it has to be found by its id. */
export interface Candidate {
  readonly id: string;
  readonly keys: readonly string[];
  readonly locate: (items: readonly (Item | undefined)[]) => WaitingKey | "moved" | undefined;
}

const pageSize = 128;

/** The items whose id starts with `filter`, in the order of `list`. It reads only the values of those that have moved. */
export async function* waitingKeyPages(
  context: QueueContext,
  orderingKey: string | undefined,
  filter: string,
): AsyncGenerator<WaitingKey[]> {
  for await (const candidates of candidatePages(context, orderingKey)) {
    const page: WaitingKey[] = [];
    const selected = candidates.filter(({ id }) => id.startsWith(filter));
    for await (const [{ id, locate }, items] of readGroups(context, selected)) {
      const located = locate(items);
      const found = located === "moved" ? (await find(context, id)).found : located;
      if (found !== undefined && "waiting" in found) page.push({ key: found.key, waiting: found.waiting });
    }
    yield page;
  }
}

/**
 * Reads each page at the newest revision. An item that becomes a front after the revision `start` keeps its place behind
 * the fronts. A listing of one line reads only that part, so its front always has that place.
 */
export async function* candidatePages(
  context: QueueContext,
  orderingKey: string | undefined,
): AsyncGenerator<Candidate[]> {
  const { client, layout } = context;
  const line = orderingKey === undefined ? undefined : lineOf(orderingKey);
  const whole = { prefix: line === undefined ? layout.waiting : layout.waiting + startOfLine(line) };
  let start = line === undefined ? undefined : 0;
  let after: string | undefined;
  do {
    const range = after === undefined ? whole : rangeAfter(bytesOf(after), whole, "asc");
    const { items, cursor, revision } = await client.listPage(range, { limit: pageSize });
    start ??= revision;
    const lastKey = cursor === undefined ? undefined : items.at(-1)?.key;
    const span = { after, last: lastKey && textOf(lastKey) };
    const byKey = new Map<string, Candidate | undefined>();
    if (revision > start)
      for (const front of await frontsIn(context, span, start, line))
        byKey.set(front.formerKey, frontCandidate(context, front, start));
    for (const { key, value } of items) byKey.set(textOf(key), candidateOf(context, textOf(key), value, start));
    yield [...byKey].sort(([a], [b]) => (a < b ? -1 : 1)).flatMap(([, candidate]) => candidate ?? []);
    after = span.last;
  } while (after !== undefined);
}

/** Omits a front that has become one after the revision `start`: `frontCandidate` stands for it. */
export function candidateOf(
  { layout }: QueueContext,
  key: string,
  value: Uint8Array,
  start: number = Number.POSITIVE_INFINITY,
): Candidate | undefined {
  const waiting = waitingOf(value);
  if (waiting === undefined) return undefined;
  const { id, own } = waiting;
  const isBehind = key.startsWith(layout.behind);
  const locate: Candidate["locate"] = ([record, lead]) => {
    if (record === undefined) return isBehind ? "moved" : undefined;
    return lead !== undefined && lead.createRevision > start ? undefined : { key, waiting };
  };
  return { id, keys: own?.line === undefined || isBehind ? [key] : [key, layout.leads + id], locate };
}

function frontCandidate({ layout }: QueueContext, { id }: Front, start: number): Candidate {
  const locate: Candidate["locate"] = ([lead]) =>
    lead !== undefined && lead.createRevision > start ? "moved" : undefined;
  return { id, keys: [layout.leads + id], locate };
}
