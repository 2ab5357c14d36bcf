/**
 * @module
 * Adds the hits of this process to the counters in the cluster, each at most once.
 */

import { readCounter } from "../../client/api/counter.ts";
import { incrementCall } from "../../client/api/put.ts";
import { isNotApplied } from "../../client/call/call.ts";
import { type ClusterLink, expectStatus, storeRevisionOf } from "../../client/call/cluster-link.ts";
import { respondedWith } from "../../client/call/response.ts";
import { internalsOf } from "../../client/internals.ts";
import type { StoreClient } from "../../client/store-client.ts";
import { keyPath } from "../../client/support/bytes.ts";
import type { LocalCount, LocalCounts } from "./local-counts.ts";

/** A quarter of the calls that a client sends at a time. */
const writesAtOnce = 32;
/** Outlasts an election. Writes in flight keep the process alive, since background calls are not batched. */
const defaultTimeoutMs = 3_000;

export class CountWriter {
  readonly #client: StoreClient;
  readonly #link: ClusterLink;
  readonly #options: { readonly timeoutMs: number };
  /** Whether the last request succeeded. */
  #isReachable = false;

  constructor(client: StoreClient, timeoutMs: number = defaultTimeoutMs) {
    this.#options = { timeoutMs };
    this.#client = client;
    this.#link = internalsOf(client).link;
  }

  /** Makes at most `writesMax` writes. Rejects with the first failure, once no write is in flight. One call at a time. */
  async write(counts: LocalCounts, writesMax: number): Promise<void> {
    if (!this.#isReachable) await this.#probe(counts.window.prefix);
    this.#isReachable = false;
    const urgent = counts.mostUrgent(writesMax);
    for (let from = 0; from < urgent.length; from += writesAtOnce) {
      const writes = urgent
        .slice(from, from + writesAtOnce)
        .map((count) => (count.isReset ? this.#delete(counts, count) : this.#increment(counts, count)));
      await Promise.allSettled(writes);
      await Promise.all(writes);
    }
    this.#isReachable = true;
  }

  /** During an outage only this read is sent. It risks no hits, and lets the process exit. */
  async #probe(key: string): Promise<void> {
    const response = await this.#link.sendRead({
      method: "GET",
      path: keyPath(key),
      background: true,
      ...this.#options,
    });
    if (!respondedWith(response, "KEY_NOT_FOUND")) expectStatus(response, 200);
  }

  async #delete(counts: LocalCounts, count: LocalCount): Promise<void> {
    const { revision } = await this.#client.delete(counts.window.prefix + count.name, this.#options);
    count.isReset = false;
    count.observe(0, revision);
    counts.addUnsent(count, 0);
  }

  async #increment(counts: LocalCounts, count: LocalCount): Promise<void> {
    const { prefix, expires } = counts.window;
    // After a reset by another process, there may be nothing to take back.
    const by = Math.max(count.unsent, -Math.max(0, count.shared));
    counts.addUnsent(count, -count.unsent);
    if (by === 0) return;
    count.expected = count.shared + by;
    try {
      const response = await this.#link.write(incrementCall(prefix + count.name, by, { expires }), this.#options);
      const shared = readCounter(response);
      count.observe(shared, storeRevisionOf(response));
      if (shared < 0 && by < 0) counts.addUnsent(count, Math.min(-shared, -by));
    } catch (cause) {
      // The client has retried under one request id. Another write could count the hits twice.
      if (isNotApplied(cause)) counts.addUnsent(count, by);
      throw cause;
    } finally {
      count.expected = undefined;
    }
  }
}
