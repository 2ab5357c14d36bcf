/**
 * @module
 * Values of the store in the memory of a program: read through, loaded once at a time, and forgotten when they change.
 *
 * The watch begins before anything is kept. A change is told after it was made, and what is loaded from then on reflects it.
 * So a kept value is at most as old as the watch is late. While the watch has no connection, nothing is kept.
 */

import { onAbort } from "../../base/async/abort.ts";
import { sleep } from "../../base/async/timer.ts";
import { type CacheTally, type Loaded, ReadThrough } from "../../base/cache/read-through.ts";
import { BalsaError } from "../../base/errors/balsa-error.ts";
import type { DeleteOptions, PutOptions } from "../api/put.ts";
import type { BalsaClient, DeleteResult, PutResult } from "../balsa-client.ts";
import type { CallOptions } from "../call/call.ts";
import { checkCallOptions } from "../check/call-options.ts";
import { checkKey } from "../check/value.ts";
import { bytesOf, type KeyLike } from "../support/bytes.ts";

export interface StoreCacheOptions<Value> {
  /** Stays the caller's to close, after the cache. */
  readonly client: BalsaClient;
  /** The keys that are cached begin with it; calls leave it out. Empty: all keys. */
  readonly prefix: KeyLike;
  /** Of keys and values in memory, as the store has them; default 64 MiB. */
  readonly bytesMax?: number;
  /** How long a value is kept at most, even if no change is heard. Default 60 000. */
  readonly ttlMs?: number;
  /** What the program makes of a value, once for each load. Default: its bytes. */
  readonly parse?: (value: Uint8Array, key: KeyLike) => Value;
}

export interface StoreCacheCounts {
  readonly hits: number;
  /** Asked the store. */
  readonly loads: number;
  /** Waited for the load of another. */
  readonly deduplicatedLoads: number;
  /** Went to make room. */
  readonly evictions: number;
  readonly entries: number;
  readonly bytes: number;
}

const bytesMaxDefault = 64 * 1024 * 1024;
const ttlMsDefault = 60_000;
/** A node that is cut off, or stands still, is left after so long: nothing old is given for longer. */
const watchAgeMsMax = 10_000;
/** A watch that fails, as when its place in the history is gone, begins anew after so long. */
const pauseMs = 500;
const plainText = /^[\0-\x7f]*$/;

/** So that what `parse` made of a value may be null, too. */
interface Parsed<Value> {
  readonly value: Value;
}

export class StoreCache<Value = Uint8Array> implements AsyncDisposable {
  readonly #options: StoreCacheOptions<Value>;
  readonly #prefix: Uint8Array;
  readonly #tally: CacheTally & { hits: number; loads: number } = {
    ...{ hits: 0, loads: 0, deduplicatedLoads: 0, evictions: 0 },
  };
  readonly #cache: ReadThrough<Parsed<Value>>;
  readonly #ending = new AbortController();
  /** Whether changes are heard from now on. */
  #isFollowing = false;

  constructor(options: StoreCacheOptions<Value>) {
    this.#options = options;
    this.#prefix = bytesOf(options.prefix);
    const { bytesMax = bytesMaxDefault, ttlMs = ttlMsDefault } = options;
    const bounds = { bytesMax, ttlMs, staleMs: 0, missingMs: ttlMs };
    this.#cache = new ReadThrough(bounds, { tally: this.#tally });
    void this.#follow();
  }

  get counts(): StoreCacheCounts {
    const { entries, bytes } = this.#cache;
    return { ...this.#tally, entries, bytes };
  }

  /** Undefined when the store does not have the key. */
  async get(key: KeyLike, options: CallOptions = {}): Promise<Value | undefined> {
    const { signal, timeoutMs } = options;
    signal?.throwIfAborted();
    const name = nameOf(key);
    const kept = this.#cache.peek(name);
    if (kept !== undefined) {
      this.#tally.hits++;
      return kept.value?.value;
    }
    checkKey(key);
    checkCallOptions("get", options);
    const loaded = await unlessAborted(
      this.#cache.load(name, () => this.#load(key), timeoutMs),
      signal,
    );
    return loaded.value?.value;
  }

  /** Writes to the store. This cache gives the new value from then on, others as soon as they hear of it. */
  async put(key: KeyLike, value: KeyLike, options: PutOptions = {}): Promise<PutResult> {
    return await this.#write(key, (whole) => this.#options.client.put(whole, value, options));
  }

  /** As `put`. */
  async delete(key: KeyLike, options: DeleteOptions = {}): Promise<DeleteResult> {
    return await this.#write(key, (whole) => this.#options.client.delete(whole, options));
  }

  /** Stops to follow the store, and forgets everything. */
  close(): void {
    this.#ending.abort();
    this.#setFollowing(false);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.close();
  }

  async #write<Result>(key: KeyLike, write: (whole: Uint8Array) => Promise<Result>): Promise<Result> {
    checkKey(key);
    try {
      return await write(this.#whole(key));
    } finally {
      // After a failure, too: it may have been applied.
      this.#cache.forget(nameOf(key));
    }
  }

  async #load(key: KeyLike): Promise<Loaded<Parsed<Value>>> {
    this.#tally.loads++;
    const isFollowing = this.#isFollowing;
    const found = await this.#options.client.get(this.#whole(key));
    const keeping = isFollowing ? {} : { keepMs: 0 };
    if (found === undefined) return { value: null, bytes: 0, ...keeping };
    const { parse } = this.#options;
    const value = parse === undefined ? (found.value as Value) : parse(found.value, key);
    return { value: { value }, bytes: found.value.length, ...keeping };
  }

  #whole(key: KeyLike): Uint8Array {
    const bytes = bytesOf(key);
    const whole = new Uint8Array(this.#prefix.length + bytes.length);
    whole.set(this.#prefix);
    whole.set(bytes, this.#prefix.length);
    return whole;
  }

  async #follow(): Promise<void> {
    const { signal } = this.#ending;
    let maxAgeMs: number | undefined = watchAgeMsMax;
    while (!signal.aborted) {
      try {
        const onConnection = (isOpen: boolean): void => this.#setFollowing(isOpen);
        const changes = this.#options.client.watch(
          { prefix: this.#prefix },
          { signal, background: true, onConnection, maxAgeMs },
        );
        for await (const { key } of changes) this.#cache.forget(latin1Of(key.subarray(this.#prefix.length)));
      } catch (cause) {
        // What is wrong with the client or the store, its own calls say. Nodes of older releases know no age of a watch.
        maxAgeMs = cause instanceof BalsaError && cause.code === "BAD_REQUEST" ? undefined : watchAgeMsMax;
      }
      this.#setFollowing(false);
      await sleep(pauseMs, undefined, { background: true });
    }
  }

  /** Without a connection, changes are told late: nothing from before, or from meanwhile, may be given. */
  #setFollowing(isFollowing: boolean): void {
    this.#isFollowing = isFollowing && !this.#ending.signal.aborted;
    if (!this.#isFollowing) this.#cache.forgetAll();
  }
}

/** The load goes on for others who wait for it. */
function unlessAborted<Result>(loading: Promise<Result>, signal: AbortSignal | undefined): Promise<Result> {
  if (signal === undefined) return loading;
  return new Promise((resolve, reject) => {
    const release = onAbort(signal, () => reject(signal.reason));
    loading.then(resolve, reject).finally(release);
  });
}

/** A character a byte: text and bytes of one key have one name. */
function nameOf(key: KeyLike): string {
  if (typeof key === "string" && plainText.test(key)) return key;
  return latin1Of(bytesOf(key));
}

function latin1Of(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString("latin1");
}
