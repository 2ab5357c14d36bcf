/**
 * @module
 * `events.create` and `events.createBatch`: turns the SDK's requests into an append, and its outcome into their results.
 */

import { randomUUID } from "node:crypto";
import type { CreateEventParams, Event, EventBatchResult, EventResult } from "@workflow/world";
import { getEventDataPayloadField } from "@workflow/world/event-metadata";
import { inlineBytesMax, inlineBytesOf, pack, partsOf } from "../payloads.ts";
import { readEvents } from "../reads/events.ts";
import { publicHook } from "../reads/hooks.ts";
import { withPayloads } from "../reads/runs.ts";
import { cleanUp } from "../retention.ts";
import { isCallFailure, type Store, worldError } from "../store.ts";
import { type EventBody, type Fields, hasEnded, publicEvent, publicRun } from "./records.ts";
import type { Appended } from "./rules.ts";
import { inlineBytesPerCommit, type LogWriter } from "./writer.ts";

export interface EventRequest {
  readonly eventType: string;
  readonly specVersion?: number | undefined;
  readonly correlationId?: string | undefined;
  readonly eventData?: Fields | undefined;
}

interface TimedRequest {
  readonly event: EventRequest;
  readonly occurredAt?: Date | undefined;
}

type Params = Pick<CreateEventParams, "inBand" | "expectedSeqInBand" | "eventCount" | "occurredAt">;

interface Context {
  readonly store: Store;
  readonly writer: LogWriter;
}

export async function createEvent(
  context: Context,
  givenId: string | null,
  request: EventRequest,
  params: Params = {},
): Promise<EventResult> {
  const { store } = context;
  const runId = givenId || `wrun_${randomUUID()}`;
  const { eventType } = request;
  const { rows, run } = await appendAll(context, runId, [{ event: request, occurredAt: params.occurredAt }], params);
  const [row] = rows;
  const payload = payloadOf(request);
  const result: Record<string, unknown> = { allocated: rows.length };
  if (row !== undefined) result["event"] = publicEvent(runId, row, row.payload && payload);
  if (row?.eventType === "hook_created") result["hook"] = publicHook(runId, row, payload);
  if (eventType === "run_started" && payload === undefined) result["run"] = await withPayloads(store, run);
  else if (eventType.startsWith("run_") || eventType === "attr_set") result["run"] = publicRun(run, payloadIn(request));
  // After a failure, the next sweep does this.
  if (row?.slot === run.endSlot && hasEnded(run)) await cleanUp(store, run).catch(() => undefined);
  return { ...result, ...(await skippedBy(store, runId, row?.slot, params)) };
}

export async function createBatch(
  context: Context,
  runId: string,
  requests: readonly TimedRequest[],
  params: Params = {},
): Promise<EventBatchResult> {
  const single = requests.find(({ event }) => /^run_(created|started|cancelled)$/.test(event.eventType));
  if (single !== undefined) throw worldError(`A batch cannot have the event ${single.event.eventType}`, 400);
  const { rows } = await appendAll(context, runId, requests, params);
  const events = rows.map((row, at) => publicEvent(runId, row, row.payload && payloadOf(requests[at]?.event)));
  const results = events.map((event) => ({ status: 200 as const, event }));
  return { results, allocated: rows.length, ...(await skippedBy(context.store, runId, rows[0]?.slot, params)) };
}

function payloadIn({ eventType, eventData }: EventRequest): Fields {
  const field = getEventDataPayloadField(eventType);
  return field === undefined ? {} : { [field]: eventData?.[field] };
}

function payloadOf(request: EventRequest | undefined): unknown {
  return request && Object.values(payloadIn(request))[0];
}

async function appendAll(
  { store, writer }: Context,
  runId: string,
  requests: readonly TimedRequest[],
  { inBand = false, expectedSeqInBand }: Params,
): Promise<Appended> {
  if (inBand && !Number.isInteger(expectedSeqInBand)) throw worldError("An in-band write needs expectedSeqInBand", 400);
  const events: EventBody[] = [];
  let inlineBytes = inlineBytesPerCommit;
  for (const { event, occurredAt } of requests) {
    const { eventType, specVersion, correlationId } = event;
    const { [getEventDataPayloadField(eventType) ?? ""]: value, ...rest } = event.eventData ?? {};
    const inlineMax = Math.min(inlineBytes, inlineBytesMax);
    const payload = value === undefined ? undefined : await pack(store, runId, value, inlineMax);
    inlineBytes -= inlineBytesOf(payload);
    // The workflow's own clock has already moved to `occurredAt`, so a replay has to find the same time.
    const createdAt = (inBand ? occurredAt : undefined) ?? new Date();
    events.push({ eventType, specVersion, correlationId, createdAt, eventData: event.eventData && rest, payload });
  }
  try {
    const appended = await writer.append(runId, { events, expectedSeqInBand: inBand ? expectedSeqInBand : undefined });
    // A `run_started` repeats the input of `run_created`.
    const stored = new Set([appended.creation, ...appended.rows].map((row) => row?.payload));
    await deleteParts(
      store,
      events.filter(({ payload }) => !stored.has(payload)),
    );
    return appended;
  } catch (error) {
    if (!isCallFailure(error)) await deleteParts(store, events);
    throw error;
  }
}

/** After a failure, they stay as long as their run. */
async function deleteParts(store: Store, unstored: readonly EventBody[]): Promise<void> {
  for (const prefix of unstored.map(({ payload }) => partsOf(payload)))
    if (prefix !== undefined) await store.deleteRange({ prefix }).catch(() => undefined);
}

/** The events that others have written since the writer read the log. With `hasMore`, the SDK reads them itself. */
async function skippedBy(
  store: Store,
  runId: string,
  firstSlot = 0,
  { eventCount }: Params,
): Promise<{ events?: Event[]; cursor?: string | null; hasMore?: boolean }> {
  if (eventCount === undefined || eventCount + 1 >= firstSlot) return {};
  // The write has committed, so the call must not fail.
  const events = await readEvents(store, runId, eventCount + 1, firstSlot).catch(() => []);
  return { events, cursor: events.at(-1)?.eventId ?? null, hasMore: eventCount + 1 + events.length < firstSlot };
}
