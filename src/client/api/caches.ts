/**
 * @module
 * Reads the values of cache groups, and manages the groups.
 */

import { type KeyLike, textOf } from "../../base/bytes.ts";
import { formatValue } from "../../base/errors/format-value.ts";
import { type Duration, toPlainDuration } from "../../base/json/duration.ts";
import { isObject, type JsonObject } from "../../base/json/object.ts";
import { type CallOptions, idempotent, type WriteOptions } from "../call/call.ts";
import { type ClusterLink, expectJson, expectStatus, jsonBody } from "../call/cluster-link.ts";
import { errorOf } from "../call/response.ts";
import { checkArguments } from "../check/arguments.ts";
import { checkCallOptions, checkWriteOptions } from "../check/call-options.ts";
import { checkOptions } from "../check/options.ts";
import { checkKey, checkName, numeric } from "../check/value.ts";
import { cachePath, jsonField } from "../support/bytes.ts";
import { badRequest, runCall } from "../support/call-error.ts";
import { arrayIn } from "./item.ts";
import { undefinedIfMissing } from "./key-values.ts";

/** Where the values of a group come from. */
export type CacheSource =
  | { readonly store: { readonly prefix: KeyLike } }
  /** A base URL that ends in `/`. The nodes must allow it as an origin. */
  | { readonly origin: { readonly url: string } };

/** Durations are written as `"30s"`. */
export interface CacheGroupOptions {
  readonly source: CacheSource;
  /** The memory limit for keys and values on each node. Default 64 MiB. */
  readonly bytesMax?: number | undefined;
  /** How long a value is fresh. Default: until it is invalidated. */
  readonly ttl?: Duration | undefined;
  /** How long an expired value may still be served while it is reloaded. */
  readonly staleWhileRevalidate?: Duration | undefined;
  /** The time limit for loading from the source. Default `"5s"`. */
  readonly timeout?: Duration | undefined;
  /** Keeps an origin's responses only as long as RFC 9111 allows a shared cache; default false. */
  readonly followCacheControl?: boolean | undefined;
  /** Serves values with the origin's `Content-Type`; default false. */
  readonly passContentType?: boolean | undefined;
}

export interface TypedValue {
  readonly value: Uint8Array;
  /** The origin's content type if the group has `passContentType`; otherwise `application/octet-stream`. */
  readonly contentType: string;
}

/** A group's settings, and its counters on the node that responded. */
export interface CacheGroupStatus {
  readonly name: string;
  readonly [field: string]: unknown;
}

/** The values of one group. */
export class CachedValues {
  readonly #link: ClusterLink;
  readonly #group: string;

  constructor(link: ClusterLink, group: string) {
    this.#link = link;
    this.#group = group;
  }

  /**
   * Returns the value, or undefined if the source does not have the key.
   *
   * @example
   * const bytes = await client.cache("images").get("logo.png");
   */
  async get(key: KeyLike, options: CallOptions = {}): Promise<Uint8Array | undefined> {
    checkArguments(arguments, 2, "get(key, options)");
    return (await this.#get("cache.get", key, options))?.value;
  }

  /**
   * Like `get`, with the value's media type.
   *
   * @example
   * const logo = await client.cache("images").getWithType("logo.png");
   * console.log(logo?.contentType); // image/png
   */
  async getWithType(key: KeyLike, options: CallOptions = {}): Promise<TypedValue | undefined> {
    checkArguments(arguments, 2, "getWithType(key, options)");
    return await this.#get("cache.getWithType", key, options);
  }

  async #get(method: string, key: KeyLike, options: CallOptions): Promise<TypedValue | undefined> {
    return await runCall(method, key, async () => {
      checkKey(key);
      checkCallOptions(method, options);
      const response = await this.#link.get(cachePath(this.#group, key), options, { waits: true });
      const contentType = response.headers.get("content-type") ?? "application/octet-stream";
      return response.status === 200 ? { value: response.body, contentType } : undefinedIfMissing(errorOf(response));
    });
  }

  /**
   * Returns the value as text. Throws a TypeError if it is not UTF-8.
   *
   * @example
   * const html = await client.cache("pages").getText("index.html");
   */
  async getText(key: KeyLike, options: CallOptions = {}): Promise<string | undefined> {
    checkArguments(arguments, 2, "getText(key, options)");
    const value = await this.get(key, options);
    try {
      return value && textOf(value);
    } catch (cause) {
      throw new TypeError(`cache.getText(${formatValue(key)}): the value is not UTF-8`, { cause });
    }
  }

  /**
   * Invalidates a key, and resolves when no node has the old value. Groups backed by the store do this automatically.
   *
   * @example
   * await client.cache("pages").forget("index.html");
   */
  async forget(key: KeyLike, options: CallOptions = {}): Promise<void> {
    checkArguments(arguments, 2, "forget(key, options)");
    await runCall("cache.forget", key, async () => {
      checkKey(key);
      checkCallOptions("cache.forget", options);
      const { signal, timeoutMs } = options;
      const call = { method: "DELETE", path: cachePath(this.#group, key), retryPolicy: idempotent } as const;
      expectStatus(await this.#link.call({ ...call, signal, timeoutMs, waits: true }), 204);
    });
  }
}

/** The cluster's cache groups. An unknown group fails with `NO_SUCH_GROUP`. */
export class Caches {
  readonly #link: ClusterLink;

  constructor(link: ClusterLink) {
    this.#link = link;
  }

  /**
   * Lists all groups.
   *
   * @example
   * for (const group of await client.caches.list()) console.log(group.name);
   */
  async list(options: CallOptions = {}): Promise<readonly CacheGroupStatus[]> {
    checkArguments(arguments, 1, "caches.list(options)");
    return await runCall("caches.list", undefined, async () => {
      checkCallOptions("caches.list", options);
      return arrayIn(expectJson(await this.#link.get("/cache", options)), "groups").map(statusOf);
    });
  }

  /**
   * Returns one group's settings and counters.
   *
   * @example
   * const group = await client.caches.get("users");
   */
  async get(name: string, options: CallOptions = {}): Promise<CacheGroupStatus> {
    checkArguments(arguments, 2, "caches.get(name, options)");
    return await runCall("caches.get", name, async () => {
      checkCallOptions("caches.get", options);
      return statusOf(expectJson(await this.#link.get(groupPath(name), options)));
    });
  }

  /**
   * Creates or changes the group on all nodes. A changed group starts empty.
   *
   * @example
   * await client.caches.put("users", { source: { store: { prefix: "users/" } }, ttl: "5m" });
   */
  async put(name: string, group: CacheGroupOptions, options: WriteOptions = {}): Promise<void> {
    checkArguments(arguments, 3, "caches.put(name, group, options)");
    await runCall("caches.put", name, async () => {
      const body = jsonBody(groupToWire(group));
      checkWriteOptions("caches.put", options);
      const response = await this.#link.write({ method: "PUT", path: groupPath(name), body }, options);
      if (response.status !== 201) expectStatus(response, 204);
    });
  }

  /**
   * Deletes the group on all nodes.
   *
   * @example
   * await client.caches.delete("users");
   */
  async delete(name: string, options: WriteOptions = {}): Promise<void> {
    checkArguments(arguments, 2, "caches.delete(name, options)");
    await runCall("caches.delete", name, async () => {
      checkWriteOptions("caches.delete", options);
      expectStatus(await this.#link.write({ method: "DELETE", path: groupPath(name) }, options), 204);
    });
  }
}

/** Throws a BalsaError `BAD_REQUEST` for an invalid name. */
function groupPath(name: string): string {
  checkName("the group", name);
  return `/cache/${encodeURIComponent(name)}`;
}

/** Checks only the source; the node validates the other fields. */
function groupToWire(group: CacheGroupOptions): object {
  if (!isObject(group) || !isObject(group.source))
    throw badRequest(`the group is ${formatValue(group)}, and needs a source`);
  const { source } = group;
  const fields = {
    ...group,
    bytesMax: numeric(group.bytesMax),
    ttl: toPlainDuration(group.ttl),
    staleWhileRevalidate: toPlainDuration(group.staleWhileRevalidate),
    timeout: toPlainDuration(group.timeout),
  };
  if (!("store" in source)) return fields;
  const { store } = source;
  checkOptions("the source", source, { known: ["store"] });
  if (isObject(store)) checkOptions("source.store", store, { known: ["prefix"] });
  return { ...fields, source: { store: isObject(store) ? jsonField("prefix", store.prefix) : store } };
}

function statusOf(value: unknown): CacheGroupStatus {
  const fields: JsonObject = isObject(value) ? value : {};
  return { ...fields, name: String(fields["name"]) };
}
