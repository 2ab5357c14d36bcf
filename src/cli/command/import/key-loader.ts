/**
 * @module
 * Puts many keys: small ones together in one transaction, large ones alone.
 */

import { BalsaError } from "../../../base/errors/balsa-error.ts";
import type { PutOperation } from "../../../client/api/transaction.ts";
import type { BalsaClient } from "../../../client/balsa-client.ts";

/** Of one transaction: below what it may have, and what waits behind it waits for milliseconds. */
const keysMax = 100;
/** Six times as many as JSON at worst: within every node's bounds. */
const bytesMax = 128 * 1024;

export interface LoadedKey {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  readonly ttlMs?: number | undefined;
}

export class KeyLoader {
  readonly #client: BalsaClient;
  readonly #onlyAbsent: boolean;
  #waiting = new Map<string, PutOperation>();
  #bytes = 0;
  /** Keys that the cluster has now. */
  loaded = 0;

  /** With `onlyAbsent`, a key that exists already ends the work with `PRECONDITION_FAILED`. */
  constructor(client: BalsaClient, { onlyAbsent }: { readonly onlyAbsent: boolean }) {
    this.#client = client;
    this.#onlyAbsent = onlyAbsent;
  }

  /** A key that comes twice has the later value. */
  async add({ key, value, ttlMs }: LoadedKey): Promise<void> {
    const bytes = key.byteLength + value.byteLength;
    const name = Buffer.from(key).toString("latin1");
    if (this.#waiting.size === keysMax || this.#bytes + bytes > bytesMax || this.#waiting.has(name)) await this.flush();
    if (bytes > bytesMax) {
      await this.#client.put(key, value, { ttlMs, condition: this.#onlyAbsent ? "absent" : undefined });
      this.loaded += 1;
      return;
    }
    this.#waiting.set(name, { key, value, ttlMs });
    this.#bytes += bytes;
  }

  async flush(): Promise<void> {
    const puts = [...this.#waiting.values()];
    if (puts.length === 0) return;
    this.#waiting = new Map();
    this.#bytes = 0;
    const compares = puts.map(({ key }) => ({ key, target: "version", op: "=", operand: 0 }) as const);
    const { succeeded } = await this.#client.txn({
      if: this.#onlyAbsent ? compares : [],
      then: puts.map((put) => ({ put })),
    });
    if (!succeeded) throw new BalsaError("PRECONDITION_FAILED", "somebody else has put one of these keys meanwhile");
    this.loaded += puts.length;
  }
}
