/**
 * @module
 * The records of a run, of its events and of its hooks, and the forms in which the SDK gets them.
 */

import type { Event, WorkflowRun, WorkflowRunStatus } from "@workflow/world";
import { getEventDataPayloadField } from "@workflow/world/event-metadata";
import { slotToEventId } from "@workflow/world/slot-identity.js";
import { decode } from "../../base/cbor/codec.ts";
import type { Item } from "../../client/api/item.ts";
import type { Operation } from "../../client/api/transaction.ts";
import type { Keys } from "../keys.ts";
import type { Packed } from "../payloads.ts";
import { nameOf } from "../store.ts";

/** The version of the SDK's protocol in which one orchestrator makes all decisions of a run. */
export const specVersion = 9;

export type Fields = Readonly<Record<string, unknown>>;

/** A run without its payloads, which are in its first event and in the one at `endSlot`. */
export interface RunRecord {
  readonly runId: string;
  readonly status: WorkflowRunStatus;
  readonly workflowName: string;
  readonly deploymentId: unknown;
  readonly executionContext: unknown;
  readonly specVersion: number;
  readonly attributes: Record<string, string>;
  readonly createdAt: Date;
  readonly updatedAt: Date;
  readonly startedAt?: Date;
  readonly completedAt?: Date;
  readonly errorCode?: unknown;
  /** Set if the run's payloads were deleted when it ended. */
  readonly expiredAt?: Date;
  readonly endSlot?: number;
  readonly hasHooks?: boolean;
}

/** An event as it is requested, or stored. Its payload is apart, so that it can be skipped or deleted. */
export interface EventBody {
  readonly eventType: string;
  readonly createdAt: Date;
  readonly specVersion?: number | undefined;
  readonly correlationId?: string | undefined;
  readonly eventData?: Fields | undefined;
  readonly payload?: Packed | undefined;
}

export interface EventRecord extends EventBody {
  /** How many events up to this one are in-band, that is, the orchestrator's. */
  readonly seqInBand: number;
}

/** An event at its position in the log, from 1. */
export interface Row extends EventRecord {
  readonly slot: number;
}

/** The value of each key that leads to a hook. The event at `slot` has the rest. */
export interface HookRecord {
  readonly runId: string;
  readonly hookId: string;
  readonly tokenDigest: string;
  readonly slot: number;
}

export function hasEnded(run: RunRecord): boolean {
  return run.endSlot !== undefined;
}

export function runIn(item: Pick<Item, "value"> | undefined): RunRecord | undefined {
  return item && (decode(item.value) as RunRecord);
}

export function hookIn(item: Pick<Item, "value"> | undefined): HookRecord | undefined {
  return item && (decode(item.value) as HookRecord);
}

export function rowIn(item: Item): Row {
  return { ...(decode(item.value) as EventRecord), slot: Number(nameOf(item)) };
}

export function readLastRow(keys: Keys, runId: string): Operation {
  return { range: { prefix: keys.data(runId, "log"), order: "desc", limit: 1 } };
}

export function publicRun(record: RunRecord, payloads: Fields = {}): WorkflowRun {
  const { endSlot: _endSlot, hasHooks: _hasHooks, ...run } = record;
  return { ...run, ...payloads } as WorkflowRun;
}

/** `payload` is the unpacked one, or undefined to leave it out. */
export function publicEvent(runId: string, row: Row, payload?: unknown): Event {
  const { eventType, createdAt, specVersion, correlationId } = row;
  const field = payload === undefined ? undefined : getEventDataPayloadField(eventType);
  const eventData = field === undefined ? row.eventData : { ...row.eventData, [field]: payload };
  return {
    ...{ runId, eventId: slotToEventId(row.slot), eventType, createdAt, specVersion },
    ...(correlationId === undefined ? {} : { correlationId }),
    ...(eventData === undefined ? {} : { eventData }),
  } as Event;
}
