/**
 * @module
 * The entry point of `balsa/keyv`: a storage adapter for keyv 5.
 */

import type { KeyvStoreAdapter, StoredData } from "keyv";
import type { StoreClient } from "../store-client.ts";
import { badRequest, formatValue } from "../support/call-error.ts";
import { clockOf } from "../support/client-clock.ts";
import { Entries } from "./entries.ts";
import { segmentOf } from "./folder.ts";
import { type AdapterOptions, prefixOf } from "./prefix.ts";

type OptionalMethod = "has" | "hasMany" | "getMany" | "setMany" | "deleteMany" | "iterator" | "disconnect";

/** A storage adapter of keyv with all optional methods. */
export type KeyvStore = KeyvStoreAdapter & Required<Pick<KeyvStoreAdapter, OptionalMethod>>;

/** Half of the calls that a client sends at a time. Calls that it queues could time out. */
const callsAtOnce = 64;

/**
 * Returns a storage adapter for one `Keyv`. Nothing is evicted. The default prefix is `keyv/`.
 *
 * @example
 * const codes = new Keyv({ store: keyvStore(client), namespace: "codes" });
 */
export function keyvStore(client: StoreClient, options?: AdapterOptions): KeyvStore {
  return new BalsaKeyvStore(client, prefixOf(client, options, { adapter: "keyvStore", prefix: "keyv/" }));
}

class BalsaKeyvStore implements KeyvStore {
  /** keyv offers `iterator` only for the dialects on its own list, of which this is the nearest. */
  readonly opts = { dialect: "etcd", url: "" };
  readonly #client: StoreClient;
  readonly #prefix: string;
  /** Every `Keyv` that uses this store assigns its namespace. The last one is first. */
  #namespaces: readonly (string | undefined)[] = [];

  constructor(client: StoreClient, prefix: string) {
    this.#client = client;
    this.#prefix = prefix;
  }

  get namespace(): string | undefined {
    return this.#namespaces[0];
  }

  set namespace(namespace: string | undefined) {
    this.#namespaces = [...new Set([namespace, ...this.#namespaces])];
  }

  async get<Value>(key: string): Promise<StoredData<Value> | undefined> {
    return (await this.#entriesFor(key).get(key))?.value as StoredData<Value> | undefined;
  }

  getMany<Value>(keys: string[]): Promise<StoredData<Value | undefined>[]> {
    return inBatches(keys, (key) => this.get<Value>(key));
  }

  async has(key: string): Promise<boolean> {
    return (await this.#entriesFor(key).get(key)) !== undefined;
  }

  hasMany(keys: string[]): Promise<boolean[]> {
    return inBatches(keys, (key) => this.has(key));
  }

  /** `ttl` is in milliseconds. As in keyv, 0 means no expiry. */
  async set(key: string, value: unknown, ttl?: number | null): Promise<boolean> {
    const ttlMs = ttl ?? 0;
    if (typeof ttlMs !== "number" || Number.isNaN(ttlMs))
      throw badRequest(`keyvStore: ttl is ${formatValue(ttl)}, and has to be a number of milliseconds`);
    const expiresAt = ttlMs === 0 ? undefined : clockOf(this.#client).now() + ttlMs;
    await this.#entriesFor(key).put({ name: key, value, expiresAt });
    return true;
  }

  /** keyv declares that this resolves with nothing, yet returns the result as its own: one boolean per entry. */
  setMany(entries: { key: string; value: unknown; ttl?: number }[]): Promise<void> {
    const results: Promise<unknown> = inBatches(entries, ({ key, value, ttl }) => this.set(key, value, ttl));
    return results as Promise<void>;
  }

  async delete(key: string): Promise<boolean> {
    return await this.#entriesFor(key).delete(key);
  }

  /** Resolves with whether all keys existed, as keyv does for a store without this method. */
  async deleteMany(keys: string[]): Promise<boolean> {
    return (await inBatches(keys, (key) => this.delete(key))).every(Boolean);
  }

  async clear(): Promise<void> {
    await this.#entriesOf(this.namespace).clear();
  }

  async *iterator<Value>(namespace = this.namespace): AsyncGenerator<(string | Awaited<Value>)[], void> {
    for await (const { name, value } of this.#entriesOf(namespace).all()) yield [name, value as Awaited<Value>];
  }

  /** Leaves the client open: it belongs to the caller. */
  disconnect(): Promise<void> {
    return Promise.resolve();
  }

  /** keyv listens for `error`. This store emits nothing, and rejects the failed call instead. */
  on(): this {
    return this;
  }

  /** keyv starts a key with its namespace and a colon, unless `useKeyPrefix` is false. */
  #entriesFor(key: string): Entries<unknown> {
    const named = this.#namespaces.find((namespace) => String(key).startsWith(`${namespace}:`));
    return this.#entriesOf(named ?? this.namespace);
  }

  #entriesOf(namespace: string | undefined): Entries<unknown> {
    // No segment is a single `%`.
    return new Entries(this.#client, `${this.#prefix}${namespace ? segmentOf(namespace) : "%"}/`);
  }
}

async function inBatches<Input, Result>(
  inputs: readonly Input[],
  call: (input: Input) => Promise<Result>,
): Promise<Result[]> {
  const results: Result[] = [];
  for (let from = 0; from < inputs.length; from += callsAtOnce)
    results.push(...(await Promise.all(inputs.slice(from, from + callsAtOnce).map(call))));
  return results;
}
