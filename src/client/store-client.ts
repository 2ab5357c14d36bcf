/**
 * @module
 * The client's API, independent of the transport. This last layer adds the connection and the cluster's administration.
 */

// Programs for browsers often do not name this library themselves, and the types would not compile.
/// <reference lib="esnext.disposable" preserve="true" />

import { untraced } from "../base/async/context.ts";
import { isPlain } from "../base/errors/format-value.ts";
import { type JsonObject } from "../base/json/object.ts";
import { CachedValues, Caches } from "./api/caches.ts";
import { Members, type SendRequest } from "./api/members.ts";
import { openSnapshot, type Snapshot, type SnapshotOptions } from "./api/snapshot.ts";
import { Tokens } from "./api/tokens.ts";
import { type CallHooks, type CallOptions, once, read } from "./call/call.ts";
import type { Caller } from "./call/caller.ts";
import { ClusterLink, expectJson, jsonBody, type Platform } from "./call/cluster-link.ts";
import { createCaller } from "./call/member-follower.ts";
import { parseSuccess } from "./call/response.ts";
import { checkArguments, warnOfCallback } from "./check/arguments.ts";
import { checkCallOptions, checkSnapshotOptions } from "./check/call-options.ts";
import { type ClientOptions, checkClientOptions } from "./check/client-options.ts";
import { checkName } from "./check/value.ts";
import { RecipeClient } from "./recipe-client.ts";
import { runCall } from "./support/call-error.ts";
import type { OpenTransaction } from "./transact/open-transaction.ts";
import { transact } from "./transact/transact.ts";
import type { Transport } from "./transport/transport.ts";

/**
 * Every call throws a BalsaError, the reason of its AbortSignal, or a RangeError for an invalid option.
 *
 * A call goes to the node that responded last, then to the next ones until it times out. Reads are always retried.
 * Writes are retried with their request id, or if they certainly were not applied. A BalsaError's `outcome` covers the
 * whole call: it is `not-applied` only if no attempt may have been applied.
 */
export class StoreClient extends RecipeClient implements AsyncDisposable {
  readonly members: Members;
  /** Requires the admin permission, except for `whoami`. */
  readonly tokens: Tokens;
  readonly caches: Caches;
  readonly #caller: Caller;
  readonly #link: ClusterLink;

  /** Throws a RangeError with the code `BAD_REQUEST` for an invalid endpoint list, URL or timeout. */
  constructor(options: ClientOptions, transport: Transport, hooks: CallHooks = {}, platform: Platform = {}) {
    checkClientOptions(options);
    const caller = untraced(() => createCaller(options, transport, hooks));
    const { session = false, repeatWrites = true } = options;
    const link = new ClusterLink(caller, { session, repeatWrites, ...platform });
    super(link);
    this.#caller = caller;
    this.#link = link;
    this.caches = new Caches(this.#link);
    const sendRequest: SendRequest = async (given, method, path, body) => {
      const isRead = method === "GET";
      // A read that is used as a callback gets any first argument.
      const callOptions = isRead && !isPlain(given) ? {} : given;
      checkCallOptions("the call", callOptions);
      const { signal, timeoutMs } = callOptions;
      const bytes = body === undefined ? {} : { body: jsonBody(body) };
      // A membership change waits until a node has caught up.
      const policy = { retryPolicy: isRead ? read : once, waits: !isRead };
      return parseSuccess(await link.call({ method, path, ...bytes, ...policy, signal, timeoutMs }));
    };
    this.members = new Members(sendRequest);
    this.tokens = new Tokens(sendRequest);
  }

  /**
   * Where calls go: the option `endpoints`, or the members' addresses with `followMembers`.
   *
   * @example
   * console.log(client.endpoints.map(({ host }) => host));
   */
  get endpoints(): readonly URL[] {
    return this.#caller.endpoints;
  }

  /**
   * The newest store revision that this client has seen in the current cluster; 0 before the first response.
   *
   * @example
   * await otherClient.get("a", { level: "stale", minRevision: client.revision });
   */
  get revision(): number {
    return this.#link.cluster.revision;
  }

  /**
   * Calls `run`, commits its writes in one transaction, and returns its result. If a key that it has read has changed,
   * `run` is called again, until `timeoutMs`. If it throws, nothing is written.
   *
   * A read of a key that has expired meanwhile, a compaction and a replaced cluster are conflicts too, even if `run`
   * catches the error.
   *
   * After a conflict, a client's calls of `transact` and `update` take turns on the keys and ranges that had changed.
   * Those that only read them share a turn, unless one writes what another reads. A new call joins if it reads such a
   * key first. Once one that only joined ends without writing there, all that only joined go on, and none joins until
   * the next conflict. A slow `run` on a busy key may time out, and the error names the key.
   *
   * A nested `transact` or `update` commits by itself. It gets `BAD_REQUEST` if it writes a key that a repeated `run`
   * has read; in browsers, the calls time out. So may an `update` whose callback awaits either call on its own key.
   *
   * @example
   * await client.transact(async (tx) => {
   *   if (await tx.get("emails/ada@example.com")) throw new Error("the address is taken");
   *   tx.put("emails/ada@example.com", "ada");
   *   tx.putJson("users/ada", { name: "Ada" });
   * });
   */
  async transact<T>(run: (tx: OpenTransaction) => T, options: CallOptions = {}): Promise<Awaited<T>> {
    checkArguments(arguments, 2, "transact(run, options)");
    return await transact(this.#link, run, options);
  }

  /**
   * Returns a handle for the values of a cache group.
   *
   * @example
   * const html = await client.cache("pages").getText("index.html");
   */
  cache(group: string): CachedValues {
    checkArguments(arguments, 1, "cache(group)");
    checkName("the group", group);
    return new CachedValues(this.#link, group);
  }

  /**
   * Streams a backup of all keys and leases at one revision, while writes continue.
   *
   * @example
   * await pipeline(await client.snapshot(), createWriteStream("balsa.backup"));
   */
  async snapshot(options: SnapshotOptions = {}): Promise<Snapshot> {
    checkArguments(arguments, 1, "snapshot(options)");
    return await runCall("snapshot", undefined, async () => {
      checkSnapshotOptions(options);
      return await openSnapshot(this.#link, options);
    });
  }

  /**
   * Returns one node's status: `GET /status` at that endpoint, without failover.
   *
   * @example
   * for (const endpoint of client.endpoints) console.log(await client.status(endpoint));
   */
  async status(endpoint: URL, options: CallOptions = {}): Promise<JsonObject> {
    checkArguments(arguments, 2, "status(endpoint, options)");
    checkCallOptions("status", options);
    const { signal, timeoutMs } = options;
    const call = { method: "GET", path: "/status", retryPolicy: read, signal, timeoutMs } as const;
    return expectJson(await this.#caller.callAt(new URL(endpoint), call));
  }

  /**
   * Closes the connections. Calls and watches in flight fail, and held leases are no longer kept alive.
   *
   * @example
   * client.close();
   */
  close(): void {
    warnOfCallback(arguments, "client.close()");
    this.#caller.close();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.close();
  }
}
