/**
 * @module
 * What keeps waiting items from starting: something of their own, such as their group, and something of the queue.
 */

import { type GroupRecord, parseGroupRecord } from "../../../../base/group-record.ts";
import { parseJson } from "../../../../base/json/lenient.ts";
import { isObject } from "../../../../base/json/object.ts";
import { isParked, rateKey } from "../../../../base/queue-format.ts";
import type { Item } from "../../../../client/api/item.ts";
import { countMax, type QueueSummary, type WaitingRow } from "../../../../client/inspect/queues.ts";
import { type Reader, readKeys } from "../../../../client/inspect/scan.ts";
import { QueueLayout } from "../../../../client/recipes/queue/layout.ts";
import { encodeName } from "../../../../client/recipes/queue/options/ordering-key.ts";
import type { Rate } from "../../../../client/recipes/queue/options/rate.ts";
import { rateOfWorker } from "../../../../client/recipes/queue/options/worker-rate.ts";
import { formatCount, formatDuration } from "../../../ui/format.ts";
import type { ReadHistory } from "./run-times.ts";

/** What was read of the groups of some rows, and of the queue's rate. */
export interface Limits {
  readonly groups: ReadonlyMap<string, GroupRecord | undefined>;
  /** The rate whose window is full; `unknown` if a window is open, and no worker has published its rate. */
  readonly fullRate: Rate | "unknown" | undefined;
}

/** The takes of a window that are searched for its first. */
const takesMax = 100;

/** For the rows of one page. */
export async function loadLimits(
  reader: Reader,
  readHistory: ReadHistory,
  { prefix }: QueueSummary,
  rows: readonly WaitingRow[],
): Promise<Limits> {
  const layout = new QueueLayout(prefix);
  const ids = [...new Set(rows.flatMap(({ group }) => group ?? []))];
  const keys = ids.map((id) => layout.groups + encodeName("the group", id, Number.POSITIVE_INFINITY));
  const [window, ...records] = await readKeys(reader, [prefix + rateKey, ...keys]);
  return {
    groups: new Map(ids.map((id, at) => [id, records[at] && parseGroupRecord(records[at].value)])),
    fullRate: window && (await fullRateOf(reader, readHistory, layout, window)),
  };
}

async function fullRateOf(
  { client, signal }: Reader,
  readHistory: ReadHistory,
  layout: QueueLayout,
  record: Item,
): Promise<Limits["fullRate"]> {
  const { start, perMs, taken, revision } = windowOf(record);
  // A restored key is no window.
  if (revision !== record.modRevision) return undefined;
  const workers = await client.listPage({ prefix: layout.workers }, { limit: countMax, signal });
  const rates = workers.items.flatMap(({ value }) => rateOfWorker(value) ?? []);
  if (rates.some((rate) => rate.perMs !== perMs || rate.max > Number(taken))) return undefined;
  // The start is in cluster time, which no reader has. So the window's age is that of its first take.
  const { changes } = await readHistory({ key: record.key, limit: takesMax, signal });
  const first = changes.findLast((change) => change.kind === "put" && windowOf(change.item)["start"] === start);
  if ((first?.ageMs ?? 0) >= Number(perMs)) return undefined;
  return rates.toSorted((a, b) => b.max - a.max)[0] ?? "unknown";
}

function windowOf({ value }: Item): Readonly<Record<string, unknown>> {
  const fields = parseJson(value);
  return isObject(fields) ? fields : {};
}

/** Such as "Group's places (3 of 3 taken), Pause". An item that is not due has only that reason. */
export function describeHold(queue: QueueSummary, { groups, fullRate }: Limits, row: WaitingRow): string {
  if (hasOwnDelay(row)) return row.error === undefined ? "Delay" : "Backoff";
  const own = ownHoldOf(queue, row, row.group === undefined ? undefined : groups.get(row.group));
  const holds = [own, queueHoldOf(queue, fullRate)].filter((hold) => hold !== undefined);
  if (holds.length > 0) return holds.join(", ");
  return fullRate === "unknown" ? "Busy workers, or the queue's rate" : "Busy workers";
}

/** The item that waits for the end of its group's window also has a time, but "Run now" would not start it. */
export function hasOwnDelay({ dueMs, key }: WaitingRow): boolean {
  return dueMs > Date.now() && !isParked(key);
}

export function isAfterRun({ held }: QueueSummary, { id, isPending }: WaitingRow): boolean {
  return isPending === true && held.some((running) => running.id === id);
}

function ownHoldOf(queue: QueueSummary, row: WaitingRow, group: GroupRecord | undefined): string | undefined {
  if (isAfterRun(queue, row)) return "Its current run";
  const isInBacklog = row.isBehind === true && row.group !== undefined;
  if (isParked(row.key) || (isInBacklog && group?.isParked === true))
    return `Group's rate${group?.rate === undefined ? "" : describeRate(group.rate)}`;
  if (isInBacklog)
    return `Group's places${group === undefined ? "" : ` (${group.places} of ${group.concurrency} taken)`}`;
  return row.isBehind === true ? "Its line" : undefined;
}

function queueHoldOf({ isPaused, workers }: QueueSummary, fullRate: Limits["fullRate"]): string | undefined {
  if (isPaused) return "Pause";
  if (workers.count === 0) return "No worker";
  return typeof fullRate === "object" ? `Queue's rate${describeRate(fullRate)}` : undefined;
}

function describeRate({ max, perMs }: Rate): string {
  return ` (${formatCount(max)} per ${formatDuration(perMs)})`;
}
