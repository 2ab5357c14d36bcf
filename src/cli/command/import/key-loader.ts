/**
 * @module
 * Writes many keys. Small ones are batched into transactions, and large ones are written individually.
 */

import { BalsaError } from "../../../base/errors/balsa-error.ts";
import type { BalsaClient } from "../../../client/balsa-client.ts";

/** Keys per transaction. Below the server's limit, and few enough to delay other writes by only milliseconds. */
const keysMax = 100;
/** Bytes per transaction. JSON escaping can multiply this by six, which still fits every node's body limit. */
const bytesMax = 128 * 1024;

/** Longer keys are shortened in messages. */
const quotedBytesMax = 200;

export interface LoadedKey {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  readonly ttlMs?: number | undefined;
  readonly expires?: Date | undefined;
}

export class KeyLoader {
  readonly #client: BalsaClient;
  readonly #onlyAbsent: boolean;
  #batch = new Map<string, LoadedKey>();
  #bytes = 0;
  /** The number of keys stored so far. */
  loaded = 0;

  /** With `onlyAbsent`, an existing key fails the load with `PRECONDITION_FAILED`. */
  constructor(client: BalsaClient, { onlyAbsent }: { readonly onlyAbsent: boolean }) {
    this.#client = client;
    this.#onlyAbsent = onlyAbsent;
  }

  /** If a key is added twice, the later value wins. */
  async add({ key, value, ttlMs, expires }: LoadedKey): Promise<void> {
    const bytes = key.byteLength + value.byteLength;
    const name = Buffer.from(key).toString("latin1");
    if (this.#batch.size === keysMax || this.#bytes + bytes > bytesMax || this.#batch.has(name)) await this.flush();
    if (bytes > bytesMax) return await this.#put({ key, value, ttlMs, expires });
    this.#batch.set(name, { key, value, ttlMs, expires });
    this.#bytes += bytes;
  }

  async flush(): Promise<void> {
    const puts = [...this.#batch.values()];
    if (puts.length === 0) return;
    this.#batch = new Map();
    this.#bytes = 0;
    try {
      await this.#putAll(puts);
    } catch (cause) {
      if (!(cause instanceof BalsaError) || !["VALUE_TOO_LARGE", "BAD_REQUEST"].includes(cause.code)) throw cause;
      // The transaction changed nothing. Single puts find the key that exceeds a limit.
      for (const put of puts) await this.#put(put);
    }
  }

  async #put({ key, value, ttlMs, expires }: LoadedKey): Promise<void> {
    try {
      await this.#client.put(key, value, { ttlMs, expires, condition: this.#onlyAbsent ? "absent" : undefined });
    } catch (cause) {
      if (!(cause instanceof BalsaError)) throw cause;
      const advice =
        cause.code === "VALUE_TOO_LARGE"
          ? `; its value has ${value.byteLength} bytes, and the nodes' --value-bytes-max sets the limit`
          : "";
      throw new BalsaError(cause.code, `key ${quote(key)}: ${cause.message}${advice}`, cause.outcome);
    }
    this.loaded += 1;
  }

  async #putAll(puts: readonly LoadedKey[]): Promise<void> {
    const compares = puts.map(({ key }) => ({ key, target: "version", op: "=", operand: 0 }) as const);
    const { succeeded } = await this.#client.txn({
      if: this.#onlyAbsent ? compares : [],
      then: puts.map((put) => ({ put })),
    });
    if (!succeeded) throw new BalsaError("PRECONDITION_FAILED", "another client has put one of these keys meanwhile");
    this.loaded += puts.length;
  }
}

function quote(key: Uint8Array): string {
  const text = Buffer.from(key.subarray(0, quotedBytesMax)).toString();
  return JSON.stringify(key.byteLength > quotedBytesMax ? `${text}…` : text);
}
