/**
 * @module
 * How long the item that has been due longest has waited. The keys of each priority are ordered by time, so only the
 * first key of each is read.
 */

import { textOf } from "../../../base/bytes.ts";
import { endOfFolder, isParked, parsePositionTime, startOfNextPriority } from "../../../base/queue-format.ts";
import type { Item } from "../../api/item.ts";
import { isLastAttempt, parsePlan, parseRunning, type QueueLayout } from "./layout.ts";
import { listRunning, type Orphan, type QueueContext, type StoredRecord } from "./orphans.ts";

/** Reads the first key of a range. */
export type ReadFirst = (range: { readonly start: string; readonly end: string }) => Promise<Uint8Array | undefined>;

/** Whether this is the waiting key of an item that its line or its group holds back. It is not due, however old it is. */
export function isHeldBack({ waiting, behind }: QueueLayout, key: string): boolean {
  return key.startsWith(behind) || (key.startsWith(waiting) && isParked(key));
}

export async function oldestWaitMs(context: QueueContext): Promise<number> {
  const { client, clock, layout } = context;
  const { revision, orphans } = await listRunning(context);
  const readFirst: ReadFirst = async (range) => (await client.keysPage(range, { limit: 1, revision })).items[0]?.key;
  const list = async (prefix: string): Promise<Item[]> => {
    const items: Item[] = [];
    for await (const item of client.list({ prefix }, { revision })) items.push(item);
    return items;
  };
  const plans = await list(layout.plans);
  const orphaned = new Set(orphans.map(({ key }) => key));
  const held = plans.length === 0 ? [] : (await list(layout.running)).filter(({ key }) => !orphaned.has(textOf(key)));
  const dueTime = await oldestDueTime(layout, { orphans, plans, held }, readFirst);
  return Math.max(0, Math.floor(clock.now() - dueTime));
}

/** Orphans, and the pending values whose attempt has ended, wait without a waiting key until a worker runs. */
interface Unsettled {
  readonly orphans: readonly Orphan[];
  readonly plans: readonly StoredRecord[];
  /** The running keys whose worker is alive. */
  readonly held: readonly StoredRecord[];
}

/** The earliest time from which a waiting item is due; Infinity if none waits. */
export async function oldestDueTime(layout: QueueLayout, unsettled: Unsettled, readFirst: ReadFirst): Promise<number> {
  const { orphans, plans, held } = unsettled;
  const pending = new Map(
    plans.map(({ key, value }) => [textOf(key).slice(layout.plans.length), parsePlan(value)?.name]),
  );
  const names: (string | undefined)[] = orphans.flatMap(({ running }) =>
    isLastAttempt(running) || pending.has(running.id) || typeof running.from !== "string" ? [] : running.from,
  );
  for (const { value } of held) pending.delete(parseRunning(value)?.id ?? "");
  for (const name of pending.values()) names.push(name);
  const end = endOfFolder(layout.waiting);
  for (let key = await readFirst({ start: layout.waiting, end }); key !== undefined;) {
    const name = textOf(key).slice(layout.waiting.length);
    names.push(name);
    key = await readFirst({ start: layout.waiting + startOfNextPriority(name), end });
  }
  // A key that no queue wrote has no time.
  return names.reduce((time, name) => Math.min(time, parsePositionTime(name ?? "") || time), Number.POSITIVE_INFINITY);
}
