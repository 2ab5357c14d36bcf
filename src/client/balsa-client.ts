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
