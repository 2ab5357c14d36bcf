/**
 * @module
 * Writes or deletes many keys. Small ones are batched into transactions, and large ones are written individually.
 */

import { isUtf8 } from "node:buffer";
import { BalsaError } from "../../base/errors/balsa-error.ts";
import type { Condition } from "../../client/api/put.ts";
import type { Compare, Operation } from "../../client/api/transaction.ts";
import type { BalsaClient } from "../../client/balsa-client.ts";

/** Keys per transaction, by default. A transaction allows this many, even with conditions and a `ttl` each. */
const defaultKeysMax = 100;
/** Bytes per transaction. JSON escaping can multiply this by six, which still fits every node's body limit. */
const bytesMax = 128 * 1024;
/** How often a key that other clients keep changing is tried by itself. */
const attemptsMax = 50;

/** Longer keys are shortened in messages. */
const quotedBytesMax = 200;

export interface LoaderChange {
  readonly key: Uint8Array;
  /** Null deletes the key. */
  readonly value: Uint8Array | null;
  readonly ttlMs?: number | undefined;
  readonly expires?: Date | undefined;
  /** The condition: the key's current `modRevision`, or 0 if it has to be absent. */
  readonly modRevision?: number | undefined;
}

export interface LoadedKey extends LoaderChange {
  readonly value: Uint8Array;
}

/** Takes rejected changes, and returns those to try next: the same `key` objects, with new conditions. */
export type ConflictResolver<Change> = (changes: readonly Change[]) => Promise<readonly Change[]>;

export class KeyLoader<Change extends LoaderChange = LoadedKey> {
  readonly #client: Pick<BalsaClient, "put" | "txn">;
  readonly #resolve: ConflictResolver<Change>;
  readonly #keysMax: number;
  #batch = new Map<string, Change>();
  #bytes = 0;
  /** The number of keys stored so far. */
  loaded = 0;
  /** The number of keys deleted so far. */
  deleted = 0;
  /** The keys that were left because other clients changed them before each attempt. */
  readonly contended: Uint8Array[] = [];

  /** Only changes with a condition need `resolve`. */
  constructor(
    client: Pick<BalsaClient, "put" | "txn">,
    resolve: ConflictResolver<Change> = (changes) => Promise.resolve(changes),
    keysMax: number = defaultKeysMax,
  ) {
    this.#client = client;
    this.#resolve = resolve;
    this.#keysMax = keysMax;
  }

  /** If a key is added twice, the later value wins. */
  async add(change: Change): Promise<void> {
    const bytes = sizeOf(change);
    const name = latin1Key(change.key);
    if (this.#batch.size >= this.#keysMax || this.#bytes + bytes > bytesMax || this.#batch.has(name))
      await this.flush();
    if (bytes > bytesMax) return await this.#store([change]);
    this.#batch.set(name, change);
    this.#bytes += bytes;
  }

  async flush(): Promise<void> {
    const changes = [...this.#batch.values()];
    this.#batch = new Map();
    this.#bytes = 0;
    await this.#store(changes);
  }

  /** After a second conflict it continues key by key, so that a busy key does not hold back the others. */
  async #store(changes: readonly Change[]): Promise<void> {
    const rejected = await this.#write(changes);
    if (rejected.length === 0) return;
    const rejectedAgain = new Set((await this.#write(await this.#resolve(rejected))).map(({ key }) => key));
    for (const change of rejected) if (rejectedAgain.has(change.key)) await this.#storeContended(change);
  }

  async #storeContended(change: Change): Promise<void> {
    for (let attempt = 0; attempt < attemptsMax; attempt++) {
      if ((await this.#write(await this.#resolve([change]))).length === 0) return;
    }
    this.contended.push(change.key);
  }

  /** Returns the changes that a failed condition has prevented. */
  async #write(changes: readonly Change[]): Promise<readonly Change[]> {
    try {
      if (changes.length > 0 && changes.every((change) => sizeOf(change) <= bytesMax))
        return (await this.#writeAll(changes)) ? [] : changes;
    } catch (cause) {
      // The transaction changed nothing. Single writes find the key that exceeds a limit.
      if (!(cause instanceof BalsaError) || !["VALUE_TOO_LARGE", "BAD_REQUEST"].includes(cause.code)) throw cause;
    }
    const rejected: Change[] = [];
    for (const change of changes) if (!(await this.#writeOne(change))) rejected.push(change);
    return rejected;
  }

  /** Returns whether the condition was true. */
  async #writeOne(change: Change): Promise<boolean> {
    const { key, value, ttlMs, expires, modRevision } = change;
    if (value === null) return await this.#writeAll([change]);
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
  async #writeAll(changes: readonly Change[]): Promise<boolean> {
    const { succeeded } = await this.#client.txn({
      if: changes.flatMap(({ key, modRevision }): Compare[] =>
        modRevision === undefined ? [] : [{ key, target: "modRevision", op: "=", operand: modRevision }],
      ),
      then: changes.map(operationOf),
    });
    if (!succeeded) return false;
    const deleted = changes.filter(({ value }) => value === null).length;
    this.deleted += deleted;
    this.loaded += changes.length - deleted;
    return true;
  }
}

function operationOf({ key, value, ttlMs, expires }: LoaderChange): Operation {
  return value === null ? { delete: { key } } : { put: { key, value, ttlMs, expires } };
}

function sizeOf({ key, value }: LoaderChange): number {
  return key.byteLength + (value?.byteLength ?? 0);
}

function conditionOf(modRevision: number | undefined): Condition | undefined {
  if (modRevision === undefined) return undefined;
  return modRevision === 0 ? "absent" : { modRevision };
}

/** One character for each byte, so that no key is altered. */
export function latin1Key(key: Uint8Array): string {
  return Buffer.from(key).toString("latin1");
}

/** A key that is not UTF-8 is shown in base64. */
export function quoteKey(key: Uint8Array): string {
  const start = Buffer.from(key.subarray(0, quotedBytesMax));
  const text = isUtf8(key) ? start.toString() : `base64:${start.toString("base64")}`;
  return JSON.stringify(key.byteLength > quotedBytesMax ? `${text}…` : text);
}
