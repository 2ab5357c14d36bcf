/**
 * @module
 * Finds the items that have reached the front of their line during a listing. Such an item has left the keys that the
 * listing has yet to read, perhaps for one that it has passed. So it is listed by the key that it had behind the front.
 *
 * `list` and `balsa queue ls` compute that key from the line's key. That needs no history, and no memory of ids.
 */

import { endOfFolder, lineBehind, positionBehind } from "../../../../base/queue-format.ts";
import type { Item } from "../../../api/item.ts";
import { isObject } from "../../../call/response.ts";
import { textOf } from "../../../support/bytes.ts";
import { parseJson } from "../../../support/parse-json.ts";
import { type QueueLayout } from "../layout.ts";
import type { QueueContext } from "../orphans.ts";

export interface Front {
  readonly id: string;
  /** The waiting key of the item's number in its line. */
  readonly formerKey: string;
}

/** The waiting keys that one page covers. Undefined stands for no bound. */
export interface Span {
  readonly after: string | undefined;
  readonly last: string | undefined;
}

/** Takes the key below `line/`. Undefined for a value that no queue wrote. */
function frontOf(layout: QueueLayout, record: Item | undefined): Front | undefined {
  const fields = record && parseJson(record.value);
  if (record === undefined || !isObject(fields) || typeof fields["id"] !== "string") return undefined;
  const line = textOf(record.key).slice(layout.lines.length);
  const position = positionBehind(line, Number(fields["since"]), String(fields["first"]));
  return { id: fields["id"], formerKey: layout.waiting + position };
}

/**
 * The fronts with a former key in the span, of the lines that have changed after `revision`. Call it after reading the
 * page. With `line`, it reads only that one.
 */
export async function frontsIn(context: QueueContext, span: Span, revision: number, line?: string): Promise<Front[]> {
  const { client, layout } = context;
  const records = line === undefined ? linesIn(context, span) : [await client.getItem(layout.lines + line)];
  const fronts: Front[] = [];
  for await (const record of records) {
    const front = record !== undefined && record.modRevision > revision ? frontOf(layout, record) : undefined;
    if (front !== undefined && covers(span, front.formerKey)) fronts.push(front);
  }
  return fronts;
}

function covers({ after = "", last }: Span, key: string): boolean {
  return key > after && (last === undefined || key <= last);
}

async function* linesIn(
  { client, layout }: QueueContext,
  { after = "", last }: Span,
): AsyncGenerator<Item | undefined> {
  const { behind, lines, waiting } = layout;
  const lineOf = (key = "") => (key.startsWith(behind) ? lineBehind(key.slice(waiting.length)) : undefined);
  const [from, to] = [lineOf(after), lineOf(last)];
  if ((from === undefined && after > behind) || (last !== undefined && last < behind)) return;
  // A waiting key has "." after the line's name, so there the line "a" follows the line "a-b".
  const shorter = [...(from ?? "").matchAll(/-/g)].map(({ index }) => lines + (from ?? "").slice(0, index));
  for (const key of shorter) yield await client.getItem(key);
  const end = to === undefined ? endOfFolder(lines) : `${lines}${to}.`;
  // Pages at the newest revision, so no compaction ends the listing.
  for (let start = lines + (from ?? ""); start < end;) {
    const { items, cursor } = await client.listPage({ start, end });
    yield* items;
    const final = items.at(-1);
    start = cursor === undefined || final === undefined ? end : `${textOf(final.key)}\0`;
  }
}
