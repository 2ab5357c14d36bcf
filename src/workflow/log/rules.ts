/**
 * @module
 * What each event does to a run, and when it is rejected. The errors are those that the SDK expects of a World. Steps
 * and waits have no records: the SDK derives them from the log.
 */

import {
  EntityConflictError,
  HookNotFoundError,
  InBandSupersededError,
  RunExpiredError,
  WorkflowRunNotFoundError,
} from "@workflow/errors";
import type { AttributeChange, WorkflowRunStatus } from "@workflow/world";
import {
  applyAttributeChanges,
  purgesUserDataOnFinish,
  validateAttributeChanges,
} from "@workflow/world/attributes-validation";
import { digestOf } from "../keys.ts";
import { goneError, worldError } from "../store.ts";
import type { Draft } from "./draft.ts";
import {
  type EventBody,
  type HookRecord,
  hasEnded,
  hookIn,
  specVersion as ownSpecVersion,
  type Row,
  type RunRecord,
  runIn,
} from "./records.ts";

/** Events that are appended together or not at all. */
export interface Append {
  readonly events: readonly EventBody[];
  /** Set if the run's orchestrator writes: the count of in-band events that it knows. */
  readonly expectedSeqInBand: number | undefined;
}

export interface Appended {
  /** Empty if the log had the event already. */
  readonly rows: readonly Row[];
  /** The `run_created` of a `run_started` that came first. */
  readonly creation?: Row | undefined;
  readonly run: RunRecord;
}

const endings: Readonly<Record<string, WorkflowRunStatus>> = {
  run_completed: "completed",
  run_failed: "failed",
  run_cancelled: "cancelled",
};

/** Work that was running when its run ended may still record its outcome. */
const outcomes = new Set(["step_completed", "step_failed", "wait_completed"]);

export function append(draft: Draft, { events, expectedSeqInBand }: Append): Appended {
  const [first] = events;
  const isNew = runIn(draft.get(draft.keys.run(draft.runId))) === undefined;
  const creation = isNew ? create(draft, first) : undefined;
  if (first?.eventType === "run_created") {
    if (creation === undefined) throw new EntityConflictError(`Run ${draft.runId} exists`);
    return { rows: [creation], run: runOf(draft) };
  }
  const isInBand = expectedSeqInBand !== undefined;
  if (isInBand && expectedSeqInBand !== draft.counts.seqInBand)
    throw new InBandSupersededError(`Another delivery has written to run ${draft.runId}`, draft.counts);
  const rows = events.flatMap((event) => {
    const stored = apply(draft, event, isInBand);
    return stored === undefined ? [] : [draft.append(stored, isInBand)];
  });
  return { rows, creation, run: runOf(draft) };
}

function runOf(draft: Draft): RunRecord {
  const run = runIn(draft.get(draft.keys.run(draft.runId)));
  if (run === undefined) throw new WorkflowRunNotFoundError(draft.runId);
  return run;
}

/** The queue's message can overtake `run_created`. Its `run_started` then brings the same data. */
function create(draft: Draft, event: EventBody | undefined): Row {
  const { keys, runId } = draft;
  if (draft.get(keys.gone(runId)) !== undefined || draft.counts.seq > 0) throw goneError(runId);
  const { workflowName, deploymentId, executionContext, attributes = {} } = event?.eventData ?? {};
  if (event === undefined || !/^run_(created|started)$/.test(event.eventType) || typeof workflowName !== "string")
    throw new WorkflowRunNotFoundError(runId);
  const { createdAt, specVersion = 0 } = event;
  const fields = { runId, workflowName, deploymentId, executionContext, specVersion, createdAt, updatedAt: createdAt };
  putRun(draft, { ...fields, attributes: attributes as RunRecord["attributes"], status: "pending" });
  return draft.append({ ...event, eventType: "run_created" }, true);
}

function putRun(draft: Draft, run: RunRecord): void {
  const { keys, runId } = draft;
  const before = runIn(draft.get(keys.run(runId)));
  draft.put(keys.run(runId), run);
  if (before?.status === run.status) return;
  if (before !== undefined) for (const key of keys.indexesOf(before)) draft.delete(key);
  for (const key of keys.indexesOf(run)) draft.put(key);
}

/** Returns the event to store, or undefined if the log has it already. */
function apply(draft: Draft, event: EventBody, isInBand: boolean): EventBody | undefined {
  const { eventType, createdAt, correlationId = "" } = event;
  const run = { ...runOf(draft), updatedAt: createdAt };
  if (eventType === "run_cancelled" && run.status === "cancelled") return undefined;
  if (hasEnded(run)) checkLateEvent(run, event);
  switch (eventType) {
    case "run_started":
      if (run.status === "running") return undefined;
      // Not at its creation, because the SDK's suite writes to a run of version 8 that never starts.
      if (run.specVersion !== ownSpecVersion)
        throw worldError(
          `Balsa runs only spec version ${ownSpecVersion}, which needs workflow 5.13 or a later 5.x`,
          400,
        );
      putRun(draft, { ...run, status: "running", startedAt: createdAt });
      return { eventType, createdAt, specVersion: event.specVersion };
    case "run_completed":
    case "run_failed":
    case "run_cancelled":
      return end(draft, run, event);
    case "attr_set":
      putRun(draft, { ...run, attributes: attributesAfter(run, event) });
      return event;
    case "hook_created":
      return createHook(draft, run, event);
    case "hook_received":
      ownHookOf(draft, correlationId);
      return event;
    case "hook_disposed":
      for (const key of keysOf(draft, ownHookOf(draft, correlationId))) draft.delete(key);
      return event;
    case "step_started":
    case "step_retrying":
    case "step_completed":
    case "step_failed":
      if (!isInBand) fenceStep(draft, event);
      return event;
    case "wait_completed":
      if (!isInBand) throw worldError("Only the orchestrator ends a wait", 409, "wait-completion-in-band-only");
      return event;
    case "step_created":
    case "wait_created":
      return event;
    default:
      throw worldError(`Balsa does not support the event ${eventType}`, 400);
  }
}

function checkLateEvent(run: RunRecord, { eventType, correlationId = "" }: EventBody): void {
  const message = `Run ${run.runId} is ${run.status}`;
  if (run.expiredAt !== undefined) throw goneError(run.runId);
  if (outcomes.has(eventType)) return;
  if (eventType === "hook_disposed") throw new HookNotFoundError(correlationId);
  if (eventType in endings || eventType === "hook_created" || eventType === "attr_set")
    throw new EntityConflictError(message);
  throw new RunExpiredError(message, run.runId, run.status);
}

/** Any number of hooks and payloads may have to go, so `cleanUp` deletes them later. They count as gone from now on. */
function end(draft: Draft, run: RunRecord, event: EventBody): EventBody {
  const { keys, runId } = draft;
  const { eventType, createdAt, eventData } = event;
  const expires = purgesUserDataOnFinish(run.attributes);
  putRun(draft, {
    ...run,
    ...(expires ? { expiredAt: createdAt } : {}),
    status: endings[eventType] ?? run.status,
    completedAt: createdAt,
    errorCode: eventData?.["errorCode"],
    endSlot: draft.counts.seq + 1,
  });
  draft.put(keys.endedAt(draft.nowMs, runId));
  if (expires || run.hasHooks === true) draft.put(keys.cleanup(runId));
  if (!expires) return event;
  draft.put(keys.gone(runId));
  return { ...event, payload: undefined };
}

function attributesAfter({ attributes }: RunRecord, { eventData = {} }: EventBody): RunRecord["attributes"] {
  const changes = eventData["changes"] as AttributeChange[];
  const allowReservedAttributes = eventData["allowReservedAttributes"] === true;
  validateAttributeChanges(changes, { existingKeys: Object.keys(attributes), allowReservedAttributes });
  return applyAttributeChanges(attributes, changes);
}

function createHook(draft: Draft, run: RunRecord, event: EventBody): EventBody {
  const { keys, runId } = draft;
  const { correlationId: hookId = "", eventData } = event;
  if (draft.get(keys.ownHook(runId, hookId)) !== undefined) throw new EntityConflictError(`Hook ${hookId} exists`);
  const token = String(eventData?.["token"]);
  const tokenDigest = digestOf(token);
  const holder = hookIn(draft.get(keys.token(tokenDigest)));
  const owner = holder && runIn(draft.get(keys.run(holder.runId)));
  if (owner !== undefined && !hasEnded(owner))
    return {
      ...event,
      eventType: "hook_conflict",
      eventData: { token, conflictingRunId: owner.runId },
      payload: undefined,
    };
  const hook: HookRecord = { runId, hookId, tokenDigest, slot: draft.counts.seq + 1 };
  for (const key of keysOf(draft, hook)) draft.put(key, hook);
  if (run.hasHooks !== true) putRun(draft, { ...run, hasHooks: true });
  return event;
}

function ownHookOf(draft: Draft, hookId: string): HookRecord {
  const hook = hookIn(draft.get(draft.keys.ownHook(draft.runId, hookId)));
  if (hook === undefined) throw new HookNotFoundError(hookId);
  return hook;
}

export function keysOf({ keys }: Pick<Draft, "keys">, { runId, hookId, tokenDigest }: HookRecord): string[] {
  return [keys.ownHook(runId, hookId), keys.hook(hookId), keys.token(tokenDigest)];
}

/**
 * A delivery whose worker has lost its lease may run on beside the next one. The count of in-band events fences only
 * orchestrators, so without this a step could begin after its result was recorded, or record a second one.
 */
function fenceStep(draft: Draft, { eventType, correlationId = "" }: EventBody): void {
  const key = draft.keys.endedStep(draft.runId, correlationId);
  if (draft.get(key) !== undefined) throw new EntityConflictError(`Step ${correlationId} has ended`);
  if (outcomes.has(eventType)) draft.put(key);
}
