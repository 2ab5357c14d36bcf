/**
 * @module
 * What `import … from "balsa/client"` gives where there is fetch and no node:http: browsers, workers, Deno, Bun. Its types
 * are those of `index.ts`.
 */

import type { ClientOptions } from "./check/client-options.ts";
import { StoreClient } from "./store-client.ts";
import { OptionError } from "./support/refusal.ts";
import { FetchTransport } from "./transport/fetch-transport.ts";

export { BalsaError } from "../base/errors/balsa-error.ts";
export { textOf } from "./support/bytes.ts";

export class BalsaClient extends StoreClient {
  /** Throws a RangeError with the code `BAD_REQUEST` for a list or an URL or a time that cannot be used. */
  constructor(options: ClientOptions) {
    super(options, new FetchTransport());
    if (options.tls !== undefined)
      throw new OptionError("tls works in Node.js only: here, the platform decides which authorities are trusted");
  }
}
