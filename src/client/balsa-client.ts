/**
 * @module
 * The client for Node.js, over node:http.
 */

import { hostname } from "node:os";
import { scheduler } from "node:timers/promises";
import type { CallHooks } from "./call/call.ts";
import { checkArguments } from "./check/arguments.ts";
import type { ClientOptions } from "./check/client-options.ts";
import { StoreClient } from "./store-client.ts";
import type { Holder } from "./support/holder.ts";
import { NodeTransport } from "./transport/node-transport.ts";
import type { Transport } from "./transport/transport.ts";

export type { DeleteResult, KeyValue, PutResult } from "./api/key-values.ts";
export type { TransactionOptions } from "./check/call-options.ts";
export type { ClientOptions } from "./check/client-options.ts";

/**
 * A client of a Balsa cluster.
 *
 * It sends 128 calls at a time. More are queued, which counts towards `timeoutMs`, except for locks. `watch`, `list`,
 * `keys` and keep-alives are never queued. Calls that may wait long, such as reads with `minRevision`, have a separate
 * limit, so they block no write. A read that got `OVERLOADED` does not count while it pauses before a retry.
 *
 * Concurrent gets, puts, deletes and increments of one event-loop iteration travel in one batch, if the endpoint serves
 * batches. Each keeps its own result, timeout and retries. An aborted call is not cancelled at the node while other
 * calls of its batch still wait.
 *
 * Beyond 8 concurrent keep-alives to an endpoint, further ones share batches too, and wait up to 250 ms for them. That
 * shortens the longest safe synchronous step.
 *
 * An unknown option, an unknown field of a range or a transaction, an extra argument and a Node-style callback fail
 * with `BAD_REQUEST`. But a call accepts an unknown option whose value is `undefined`, a number as text, a result that
 * is spread beside `condition`, a page beside `since` or `cursor`, and an item in a transaction. It also accepts what a
 * method gets as a callback, as from `map` and `forEach`. A number after the last parameter counts as an index only if
 * the method has got all lower ones.
 *
 * The client cannot tell which cluster a revision or lease id from your program belongs to. A restored cluster rejects
 * old values, but a cluster that was bootstrapped again may reuse them. Over `fetch`, the first request to each
 * endpoint names no cluster unless `followMembers` is on, so a new cluster may execute it.
 *
 * @example
 * const client = new BalsaClient({ endpoints: ["http://127.0.0.1:8091"] });
 * await client.put("greeting", "hello");
 * client.close();
 */
export class BalsaClient extends StoreClient {
  /** Throws a RangeError for an invalid endpoint list, URL or timeout. `transport` and `hooks` are for internal use. */
  constructor(
    options: ClientOptions,
    transport: Transport = new NodeTransport({}, { ...options?.tls, secret: options?.secret }),
    hooks: CallHooks = {},
  ) {
    const hasTransport = typeof arguments[1]?.request === "function";
    checkArguments(
      arguments,
      hasTransport || arguments[1] === undefined ? 3 : 1,
      "new BalsaClient({ endpoints, token, … })",
    );
    super(options, transport, hooks, { holder: thisProcess(), nextIteration: () => scheduler.yield() });
  }
}

/** Undefined in a sandbox that withholds the host name. */
function thisProcess(): Holder | undefined {
  try {
    return { host: hostname(), pid: process.pid };
  } catch {
    return undefined;
  }
}
