/**
 * @module
 * Compares the lines of a loaded queue with those in the cluster. An ordering key has one line, so loading a line over
 * another would leave items outside both.
 *
 * - Other items in the same line stop the load, before any item of that queue is queued.
 * - The same line from an earlier load is completed, or left with a notice if workers have advanced it.
 * - The dead items of a loaded line that has since ended are queued again.
 * - An item that is in a line in the cluster, but dead in the file, stays in its line, with the same notice.
 */

import { BalsaError } from "../../base/errors/balsa-error.ts";
import { parseJson } from "../../base/json/lenient.ts";
import {
  behindPrefix,
  deadFolder,
  itemFolder,
  leadFolder,
  lineFolder,
  parseLineKey,
  pointerFolder,
  ticketFolder,
  waitingFolder,
} from "../../base/queue-format.ts";
import type { Operation } from "../../client/api/transaction.ts";
import type { BalsaClient } from "../../client/balsa-client.ts";
import { type LoadedKey, latin1Key, quoteKey } from "./key-loader.ts";

interface ItemRecord {
  readonly id: string;
  readonly since?: unknown;
  readonly first?: unknown;
  readonly last?: unknown;
}

interface Line {
  readonly since: number;
  /** The items' ids by their numbers, including the front. */
  readonly ids: Map<number, string>;
  /** The numbers in the line's own key, or 0 without one. */
  first: number;
  last: number;
}

/** Deletions per transaction. Each takes up to two operations. */
const deletionsMax = 50;

/**
 * Takes the keys that `QueueOrder` has held for the queue with this prefix, and returns those to store. The items'
 * values must have been stored. Throws if one of the cluster's lines would lose an item.
 */
export async function reconcileLines(
  client: BalsaClient,
  queue: string,
  held: readonly LoadedKey[],
): Promise<readonly LoadedKey[]> {
  const loaded = new Map<string, Line>();
  for (const item of held) addToLines(loaded, queue, item);
  if (loaded.size === 0) return held;
  const outdated = new Set<string>();
  const ended: string[] = [];
  for (const [name, live] of await readLines(client, queue)) {
    const saved = loaded.get(name);
    if (saved === undefined) continue;
    const hasAdvanced = live.first > saved.first;
    const differs = live.since !== saved.since || [...live.ids].some(([number, id]) => saved.ids.get(number) !== id);
    if (differs || (hasAdvanced && live.last < saved.last)) throw conflictError(queue, name);
    if (!hasAdvanced) continue;
    // An earlier load has stored this line. Setting it back would give it two fronts.
    for (const [number, id] of saved.ids) {
      outdated.add(id);
      if (!live.ids.has(number)) ended.push(id);
    }
  }
  await deleteRevivedValues(client, queue, ended);
  const queued = [...loaded.values()].flatMap(({ ids }) => [...ids.values()]).filter((id) => !outdated.has(id));
  await deleteDeadKeys(client, queue, queued);
  return outdated.size === 0 ? held : held.filter((item) => !outdated.has(idOf(queue, item)));
}

/** The ids of the items that are in the cluster's lines. */
export async function readIdsInLines(client: BalsaClient, queue: string): Promise<Set<string>> {
  return new Set([...(await readLines(client, queue)).values()].flatMap(({ ids }) => [...ids.values()]));
}

async function readLines(client: BalsaClient, queue: string): Promise<Map<string, Line>> {
  const lines = new Map<string, Line>();
  // In this order, an item that reaches the front meanwhile is not missed.
  for (const start of [waitingFolder + behindPrefix, lineFolder])
    for await (const item of client.list({ prefix: queue + start })) addToLines(lines, queue, item);
  return lines;
}

/** Ignores all keys but a line's own, and those of the items behind its front. */
function addToLines(lines: Map<string, Line>, queue: string, item: Pick<LoadedKey, "key" | "value">): void {
  const { line: name, since, number } = parseLineKey(latin1Key(item.key).slice(queue.length)) ?? {};
  if (name === undefined) return;
  const record = itemRecordOf(item);
  if (record === undefined) return;
  const line = lines.getOrInsertComputed(name, () => ({
    since: Number(since ?? record.since),
    ids: new Map(),
    first: 0,
    last: 0,
  }));
  if (number === undefined) [line.first, line.last] = [Number(record.first), Number(record.last)];
  line.ids.set(Number(number ?? line.first), record.id);
}

/** Undefined for a value that names no item. */
function itemRecordOf({ value }: Pick<LoadedKey, "value">): ItemRecord | undefined {
  const fields = parseJson(value) as Partial<ItemRecord> | null | undefined;
  return typeof fields?.id === "string" ? (fields as ItemRecord) : undefined;
}

/** The id of the item that a held key belongs to, or "". A line's own key belongs to its front. */
function idOf(queue: string, item: LoadedKey): string {
  return idBelow([pointerFolder, leadFolder, ticketFolder], queue, item.key) ?? itemRecordOf(item)?.id ?? "";
}

/** The id in a key of the queue. Undefined unless the key is below one of `folders`. */
export function idBelow(folders: readonly string[], queue: string, key: Uint8Array): string | undefined {
  const name = Buffer.from(key).toString("utf8", queue.length);
  const folder = folders.find((start) => name.startsWith(start));
  return folder && name.slice(folder.length);
}

function conflictError(queue: string, line: string): BalsaError {
  const why = `the cluster has other items with the orderingKey ${quoteKey(Buffer.from(line, "base64url"))}`;
  const advice = "Let them finish or remove them, and load again";
  return new BalsaError("PRECONDITION_FAILED", `no item of ${queue} was queued: ${why}. ${advice}`);
}

/** An item may have died since the export. With its dead key, it would count as ended while it is the front. */
async function deleteDeadKeys(client: BalsaClient, queue: string, ids: readonly string[]): Promise<void> {
  for (let at = 0; at < ids.length; at += deletionsMax)
    await client.txn({
      then: ids.slice(at, at + deletionsMax).map((id) => ({ delete: { key: queue + deadFolder + id } })),
    });
}

/** Deletes the values that this load has created. One that existed, as a dead item's does, has a higher version. */
async function deleteRevivedValues(client: BalsaClient, queue: string, ids: readonly string[]): Promise<void> {
  for (let at = 0; at < ids.length; at += deletionsMax) {
    const deletions = ids.slice(at, at + deletionsMax).map((id): Operation => {
      const key = queue + itemFolder + id;
      return { txn: { if: [{ key, target: "version", op: "=", operand: 1 }], then: [{ delete: { key } }] } };
    });
    await client.txn({ then: deletions });
  }
}
