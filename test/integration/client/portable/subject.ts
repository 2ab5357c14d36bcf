/**
 * @module
 * What the portable client tests need of a cluster, so that they run against real nodes and against one in memory.
 */

import type { StoreClient } from "../../../../src/client/store-client.ts";

export interface Subject {
  /** Starts the keys and names of one run of the suite, since runs may share a cluster. It needs no percent-encoding. */
  readonly name: string;
  /** A client with all permissions. */
  admin(): StoreClient;
  /** A new client, closed after the test. If the run uses narrow tokens, it may read and write only these prefixes. */
  connect(...prefixes: readonly string[]): Promise<StoreClient>;
  /** The cluster's wall time. */
  now(): number;
  /** Lets time pass until the condition holds. Throws, naming `what`, if it never does. */
  until(what: string, condition: () => boolean | Promise<boolean>): Promise<void>;
}
