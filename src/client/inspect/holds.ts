/**
 * @module
 * What keeps waiting items from starting: something of their own, such as their group, and something of the queue.
 * The console and `balsa queue show` print the same words.
 */

import { type GroupRecord, parseGroupRecord } from "../../base/group-record.ts";
import { parseJson } from "../../base/json/lenient.ts";
import { isObject, type JsonObject } from "../../base/json/object.ts";
import { isParked, pauseFolder, rateKey } from "../../base/queue-format.ts";
import { readHistoryPage } from "../api/history.ts";
import type { Item } from "../api/item.ts";
import type { ClusterLink } from "../call/cluster-link.ts";
import { readPauseEnd } from "../recipes/queue/group-status.ts";
import { QueueLayout } from "../recipes/queue/layout.ts";
import { decodeName, encodeName } from "../recipes/queue/options/ordering-key.ts";
import type { Rate } from "../recipes/queue/options/rate.ts";
import { rateOfWorker } from "../recipes/queue/options/worker-rate.ts";
import { formatCount, formatDuration, formatRelative } from "./format.ts";
import type { TimedQueue } from "./pauses.ts";
import { countMax, type ItemRow, type QueueSummary, type WaitingRow } from "./queues.ts";
import { loadEach, type Named, type Reader, readKeys } from "./scan.ts";

/** What was read of the groups of some rows, and of the queue's rate and cancelled attempts. */
export interface Limits {
  readonly groups: ReadonlyMap<string, GroupRecord | undefined>;
  /** When the pause of each paused group ends; Infinity if it has no end. */
  readonly pauseEnds: ReadonlyMap<string, number>;
  /** The rate whose window is full; `unknown` if one is open, and the workers' rates are unknown or have another `per`. */
  readonly fullRate: Rate | "unknown" | undefined;
  /** The `StoppingRecord` of each cancelled attempt that may still run. */
  readonly stopping: readonly JsonObject[];
}

/** The takes of a window that are searched for its first. */
const takesMax = 100;
/** The keys that one transaction reads. */
const readsMax = 100;
const stoppingText = "cancelled job that is still stopping";

/** For the rows of one page. */
export async function loadLimits(
  reader: Reader,
  link: ClusterLink,
  queue: Named,
  rows: readonly WaitingRow[],
): Promise<Limits> {
  const { client, signal } = reader;
  const layout = new QueueLayout(queue.prefix);
  const ids = groupsOf(rows);
  const [[window, ...records], paused, stopping] = await Promise.all([
    readKeys(reader, [queue.prefix + rateKey, ...ids.map((id) => layout.groups + nameOf(id))]),
    loadPausedGroups(reader, queue, rows),
    client.listPage({ prefix: layout.stopping }, { limit: countMax, signal }),
  ]);
  const pauseEnds = await loadEach(paused, async (id) => {
    const endMs = await readPauseEnd(link, queue.prefix + pauseFolder + nameOf(id));
    return endMs === undefined ? undefined : ([id, endMs] as const);
  });
  return {
    groups: new Map(ids.map((id, at) => [id, records[at] && parseGroupRecord(records[at].value)])),
    pauseEnds: new Map(pauseEnds),
    fullRate: window && (await fullRateOf(reader, link, layout, window)),
    stopping: stopping.items.map(fieldsOf),
  };
}

/** The ids of those groups of a page's rows that are paused. */
export async function loadPausedGroups(
  reader: Reader,
  { prefix }: Named,
  rows: readonly Pick<ItemRow, "group">[],
): Promise<string[]> {
  const ids = groupsOf(rows);
  const keys = ids.map((id) => prefix + pauseFolder + nameOf(id));
  const pauses: (Item | undefined)[] = [];
  for (let at = 0; at < keys.length; at += readsMax)
    pauses.push(...(await readKeys(reader, keys.slice(at, at + readsMax))));
  return ids.filter((_, at) => pauses[at] !== undefined);
}

function groupsOf(rows: readonly Pick<ItemRow, "group">[]): string[] {
  return [...new Set(rows.flatMap(({ group }) => group ?? []))];
}

function nameOf(group: string): string {
  return encodeName("the group", group, Number.POSITIVE_INFINITY);
}

async function fullRateOf(
  { client, signal }: Reader,
  link: ClusterLink,
  layout: QueueLayout,
  record: Item,
): Promise<Limits["fullRate"]> {
  const { start, perMs, taken, revision } = fieldsOf(record);
  // A restored key is no window.
  if (revision !== record.modRevision) return undefined;
  const workers = await client.listPage({ prefix: layout.workers }, { limit: countMax, signal });
  const rates = workers.items.flatMap(({ value }) => rateOfWorker(value) ?? []);
  if (rates.some((rate) => rate.max > Number(taken))) return undefined;
  // The start is in cluster time, which no reader has. So the window's age is that of its first take.
  const { changes } = await readHistoryPage(link, { key: record.key, limit: takesMax, signal });
  const first = changes.findLast((change) => change.kind === "put" && fieldsOf(change.item)["start"] === start);
  if ((first?.ageMs ?? 0) >= Number(perMs)) return undefined;
  // For a worker with another rate, the window may have ended sooner.
  if (rates.some((rate) => rate.perMs !== perMs)) return "unknown";
  return rates.toSorted((a, b) => b.max - a.max)[0] ?? "unknown";
}

function fieldsOf({ value }: Item): JsonObject {
  const fields = parseJson(value);
  return isObject(fields) ? fields : {};
}

/** Such as "Group's places (3 of 3 taken), Pause". An item that is not due has only that reason. */
export function describeHold(queue: TimedQueue, limits: Limits, row: WaitingRow, now: number = Date.now()): string {
  if (hasOwnDelay(row, now)) return describeDelay(row);
  const holds = [...ownHoldsOf(queue, limits, row, now), queueHoldOf(queue, limits, now)].filter(Boolean);
  if (holds.length > 0) return holds.join(", ");
  if (limits.fullRate === "unknown") return "Busy workers, or the queue's rate";
  // Such a job counts against `globalConcurrency`, which only the workers know.
  const isStopping = limits.stopping.some((record) => record["copyOf"] === undefined);
  return isStopping ? `Busy workers, or a ${stoppingText}` : "Busy workers";
}

/** The item that waits for the end of its group's window or pause also has a time, but "Run now" would not start it. */
export function hasOwnDelay({ dueMs, key }: WaitingRow, now: number = Date.now()): boolean {
  return dueMs > now && !isParked(key);
}

export function isAfterRun({ held }: QueueSummary, { id, isPending }: WaitingRow): boolean {
  return isPending === true && held.some((running) => running.id === id);
}

function describeDelay({ isPostponed, postponements = 1, error }: WaitingRow): string {
  if (isPostponed === true) return `Postponed ${postponements === 1 ? "once" : `${formatCount(postponements)} times`}`;
  return error === undefined ? "Delay" : "Backoff";
}

function ownHoldsOf(queue: QueueSummary, limits: Limits, row: WaitingRow, now: number): string[] {
  if (isAfterRun(queue, row)) return ["Its current run"];
  if (row.group !== undefined) return groupHoldsOf(limits, row, row.group, now);
  if (row.isBehind === true) return ["Its line"];
  const awaited = countStopping(limits, "line", row.orderingKey) + countStopping(limits, "finallyOf", row.finallyOf);
  return awaited > 0 ? [`A ${stoppingText}`] : [];
}

function groupHoldsOf(limits: Limits, { key, isBehind }: WaitingRow, id: string, now: number): string[] {
  const group = limits.groups.get(id);
  const pauseEndMs = limits.pauseEnds.get(id);
  const holds = pauseEndMs === undefined ? [] : [`Group's pause${describeEnd(pauseEndMs, now)}`];
  const { rate, fullUntil = 0, places = 0, running = 0, concurrency = 1 } = group ?? {};
  // A cluster below version 19 has no `fullUntil`, and parks an item only for a full window.
  const isParkedByRate = pauseEndMs === undefined && (isParked(key) || (isBehind === true && group?.isParked === true));
  if (rate !== undefined && (fullUntil > now || isParkedByRate))
    holds.push(
      `Group's rate (${describeRate(rate)}${fullUntil > now ? `, next ${formatRelative(fullUntil, now)}` : ""})`,
    );
  if (holds.length > 0) return holds;
  if (isBehind === true) return [`Group's places${group === undefined ? "" : ` (${places} of ${concurrency} taken)`}`];
  const stopping = countStopping(limits, "group", id);
  return stopping > 0 && running + stopping >= concurrency ? [`A ${stoppingText}`] : [];
}

function countStopping({ stopping }: Limits, field: "line" | "group" | "finallyOf", id: string | undefined): number {
  return id === undefined ? 0 : stopping.filter((record) => decodeName(record[field]) === id).length;
}

function queueHoldOf({ isPaused, pauseEndMs, workers }: TimedQueue, { fullRate }: Limits, now: number): string {
  if (isPaused) return `Pause${describeEnd(pauseEndMs, now)}`;
  if (workers.count === 0) return "No worker";
  return typeof fullRate === "object" ? `Queue's rate (${describeRate(fullRate)})` : "";
}

function describeEnd(endMs: number | undefined, now: number): string {
  return endMs !== undefined && Number.isFinite(endMs) ? ` (ends ${formatRelative(Math.max(endMs, now), now)})` : "";
}

function describeRate({ max, perMs }: Rate): string {
  return `${formatCount(max)} per ${formatDuration(perMs)}`;
}
