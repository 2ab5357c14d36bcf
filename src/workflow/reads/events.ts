/**
 * @module
 * Reads a run's log.
 */

import type { Event, EventListResponse, ListEventsByCorrelationIdParams, ListEventsParams } from "@workflow/world";
import { eventIdToSlot, slotToEventId } from "@workflow/world/slot-identity.js";
import { itemIn } from "../../client/api/transaction.ts";
import { padded } from "../keys.ts";
import { viewIn, viewReads } from "../log/draft.ts";
import { publicEvent, type Row, type RunRecord, rowIn, runIn } from "../log/records.ts";
import type { LogWriter } from "../log/writer.ts";
import { unpack } from "../payloads.ts";
import { itemsIn, type Store, worldError } from "../store.ts";
import { type Page, pageOfList, readAfter } from "./pages.ts";

/** See `inlineBytesMax`. */
export const rowsPerPage = 200;

/** The SDK's `resolveData`: "none", "all", or "skip-step-inputs" for a replay. */
export type Resolve = string | undefined;

export async function payloadOf(
  store: Store,
  runId: string,
  row: Row | undefined,
  resolve?: Resolve,
): Promise<unknown> {
  if (row?.payload === undefined || resolve === "none") return undefined;
  if (resolve === "skip-step-inputs" && /^step_(created|started)$/.test(row.eventType)) return undefined;
  return await unpack(store, runId, row.payload);
}

/** The payloads of a run with `expiredAt` count as deleted, although the cleanup may still run. */
export function resolveFor(run: RunRecord | undefined, resolve: Resolve): Resolve {
  return run?.expiredAt === undefined ? resolve : "none";
}

function eventsOf(store: Store, runId: string, rows: readonly Row[], resolve: Resolve): Promise<Event[]> {
  return Promise.all(rows.map(async (row) => publicEvent(runId, row, await payloadOf(store, runId, row, resolve))));
}

/** At most a page of the slots `[from, to)`. */
export async function readEvents(
  store: Store,
  runId: string,
  from: number,
  to: number,
  resolve?: Resolve,
): Promise<Event[]> {
  const { keys } = store;
  const range = { start: keys.event(runId, from), end: keys.event(runId, to), limit: rowsPerPage };
  const [found, page] = await store.read([{ get: { key: keys.run(runId) } }, { range }]);
  const run = runIn(itemIn(found));
  return run === undefined ? [] : await eventsOf(store, runId, itemsIn(page).map(rowIn), resolveFor(run, resolve));
}

export async function getEvent(store: Store, runId: string, eventId: string, resolve: Resolve): Promise<Event> {
  const slot = eventIdToSlot(eventId);
  const [event] = slot === null ? [] : await readEvents(store, runId, slot, slot + 1, resolve);
  if (event === undefined) throw worldError(`Run ${runId} has no event ${eventId}`, 404);
  return event;
}

export async function listEvents(
  store: Store,
  writer: LogWriter,
  params: ListEventsParams,
): Promise<EventListResponse> {
  const { runId, pagination: { limit = rowsPerPage, cursor, sortOrder = "asc" } = {}, resolveData } = params;
  const slot = cursor ? eventIdToSlot(cursor) : undefined;
  if (slot === null) throw worldError(`The cursor ${cursor} is not one of a run's events`, 400);
  const runKey = store.keys.run(runId);
  const after = slot === undefined ? undefined : padded(slot);
  const readPage = readAfter(store.keys.data(runId, "log"), after, sortOrder, Math.min(limit, rowsPerPage));
  const [page, ...rest] = await store.read([readPage, ...viewReads(store.keys, runId, [runKey])]);
  const view = viewIn(rest, [runKey]);
  const run = runIn(view.items.get(runKey));
  // Without a snapshot, the SDK lets a message create the run.
  if (run === undefined) return { data: [], cursor: null, hasMore: false };
  writer.remember(runId, view);
  const rows = itemsIn(page).map(rowIn);
  const data = await eventsOf(store, runId, rows, resolveFor(run, resolveData));
  const hasMore = rows.length > 0 && rows.at(-1)?.slot !== (sortOrder === "asc" ? view.counts.seq : 1);
  return { data, cursor: data.at(-1)?.eventId ?? (cursor || null), hasMore, snapshot: view.counts };
}

/** The whole log without its large payloads, and the `resolve` that applies to it. */
export async function readLog(
  store: Store,
  runId: string,
  resolve: Resolve,
): Promise<{ rows: Row[]; resolve: Resolve }> {
  const items = await store.list({ prefix: store.keys.data(runId, "log") });
  const run = runIn(await store.get(store.keys.run(runId)));
  return { rows: run === undefined ? [] : items.map(rowIn), resolve: resolveFor(run, resolve) };
}

export async function listCorrelated(store: Store, params: ListEventsByCorrelationIdParams): Promise<Page<Event>> {
  const { runId, correlationId, pagination, resolveData } = params;
  const { rows, resolve } = await readLog(store, runId, resolveData);
  const own = rows.filter((row) => row.correlationId === correlationId);
  const page = pageOfList(own, ({ slot }) => slotToEventId(slot), pagination);
  return { ...page, data: await eventsOf(store, runId, page.data, resolve) };
}
