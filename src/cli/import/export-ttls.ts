/**
 * @module
 * Turns each exported key's own `ttl` into an expiry. A listing shows only a lease's id, which an import cannot use.
 */

import { BalsaError } from "../../base/errors/balsa-error.ts";
import { type Item, numberIn } from "../../client/api/item.ts";
import type { BalsaClient } from "../../client/balsa-client.ts";
import { expectJson } from "../../client/call/cluster-link.ts";
import { internalsOf } from "../../client/internals.ts";

/** The number of items whose leases are read at the same time. */
const batchItemsMax = 64;
/** How often a key is read again because its lease has been replaced. */
const rereadsMax = 20;

/** When a key's own `ttl` ends. Any other lease is `held`. */
type LeaseEnd = Date | "held" | "gone";

/** Yields the items in their order. A key whose lease was replaced after the listing's revision has its newer state. */
export async function* withTtlsAsExpiries(client: BalsaClient, items: AsyncIterable<Item>): AsyncGenerator<Item> {
  const reader = new TtlReader(client);
  const batch: Item[] = [];
  const convertBatch = (): Promise<Item[]> => Promise.all(batch.splice(0).map((item) => reader.convert(item)));
  for await (const item of items) {
    if (item.lease === null && batch.length === 0) yield item;
    else if (batch.push(item) === batchItemsMax) yield* await convertBatch();
  }
  yield* await convertBatch();
}

class TtlReader {
  readonly #client: BalsaClient;
  /** The reads in flight, and those of held leases, which may have thousands of keys. */
  readonly #ends = new Map<string, Promise<LeaseEnd>>();

  constructor(client: BalsaClient) {
    this.#client = client;
  }

  async convert(item: Item, rereads = 0): Promise<Item> {
    if (item.lease === null) return item;
    const end = await this.#endOf(item.lease);
    if (typeof end !== "string") return { ...item, lease: null, expires: end };
    if (end === "held" || rereads === rereadsMax) return item;
    // A put removes the key's own lease, so the key may still exist.
    const newer = await this.#client.getItem(item.key);
    return newer === undefined ? item : await this.convert(newer, rereads + 1);
  }

  async #endOf(id: string): Promise<LeaseEnd> {
    const reading = this.#ends.getOrInsertComputed(id, () => this.#readEnd(id));
    const end = await reading;
    if (end !== "held") this.#ends.delete(id);
    return end;
  }

  async #readEnd(id: string): Promise<LeaseEnd> {
    try {
      const lease = expectJson(await internalsOf(this.#client).link.read(`/lease/${id}`, [], {}));
      return lease["keyTtl"] === true ? new Date(Date.now() + numberIn(lease, "remainingMs")) : "held";
    } catch (cause) {
      if (cause instanceof BalsaError && cause.code === "LEASE_NOT_FOUND") return "gone";
      // The lease also has keys that the token may not read.
      if (cause instanceof BalsaError && cause.code === "FORBIDDEN") return "held";
      throw cause;
    }
  }
}
