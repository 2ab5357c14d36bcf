/**
 * @module
 * The SDK's messages as items of a queue. A message that has to be delivered again becomes a new item, which carries
 * its counts.
 */

import { randomUUID } from "node:crypto";
import type { MessageId, QueueOptions } from "@workflow/world";
import { decode, encode } from "../../base/cbor/codec.ts";
import type { AddOptions } from "../../client/recipes/queue/options.ts";
import type { Queue } from "../../client/recipes/queue/queue-types.ts";
import { digestOf } from "../keys.ts";
import { type Packed, pack } from "../payloads.ts";
import { type Store, timeoutMs } from "../store.ts";

/** The SDK's `QUEUE_MIN_STEP_KEY_DEDUPE_WINDOW_MS`. */
const uniqueFor = "24h";

export interface Message {
  readonly messageId: string;
  readonly queueName: string;
  /** Empty for a health check. */
  readonly runId: string;
  /** Base64 of the packed payload. */
  readonly body: string;
  /** Whether it is for the run's orchestrator, of which one runs at a time. */
  readonly orchestrates: boolean;
  /** Whether it can create its run. */
  readonly startsRun: boolean;
  readonly sentAtMs: number;
  /** The deliveries that may have begun. Too low a count would repeat a step that allows no retry. */
  readonly deliveries: number;
  /** Those of them that do not count towards the SDK's limit of attempts. */
  readonly uncounted: number;
  /** Whether a process has died during the last delivery. */
  readonly hasCrashed?: boolean | undefined;
  /** Set while its workers lack its code: since when, by the cluster's clock, and which have tried in this round. */
  readonly unclaimed?: { readonly sinceMs: number; readonly triedBy: readonly string[] } | undefined;
}

/** The fields of the SDK's payloads that decide about a delivery. */
export interface Payload {
  readonly runId?: string;
  readonly stepId?: string | undefined;
  readonly runInput?: unknown;
  readonly waitContinuation?: { readonly resumeAtMs?: number };
  readonly __healthCheck?: boolean;
}

/** As the SDK's `orchestratorRunIdOf`, whose module would load all its schemas. */
export function orchestrates({ runId, stepId, waitContinuation, __healthCheck }: Payload): boolean {
  if (__healthCheck === true || runId === undefined) return false;
  return stepId === undefined && !Number.isFinite(waitContinuation?.resumeAtMs);
}

export function bodyOf({ body }: Message): Packed {
  return decode(Buffer.from(body, "base64")) as Packed;
}

/** A group of one keeps a run to one orchestrator. A line would take no delay, and would block during a backoff. */
export function addOptionsOf({ orchestrates, runId }: Message, delaySeconds = 0): AddOptions {
  return {
    group: orchestrates ? { id: runId, concurrency: 1 } : undefined,
    delay: delaySeconds > 0 ? `${Math.ceil(delaySeconds * 1000)}ms` : undefined,
  };
}

export async function send(
  store: Store,
  queue: () => Promise<Queue<Message>>,
  { queueName, payload }: { readonly queueName: string; readonly payload: Payload },
  { idempotencyKey, delaySeconds }: QueueOptions = {},
): Promise<{ messageId: MessageId }> {
  const runId = payload.__healthCheck === true ? "" : (payload.runId ?? "");
  const message: Message = {
    messageId: `msg_${randomUUID()}`,
    queueName,
    runId,
    body: encode(await pack(store, runId, payload)).toBase64(),
    orchestrates: orchestrates(payload),
    startsRun: payload.runInput !== undefined,
    sentAtMs: Date.now(),
    deliveries: 0,
    uncounted: 0,
  };
  const once = idempotencyKey === undefined ? {} : { id: digestOf(`${runId} ${idempotencyKey}`), uniqueFor };
  await store.call(async () =>
    (await queue()).add(message, { ...addOptionsOf(message, delaySeconds), ...once, timeoutMs }),
  );
  return { messageId: message.messageId as MessageId };
}
