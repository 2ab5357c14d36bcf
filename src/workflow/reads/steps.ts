/**
 * @module
 * Derives a run's steps from its log, for the SDK's tools. The SDK's runtime reads only events.
 */

import type { ListWorkflowRunStepsParams, Step } from "@workflow/world";
import type { Row } from "../log/records.ts";
import { type Store, worldError } from "../store.ts";
import { payloadOf, type Resolve, readLog } from "./events.ts";
import { type Page, pageOfList } from "./pages.ts";

/** A step's id, and its events in order. */
type Events = readonly [string, readonly Row[]];

const statusAfter: Readonly<Record<string, Step["status"]>> = {
  step_created: "pending",
  step_started: "running",
  step_retrying: "pending",
  step_completed: "completed",
  step_failed: "failed",
};

function byStep(rows: readonly Row[]): Events[] {
  const events = rows.filter(({ eventType }) => eventType in statusAfter);
  return [...Map.groupBy(events, ({ correlationId = "" }) => correlationId)];
}

async function stepOf(store: Store, runId: string, [stepId, rows]: Events, resolve: Resolve): Promise<Step> {
  const ofType = (...types: string[]): Row[] => rows.filter(({ eventType }) => types.includes(eventType));
  const read = (row: Row | undefined): Promise<unknown> => payloadOf(store, runId, row, resolve);
  const [first] = rows;
  const [end] = ofType("step_completed", "step_failed");
  const last = end ?? rows.at(-1);
  const starts = ofType("step_started");
  const status = statusAfter[last?.eventType ?? ""];
  return {
    ...{ runId, stepId, status, stepName: first?.eventData?.["stepName"], specVersion: first?.specVersion },
    attempt: starts.length,
    input: await read(ofType("step_created", "step_started").find(({ payload }) => payload !== undefined)),
    output: await read(ofType("step_completed")[0]),
    error: status === "completed" ? undefined : await read(ofType("step_retrying", "step_failed").at(-1)),
    retryAfter: last?.eventData?.["retryAfter"],
    createdAt: first?.createdAt,
    startedAt: starts[0]?.createdAt,
    updatedAt: last?.createdAt,
    completedAt: end?.createdAt,
  } as Step;
}

export async function getStep(store: Store, runId: string, stepId: string, given: Resolve): Promise<Step> {
  const { rows, resolve } = await readLog(store, runId, given);
  const events = byStep(rows).find(([id]) => id === stepId);
  if (events === undefined) throw worldError(`Run ${runId} has no step ${stepId}`, 404);
  return await stepOf(store, runId, events, resolve);
}

export async function listSteps(store: Store, params: ListWorkflowRunStepsParams): Promise<Page<Step>> {
  const { runId, pagination, resolveData } = params;
  const { rows, resolve } = await readLog(store, runId, resolveData);
  const page = pageOfList(byStep(rows), ([id]) => id, pagination);
  return { ...page, data: await Promise.all(page.data.map((events) => stepOf(store, runId, events, resolve))) };
}
