/**
 * @module
 * All that a client of the store does, whatever carries its requests: any of several nodes, and the next one when that
 * is safe.
 */

// Programs for browsers often do not name this library themselves, and the types would not compile.
/// <reference lib="esnext.disposable" preserve="true" />

import { CachedValues, Caches } from "./api/caches.ts";
import type { Change } from "./api/change.ts";
import { type Item, itemOf, type KeyHead, numberIn } from "./api/item.ts";
import { Leases } from "./api/leases.ts";
import { Listings, type Page } from "./api/listing.ts";
import { type AskCluster, Members } from "./api/members.ts";
import { type DeleteOptions, deleteHeaders, type PutOptions, putCall } from "./api/put.ts";
import { openSnapshot, type Snapshot, type SnapshotOptions } from "./api/snapshot.ts";
import { Tokens } from "./api/tokens.ts";
import {
  isReadOnly,
  type Transaction,
  type TransactionResult,
  transactionResultOf,
  transactionToWire,
} from "./api/transaction.ts";
import { type Watch, type Watched, watch } from "./api/watch.ts";
import { type CallOptions, once, read, type WriteOptions } from "./call/call.ts";
import { Caller } from "./call/caller.ts";
import { ClusterLink, expectStatus, jsonAt, jsonBody, storeRevisionOf } from "./call/cluster-link.ts";
import { type KeyRange, levelPairs, queryOf, type ReadOptions, rangePairs } from "./call/range.ts";
import { errorOf, type JsonObject, jsonObjectOf, revisionIn } from "./call/response.ts";
import {
  checkCallOptions,
  checkDeleteOptions,
  checkDeleteRangeOptions,
  checkPutAllOptions,
  checkPutOptions,
  checkReadOptions,
  checkSnapshotOptions,
  checkTransactionOptions,
  checkTransactionReading,
  checkWriteOptions,
  type ElectionOptions,
  type ListOptions,
  type PageOptions,
  type QueueOptions,
  type TransactionOptions,
  type WatchOptions,
} from "./check/call-options.ts";
import { type ClientOptions, checkClientOptions } from "./check/client-options.ts";
import { checkRange } from "./check/range.ts";
import { checkTransaction } from "./check/transaction.ts";
import { checkBytes, checkKey, checkName, checkPairs, checkRevision } from "./check/value.ts";
import { elect, type Leader, type Leadership, leaderOf } from "./recipes/election.ts";
import { type Lock, lock } from "./recipes/lock.ts";
import { bytesOf, type KeyLike, keyPath, textOf } from "./support/bytes.ts";
import { about, shown } from "./support/refusal.ts";
import { Endpoints } from "./transport/endpoints.ts";
import type { Answer } from "./transport/exchange.ts";
import type { Transport } from "./transport/transport.ts";

export interface KeyValue {
  readonly value: Uint8Array;
  readonly modRevision: number;
  /** The store revision at which it was answered. */
  readonly revision: number;
}

export interface PutResult {
  readonly modRevision: number;
  readonly revision: number;
  /** Of the lease that a `ttlMs` made. */
  readonly lease?: string;
}

export interface DeleteResult {
  /** How many keys there were: of `delete` 0 or 1. */
  readonly deleted: number;
  readonly revision: number;
}

/**
 * Every call throws a BalsaError, the reason of its AbortSignal, or a RangeError for an option that cannot be used.
 *
 * A call goes to the node that answered last. If that fails, it goes to the next one, until its time is over. Reads are
 * always repeated. Writes are repeated under their name, or if they certainly were not applied. The `outcome`
 * of a BalsaError is that of the whole call: `not-applied` only if none of its attempts may have been applied.
 */
export class StoreClient implements AsyncDisposable {
  readonly endpoints: readonly URL[];
  readonly members: Members;
  /** For clients whose token may do everything. */
  readonly tokens: Tokens;
  readonly leases: Leases;
  readonly caches: Caches;
  readonly #caller: Caller;
  readonly #link: ClusterLink;
  readonly #listings: Listings;

  /** Throws a RangeError with the code `BAD_REQUEST` for a list or an URL or a time that cannot be used. */
  constructor(options: ClientOptions, transport: Transport) {
    checkClientOptions(options);
    const endpoints = new Endpoints(options.endpoints, transport.protocols, options);
    const { timeoutMs = 5_000, roundsMax = Number.POSITIVE_INFINITY } = options;
    this.endpoints = endpoints.urls;
    this.#caller = new Caller({ transport, endpoints, timeoutMs, roundsMax, token: options.token?.trim() });
    const { session = false, repeatWrites = true } = options;
    this.#link = new ClusterLink(this.#caller, { session, repeatWrites });
    this.#listings = new Listings(this.#link);
    this.leases = new Leases(this.#link);
    this.caches = new Caches(this.#link);
    const askCluster: AskCluster = (method, path, body) => {
      const bytes = body === undefined ? {} : { body: jsonBody(body) };
      const isRead = method === "GET";
      // A change of members waits until a node has caught up.
      return this.#link.call({ method, path, ...bytes, repetition: isRead ? read : once, waits: !isRead });
    };
    this.members = new Members(askCluster);
    this.tokens = new Tokens(askCluster);
  }

  /** The newest store revision that this client has seen in the current cluster; 0 before the first answer. */
  get revision(): number {
    return this.#link.cluster.revision;
  }

  /** Undefined when the key does not exist. */
  async get(key: KeyLike, options: ReadOptions = {}): Promise<KeyValue | undefined> {
    return await about("get", key, async () => {
      checkKey(key);
      checkReadOptions("get", options);
      const answer = await this.#link.read(keyPath(key), [], options);
      if (answer.status !== 200) return undefinedIfMissing(errorOf(answer));
      return { value: answer.body, modRevision: revisionIn(answer, "etag"), revision: storeRevisionOf(answer) };
    });
  }

  /** The value as text; throws a TypeError when it is not UTF-8. */
  async getText(key: KeyLike, options: ReadOptions = {}): Promise<string | undefined> {
    const found = await this.get(key, options);
    try {
      return found === undefined ? undefined : textOf(found.value);
    } catch (cause) {
      throw new TypeError(`getText(${shown(key)}): the value is not UTF-8`, { cause });
    }
  }

  /** The key with all that the store knows of it; undefined when it does not exist. */
  async getItem(key: KeyLike, options: ReadOptions = {}): Promise<Item | undefined> {
    return await about("getItem", key, async () => {
      checkKey(key);
      checkReadOptions("getItem", options);
      const answer = await this.#link.read(keyPath(key), [], options, { headers: { accept: "application/json" } });
      return answer.status === 200 ? itemOf(jsonObjectOf(answer)) : undefinedIfMissing(errorOf(answer));
    });
  }

  /** Resolves once a quorum has it on disk and the node that answers has applied it. */
  async put(key: KeyLike, value: KeyLike, options: PutOptions = {}): Promise<PutResult> {
    return await about("put", key, async () => {
      checkKey(key);
      checkBytes("the value", value);
      checkPutOptions(options);
      const answer = expectStatus(await this.#link.write(putCall(key, value, options), options), 204);
      const lease = answer.headers.get("balsa-lease");
      const result = { modRevision: revisionIn(answer, "etag"), revision: storeRevisionOf(answer) };
      return lease === undefined ? result : { ...result, lease };
    });
  }

  async delete(key: KeyLike, options: DeleteOptions = {}): Promise<DeleteResult> {
    return await about("delete", key, async () => {
      checkKey(key);
      checkDeleteOptions(options);
      const call = { method: "DELETE", path: keyPath(key), headers: deleteHeaders(options) } as const;
      const answer = expectStatus(await this.#link.write(call, options), 204);
      return { deleted: revisionIn(answer, "balsa-deleted"), revision: storeRevisionOf(answer) };
    });
  }

  /** Puts all of them, at most 10 000, in one atomic command. */
  async putAll(pairs: Readonly<Record<string, string>>, options: WriteOptions = {}): Promise<{ revision: number }> {
    return await about("putAll", undefined, async () => {
      checkPairs(pairs);
      checkPutAllOptions(options);
      const fields = jsonAt(await this.#link.write({ method: "POST", path: "/key", body: jsonBody(pairs) }, options));
      return { revision: numberIn(fields, "revision") };
    });
  }

  /** At most 100 000 keys and 64 MiB, in one atomic command. */
  async deleteRange(range: KeyRange, options: WriteOptions = {}): Promise<DeleteResult> {
    return await about("deleteRange", range, async () => {
      checkRange("deleteRange", range, { deletes: true });
      checkDeleteRangeOptions(options);
      const call = { method: "DELETE", path: queryOf("/keys", rangePairs(range)) } as const;
      const fields = jsonAt(await this.#link.write(call, options));
      return { deleted: numberIn(fields, "deleted"), revision: numberIn(fields, "revision") };
    });
  }

  /** All items of a range as they were at one revision, however many; one that breaks off goes on at another node. */
  list(range: KeyRange, options: ListOptions = {}): AsyncGenerator<Item, void, void> {
    return this.#listings.items(range, options);
  }

  /** As `list`, without values. */
  keys(range: KeyRange, options: ListOptions = {}): AsyncGenerator<KeyHead, void, void> {
    return this.#listings.keys(range, options);
  }

  /** A page of a listing; all pages show one revision, and `COMPACTED` is thrown when that is forgotten between two. */
  listPage(range: KeyRange, options: PageOptions = {}): Promise<Page<Item>> {
    return this.#listings.page(range, options);
  }

  /** As `listPage`, without values. */
  keysPage(range: KeyRange, options: PageOptions = {}): Promise<Page<KeyHead>> {
    return this.#listings.keysPage(range, options);
  }

  /** A transaction that only reads takes a level and is not written to the log; of one that writes they are not looked at. */
  async txn(transaction: Transaction, options: TransactionOptions = {}): Promise<TransactionResult> {
    return await about("txn", undefined, async () => {
      checkTransaction(transaction);
      checkTransactionOptions(options);
      const body = jsonBody(transactionToWire(transaction));
      const call = { method: "POST", path: "/txn", body } as const;
      const answer = isReadOnly(transaction) ? this.#readTxn(body, options) : this.#link.write(call, options);
      return transactionResultOf(jsonAt(await answer));
    });
  }

  /** As `txn`, with the JSON of `POST /txn` and that of its answer. */
  async txnJson(transaction: string, options: WriteOptions = {}): Promise<JsonObject> {
    return await about("txnJson", undefined, async () => {
      checkBytes("the transaction", transaction);
      checkTransactionOptions(options);
      return jsonAt(await this.#link.write({ method: "POST", path: "/txn", body: bytesOf(transaction) }, options));
    });
  }

  /** Forgets what was before this revision. `COMPACTED` when that is done already. */
  async compact(revision: number, options: WriteOptions = {}): Promise<{ compactedRevision: number }> {
    return await about("compact", revision, async () => {
      checkRevision(revision);
      checkWriteOptions("compact", options);
      const call = { method: "POST", path: "/compact", body: jsonBody({ revision: Number(revision) }) } as const;
      const fields = jsonAt(await this.#link.write(call, options));
      return { compactedRevision: numberIn(fields, "compactedRevision") };
    });
  }

  /**
   * The changes of a key or a range from now on, in order, none missed and none twice; it resumes by itself, on any
   * endpoint.
   */
  watch<Result extends Watch = Watch>(watched: Watched, options?: WatchOptions): Result;
  /**
   * What a test double has to be: an async generator will do. Calls always get the first signature. That one is generic
   * so that a double need not match its result: TypeScript ignores type parameters when it compares overloads. This
   * one has the same type parameter, or the parameters of a double would not be inferred.
   */
  watch<_Result extends Watch = Watch>(
    watched: Watched,
    options?: WatchOptions,
  ): AsyncGenerator<Change, void, void> & Partial<Pick<Watch, "started">>;
  watch(watched: Watched, options: WatchOptions = {}): Watch {
    return watch(this.#link, watched, options);
  }

  /** Resolves when this one holds the lock, which goes in the order of those who asked. */
  async lock(name: string, options: QueueOptions = {}): Promise<Lock> {
    return await lock(this, this.#link, name, options);
  }

  /** Resolves when this one leads. */
  async elect(name: string, options: ElectionOptions = {}): Promise<Leadership> {
    return await elect(this, this.#link, name, options);
  }

  /** The values of a cache group. */
  cache(group: string): CachedValues {
    checkName("the group", group);
    return new CachedValues(this.#link, group);
  }

  /** Who leads in an election; undefined when nobody stands for it. */
  async leaderOf(name: string): Promise<Leader | undefined> {
    return await about("leaderOf", name, () => leaderOf(this, name));
  }

  /** A backup of all keys and leases at one revision, while writes go on. */
  async snapshot(options: SnapshotOptions = {}): Promise<Snapshot> {
    return await about("snapshot", undefined, async () => {
      checkSnapshotOptions(options);
      return await openSnapshot(this.#link, options);
    });
  }

  /** What one node says of itself: `GET /status` at that endpoint and nowhere else. */
  async status(endpoint: URL, options: CallOptions = {}): Promise<JsonObject> {
    checkCallOptions("status", options);
    const { signal, timeoutMs } = options;
    const call = { method: "GET", path: "/status", repetition: read, signal, timeoutMs } as const;
    return jsonAt(await this.#caller.callAt(new URL(endpoint), call));
  }

  /** Ends its connections. Calls and watches that are under way fail; leases that it holds are kept alive no more. */
  close(): void {
    this.#caller.close();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.close();
  }

  /** A transaction that changes nothing, whatever its compares say. */
  async #readTxn(body: Uint8Array, options: TransactionOptions): Promise<Answer> {
    checkTransactionReading(options);
    const { signal, timeoutMs, level, maxAgeMs } = options;
    const path = queryOf("/txn", levelPairs({ level, maxAgeMs }));
    return await this.#link.ask({ method: "POST", path, body, ...this.#link.freshness(options), signal, timeoutMs });
  }
}

function undefinedIfMissing(error: Error & { readonly code: string }): undefined {
  if (error.code !== "KEY_NOT_FOUND") throw error;
}
