/**
 * @module
 * What queues and schedules report to a tracer. `balsa/opentelemetry` implements it. None of its own errors escapes.
 */

import type { Failure } from "./task.ts";

/** The headers of W3C Trace Context, as an item stores them. */
export interface TraceFields {
  readonly traceparent?: string | undefined;
  readonly tracestate?: string | undefined;
}

/** A take ignores all of `own`, with the item's attempts and backoff, if it exceeds 1024 bytes or is not ASCII. */
const stateBytesMax = 512;

/** The fields that an item stores. A `tracestate` that would not fit is dropped. */
export function traceFieldsOf(traceparent: string, state = ""): TraceFields {
  const fits = /^[ -~]+$/.test(state) && JSON.stringify(state).slice(1, -1).length <= stateBytesMax;
  return { traceparent, tracestate: fits ? state : undefined };
}

export interface TracedOperation {
  /** What an item stores so that its attempts continue this trace. */
  fields(): TraceFields | undefined;
  /** Calls `callback` once, with the operation's span active. */
  run<T>(callback: () => T): T;
  /** Notes that an attempt has ended with `job.postpone`. */
  postpone(until: Date): void;
  end(failure?: Failure): void;
}

export interface TracedAttempt {
  readonly id: string;
  readonly attempt: number;
  readonly own?: TraceFields | undefined;
}

/** Each method starts a span, and returns undefined if that fails. */
export interface Tracer {
  add(queue: string, id: string): TracedOperation | undefined;
  /** For an item that the caller's transaction sends. */
  create(queue: string, id: string): TracedOperation | undefined;
  addMany(queue: string, count: number): TracedOperation | undefined;
  attempt(queue: string, attempt: TracedAttempt): TracedOperation | undefined;
  tick(schedule: string, tick: Date): TracedOperation | undefined;
}

/** Ends the operation when `work` settles. */
export async function endAfter<T>(operation: TracedOperation, work: Promise<T>): Promise<T> {
  try {
    const result = await work;
    operation.end();
    return result;
  } catch (cause) {
    operation.end({ cause });
    throw cause;
  }
}
