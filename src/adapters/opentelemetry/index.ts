/**
 * @module
 * The entry point of `balsa/opentelemetry`: traces a client's queues and schedules.
 */

import { type Attributes, ROOT_CONTEXT, SpanKind, trace } from "@opentelemetry/api";
import { checkArguments } from "../../client/check/arguments.ts";
import { internalsOf } from "../../client/internals.ts";
import type { StoreClient } from "../../client/store-client.ts";
import { runCallSync } from "../../client/support/call-error.ts";
import type { Tracer } from "../../client/tasks/tracer.ts";
import { checkClient } from "../prefix.ts";
import { Operations } from "./operation.ts";
import { parseSpanContext } from "./trace-fields.ts";

/**
 * Traces the client's queues and schedules with the global tracer provider, also those that run already. Returns a
 * function that ends the tracing. A later call for the same client replaces this one.
 *
 * An item's context takes about 80 bytes, plus a `tracestate` of up to 512 bytes. A longer one is dropped.
 *
 * Shared and background work has no span, even if a request of the app has started it. Examples are watches,
 * keep-alives, the requests by which tasks get and finish their work, and `auto`'s polls. Other `AsyncLocalStorage`
 * stores, such as a tenant that a wrapper of `fetch` reads, come from these contexts:
 *
 * - `watch`, and the keep-alives of a lock, an election or a held lease, have that of the call.
 * - Batches, and all other shared and background work, have that in which the client was created.
 * - Your callbacks have that of the call that registered them.
 *
 * @example
 * const endTracing = instrument(client);
 */
export function instrument(client: StoreClient): () => void {
  checkArguments(arguments, 1, "instrument(client)");
  const { runtime } = runCallSync("instrument", undefined, () => {
    checkClient(client);
    return internalsOf(client);
  });
  const tracer = createTracer();
  runtime.tracer = tracer;
  return () => {
    if (runtime.tracer === tracer) runtime.tracer = undefined;
  };
}

function createTracer(): Tracer {
  const operations = new Operations();
  // The app may register its provider later.
  const tracer = () => trace.getTracer("balsa");
  const produce = (operation: "send" | "create", queue: string, details: Attributes) =>
    operations.start(() => {
      const attributes = { ...messagingAttributes(operation, queue), ...details };
      return tracer().startSpan(`${operation} ${queue}`, { kind: SpanKind.PRODUCER, attributes });
    });
  return {
    add: (queue, id) => produce("send", queue, { "messaging.message.id": id }),
    create: (queue, id) => produce("create", queue, { "messaging.message.id": id }),
    addMany: (queue, count) => produce("send", queue, { "messaging.batch.message_count": count }),
    attempt: (queue, { id, attempt, own }) =>
      operations.start(() => {
        const details = { "messaging.message.id": id, "messaging.balsa.message.attempt": attempt };
        const attributes = { ...messagingAttributes("process", queue), ...details };
        const producer = parseSpanContext(own);
        const links = producer === undefined ? [] : [{ context: producer }];
        const parent = producer === undefined ? ROOT_CONTEXT : trace.setSpanContext(ROOT_CONTEXT, producer);
        return tracer().startSpan(`process ${queue}`, { kind: SpanKind.CONSUMER, attributes, links }, parent);
      }),
    tick: (schedule, tick) =>
      operations.start(() => {
        const attributes = { "balsa.schedule.name": schedule, "balsa.schedule.tick": tick.toISOString() };
        return tracer().startSpan(`schedule ${schedule}`, { attributes }, ROOT_CONTEXT);
      }),
  };
}

function messagingAttributes(operation: "send" | "create" | "process", queue: string): Attributes {
  return {
    "messaging.system.name": "balsa",
    // The same attribute in earlier versions of the conventions.
    "messaging.system": "balsa",
    "messaging.operation.name": operation,
    "messaging.operation.type": operation,
    "messaging.destination.name": queue,
  };
}
