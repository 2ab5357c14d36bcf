/**
 * @module
 * `balsa queue ls`, `batches`, `pauses` and `repeats`: reads their rows page by page, up to `--limit`.
 */

import { assert } from "../../base/errors/assert.ts";
import { isParked } from "../../base/queue-format.ts";
import { type BatchRow, loadBatches } from "../../client/inspect/batches.ts";
import { loadPausedGroups } from "../../client/inspect/holds.ts";
import { addPauseEnd, type GroupPause, groupPauses, type TimedQueue } from "../../client/inspect/pauses.ts";
import {
  addBatchIds,
  addDoneFields,
  countMax,
  doneFieldsBytes,
  type ItemRow,
  loadDead,
  loadDone,
  loadQueue,
  type QueueSummary,
  rowOfWaiting,
  type WaitingRow,
} from "../../client/inspect/queues.ts";
import { loadRepeats } from "../../client/inspect/repeats.ts";
import { loadNamed, type Named, type PageRequest, type Reader, type RowPage } from "../../client/inspect/scan.ts";
import { ValueStarts } from "../../client/inspect/value-starts.ts";
import { clockOf, internalsOf } from "../../client/internals.ts";
import { contextOfQueue } from "../../client/recipes/queue/adding/add-operation.ts";
import { type WaitingSelection, waitingKeyPages } from "../../client/recipes/queue/listing/waiting-keys.ts";
import type { Flags } from "../args/resolve.ts";
import { listingOutputOf, numberFlag, textFlag } from "../io/open-client.ts";
import {
  batchFormat,
  itemFormat,
  type PrintedItem,
  pauseFormat,
  printedBytesMax,
  printPages,
  queueFormat,
  repeatFormat,
} from "./queue-print.ts";

const pageSize = 100;
const states = ["dead", "running", "waiting", "done"] as const;

type Pages<Row> = AsyncIterable<readonly Row[]>;
type PausableRow = WaitingRow & { readonly groupPaused?: true };

export async function loadTimedQueue(reader: Reader, named: Named): Promise<TimedQueue> {
  return await addPauseEnd(internalsOf(reader.client).link, await loadQueue(reader, named));
}

export async function listQueues(reader: Reader, flags: Flags): Promise<number> {
  const notices: string[] = [];
  const pages = pagesOf(textFlag(flags, "prefix") ?? "", (request) =>
    loadNamed(reader, "queue", request, loadTimedQueue),
  );
  await printPages(flags, queueFormat, upToLimit(pages, flags, "queues", notices), notices);
  return 0;
}

export async function printItemList(reader: Reader, named: Named, flags: Flags): Promise<number> {
  const notices: string[] = [];
  const queue = await loadQueue(reader, named);
  const orderingKey = textFlag(flags, "orderingKey");
  const group = textFlag(flags, "group");
  const batch = textFlag(flags, "batch");
  const bytesMax = listingOutputOf(flags) === "json" ? Number.POSITIVE_INFINITY : printedBytesMax;
  async function* selected(pages: Pages<PrintedItem>, state: PrintedItem["state"]): Pages<PrintedItem> {
    for await (const page of pages) {
      const records = new ValueStarts(named, doneFieldsBytes, "doneRecord");
      const rows =
        state === "done" ? await addDoneFields(reader, records, page) : await addBatchIds(reader, named, page);
      yield rows
        .filter((row) => orderingKey === undefined || row.orderingKey === orderingKey)
        .filter((row) => group === undefined || row.group === group)
        .filter((row) => batch === undefined || row.batchId === batch);
    }
  }
  async function* pagesOfStates(): Pages<PrintedItem> {
    for (const state of states.filter((each) => each === (flags["state"] ?? each))) {
      if (state === "done" && batch !== undefined) continue;
      if (state === "running" && queue.running.isCut)
        notices.push(`only the first ${countMax} running items were read`);
      const pages = itemPages(reader, queue, state, textFlag(flags, "prefix") ?? "", { orderingKey, group, batch });
      for await (const rows of upToLimit(selected(pages, state), flags, `${state} items`, notices)) {
        const values = new ValueStarts(named, bytesMax, state === "done" ? state : undefined);
        yield await values.addTo(reader, rows);
      }
    }
  }
  await printPages(flags, itemFormat, pagesOfStates(), notices);
  return 0;
}

export async function listBatches(reader: Reader, named: Named, flags: Flags): Promise<number> {
  const notices: string[] = [];
  async function* selected(): Pages<BatchRow> {
    for await (const rows of pagesOf(textFlag(flags, "prefix") ?? "", (request) => loadBatches(reader, named, request)))
      yield rows.filter(({ finished }) => !finished || flags["unfinished"] !== true);
  }
  await printPages(flags, batchFormat, upToLimit(selected(), flags, "batches", notices), notices);
  return 0;
}

export async function listPauses({ client }: Reader, named: Named, flags: Flags): Promise<number> {
  const notices: string[] = [];
  async function* pages(): Pages<GroupPause> {
    for await (const pause of groupPauses(internalsOf(client).link, named)) yield [pause];
  }
  await printPages(flags, pauseFormat, upToLimit(pages(), flags, "paused groups", notices), notices);
  return 0;
}

export async function printRepeatList(reader: Reader, named: Named, flags: Flags): Promise<number> {
  const notices: string[] = [];
  const bytesMax = listingOutputOf(flags) === "json" ? Number.POSITIVE_INFINITY : printedBytesMax;
  const pages = pagesOf(textFlag(flags, "prefix") ?? "", (request) => loadRepeats(reader, named, request, bytesMax));
  await printPages(flags, repeatFormat, upToLimit(pages, flags, "repeats", notices), notices);
  return 0;
}

async function* itemPages(
  reader: Reader,
  queue: QueueSummary,
  state: PrintedItem["state"],
  prefix: string,
  selection: WaitingSelection,
): Pages<PrintedItem> {
  /** `first` are the items that `loadQueue` has found without a key of their state. */
  async function* itemsOf<Row extends ItemRow>(
    first: readonly Row[],
    further: Pages<Row> | readonly [],
    detailsOf: (row: Row) => PrintedItem["details"],
  ): Pages<PrintedItem> {
    const listed = (rows: readonly Row[]): PrintedItem[] =>
      rows
        .filter(({ id }) => id.startsWith(prefix))
        .map((row) => ({
          id: row.id,
          orderingKey: row.orderingKey,
          group: row.group,
          isPending: row.isPending,
          state,
          details: detailsOf(row),
        }));
    for (let at = 0; at < first.length; at += pageSize) yield listed(first.slice(at, at + pageSize));
    const seen = new Set(first.map(({ id }) => id));
    for await (const rows of further) yield listed(rows.filter(({ id }) => !seen.has(id)));
  }

  switch (state) {
    case "dead": {
      const pages = pagesOf(prefix, (request) => loadDead(reader, queue, request));
      return yield* itemsOf(queue.abandoned, pages, ({ error }) => ({ error }));
    }
    case "running":
      return yield* itemsOf(queue.held, [], ({ attempt, holder }) => ({ attempts: attempt, ...holder }));
    case "waiting": {
      const pages = waitingPages(reader, queue, prefix, selection);
      return yield* itemsOf<PausableRow>(queue.unqueued, pages, (row) => detailsOfWaiting(reader, row));
    }
    case "done": {
      const pages = pagesOf(prefix, (request) => loadDone(reader, queue, request));
      return yield* itemsOf([], pages, ({ expires }) => ({ expires: expires?.toJSON() }));
    }
  }
}

function detailsOfWaiting({ client }: Reader, row: PausableRow): PrintedItem["details"] {
  const { key, attempts, postponements, priority, dueMs, error, isPending, isBehind, groupPaused } = row;
  // The time of an item that a pause has parked may be a year away, and means nothing.
  const isDelayed = dueMs > clockOf(client).now() && !(groupPaused && isParked(key));
  const due = isDelayed ? new Date(dueMs).toJSON() : undefined;
  return { attempts, postponements, priority, due, error, change: isPending, behind: isBehind, groupPaused };
}

/** Pages as the client's `list` does, since a script may remove items while it reads the output. */
async function* waitingPages(
  reader: Reader,
  queue: QueueSummary,
  prefix: string,
  selection: WaitingSelection,
): Pages<PausableRow> {
  const context = contextOfQueue.get(reader.client.queue(queue.name));
  assert(context !== undefined, "every queue of a client has a context");
  for await (const keys of waitingKeyPages(context, selection, prefix)) {
    const rows = keys.map((key) => rowOfWaiting(context.layout, key));
    const paused = queue.pausedGroups.count === 0 ? [] : await loadPausedGroups(reader, queue, rows);
    yield rows.map((row) => (paused.includes(row.group ?? "") ? { ...row, groupPaused: true } : row));
  }
}

async function* pagesOf<Row>(filter: string, load: (request: PageRequest) => Promise<RowPage<Row>>): Pages<Row> {
  let from: Uint8Array | undefined;
  do {
    const { rows, next } = await load({ filter, from, size: pageSize });
    yield rows;
    from = next;
  } while (from !== undefined);
}

/** Adds a notice if it leaves rows out. */
async function* upToLimit<Row>(pages: Pages<Row>, flags: Flags, noun: string, notices: string[]): Pages<Row> {
  const limit = numberFlag(flags, "limit") ?? pageSize;
  let left = limit;
  for await (const rows of pages) {
    yield rows.slice(0, left);
    left -= rows.length;
    if (left >= 0) continue;
    notices.push(`there are more ${noun} than these ${limit}; a higher --limit lists them`);
    return;
  }
}
