/**
 * @module
 * The client for Node.js, over node:http.
 */

import type { ClientOptions } from "./check/client-options.ts";
import { StoreClient } from "./store-client.ts";
import { NodeTransport } from "./transport/node-transport.ts";
import type { Transport } from "./transport/transport.ts";

export type { TransactionOptions } from "./check/call-options.ts";
export type { ClientOptions } from "./check/client-options.ts";
export type { DeleteResult, KeyValue, PutResult } from "./store-client.ts";

export class BalsaClient extends StoreClient {
  /** Throws a RangeError for a list or an URL or a time that cannot be used. Programs leave `transport` out. */
  constructor(options: ClientOptions, transport: Transport = new NodeTransport({}, options?.tls)) {
    super(options, transport);
  }
}
