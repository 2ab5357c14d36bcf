/**
 * @module
 * Writes many keys. Small ones are batched into transactions, and large ones are written individually.
 */

import { BalsaError } from "../../../base/errors/balsa-error.ts";
import type { Condition } from "../../../client/api/put.ts";
import type { Compare } from "../../../client/api/transaction.ts";
import type { BalsaClient } from "../../../client/balsa-client.ts";

/** Keys per transaction. Below the server's limit, and few enough to delay other writes by only milliseconds. */
const keysMax = 100;
/** Bytes per transaction. JSON escaping can multiply this by six, which still fits every node's body limit. */
const bytesMax = 128 * 1024;
/** How often a key that other clients keep changing is tried by itself. */
const attemptsMax = 50;

/** Longer keys are shortened in messages. */
const quotedBytesMax = 200;

export interface LoadedKey {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  readonly ttlMs?: number | undefined;
  readonly expires?: Date | undefined;
  /** The put's condition: the key's current `modRevision`, or 0 if it has to be absent. */
  readonly modRevision?: number | undefined;
}

/** Takes rejected puts, and returns those to try next: the same `key` objects, with new conditions. */
export type ConflictResolver = (puts: readonly LoadedKey[]) => Promise<readonly LoadedKey[]>;

export class KeyLoader {
  readonly #client: BalsaClient;
  readonly #resolve: ConflictResolver;
  #batch = new Map<string, LoadedKey>();
  #bytes = 0;
  /** The number of keys stored so far. */
  loaded = 0;
  /** The keys that were not stored because other clients changed them before each attempt. */
  readonly contended: Uint8Array[] = [];

  /** Only puts with a condition need `resolve`. */
  constructor(client: BalsaClient, resolve: ConflictResolver = (puts) => Promise.resolve(puts)) {
    this.#client = client;
    this.#resolve = resolve;
  }

  /** If a key is added twice, the later value wins. */
  async add(put: LoadedKey): Promise<void> {
    const bytes = sizeOf(put);
    const name = Buffer.from(put.key).toString("latin1");
    if (this.#batch.size === keysMax || this.#bytes + bytes > bytesMax || this.#batch.has(name)) await this.flush();
    if (bytes > bytesMax) return await this.#store([put]);
    this.#batch.set(name, put);
    this.#bytes += bytes;
  }

  async flush(): Promise<void> {
    const puts = [...this.#batch.values()];
    this.#batch = new Map();
    this.#bytes = 0;
    await this.#store(puts);
  }

  /** After a second conflict it continues key by key, so that a busy key does not hold back the others. */
  async #store(puts: readonly LoadedKey[]): Promise<void> {
    const rejected = await this.#write(puts);
    if (rejected.length === 0) return;
    const rejectedAgain = new Set((await this.#write(await this.#resolve(rejected))).map(({ key }) => key));
    for (const put of rejected) if (rejectedAgain.has(put.key)) await this.#storeContended(put);
  }

  async #storeContended(put: LoadedKey): Promise<void> {
    for (let attempt = 0; attempt < attemptsMax; attempt++) {
      if ((await this.#write(await this.#resolve([put]))).length === 0) return;
    }
    this.contended.push(put.key);
  }

  /** Returns the puts that a failed condition has prevented. */
  async #write(puts: readonly LoadedKey[]): Promise<readonly LoadedKey[]> {
    try {
      if (puts.length > 0 && puts.every((put) => sizeOf(put) <= bytesMax))
        return (await this.#putAll(puts)) ? [] : puts;
    } catch (cause) {
      // The transaction changed nothing. Single puts find the key that exceeds a limit.
      if (!(cause instanceof BalsaError) || !["VALUE_TOO_LARGE", "BAD_REQUEST"].includes(cause.code)) throw cause;
    }
    const rejected: LoadedKey[] = [];
    for (const put of puts) if (!(await this.#put(put))) rejected.push(put);
    return rejected;
  }

  /** Returns whether the condition was true. */
  async #put({ key, value, ttlMs, expires, modRevision }: LoadedKey): Promise<boolean> {
    try {
      await this.#client.put(key, value, { ttlMs, expires, condition: conditionOf(modRevision) });
    } catch (cause) {
      if (!(cause instanceof BalsaError)) throw cause;
      if (cause.code === "PRECONDITION_FAILED") return false;
      const advice =
        cause.code === "VALUE_TOO_LARGE"
          ? `; its value has ${value.byteLength} bytes, and the nodes' --value-bytes-max sets the limit`
          : "";
      throw new BalsaError(cause.code, `key ${quoteKey(key)}: ${cause.message}${advice}`, cause.outcome);
    }
    this.loaded += 1;
    return true;
  }

  /** Returns whether all conditions were true. */
  async #putAll(puts: readonly LoadedKey[]): Promise<boolean> {
    const { succeeded } = await this.#client.txn({
      if: puts.flatMap(({ key, modRevision }): Compare[] =>
        modRevision === undefined ? [] : [{ key, target: "modRevision", op: "=", operand: modRevision }],
      ),
      then: puts.map(({ key, value, ttlMs, expires }) => ({ put: { key, value, ttlMs, expires } })),
    });
    if (succeeded) this.loaded += puts.length;
    return succeeded;
  }
}

function sizeOf({ key, value }: LoadedKey): number {
  return key.byteLength + value.byteLength;
}

function conditionOf(modRevision: number | undefined): Condition | undefined {
  if (modRevision === undefined) return undefined;
  return modRevision === 0 ? "absent" : { modRevision };
}

export function quoteKey(key: Uint8Array): string {
  const text = Buffer.from(key.subarray(0, quotedBytesMax)).toString();
  return JSON.stringify(key.byteLength > quotedBytesMax ? `${text}…` : text);
}
