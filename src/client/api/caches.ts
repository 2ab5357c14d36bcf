/**
 * @module
 * Cache groups: their values, and the groups themselves.
 */

import { type CallOptions, idempotent, type WriteOptions } from "../call/call.ts";
import { type ClusterLink, expectStatus, jsonAt, jsonBody } from "../call/cluster-link.ts";
import { errorOf, isObject, type JsonObject } from "../call/response.ts";
import { checkCallOptions, checkWriteOptions } from "../check/call-options.ts";
import { checkKey, checkName } from "../check/value.ts";
import { cachePath, jsonField, type KeyLike, textOf } from "../support/bytes.ts";
import { about, refusal, shown } from "../support/refusal.ts";
import { arrayIn } from "./item.ts";

/** Where the values of a group come from. */
export type CacheSource =
  | { readonly store: { readonly prefix: KeyLike } }
  /** A folder of an HTTP server, ending in `/`, that the nodes may ask. */
  | { readonly origin: { readonly url: string } };

/** Spans of time are text, as `"30s"`. */
export interface CacheGroupOptions {
  readonly source: CacheSource;
  /** Of keys and values in the memory of each node; default 64 MiB. */
  readonly bytesMax?: number | undefined;
  /** How long a value is fresh; default: until it is forgotten. */
  readonly ttl?: string | undefined;
  /** How long after that it may be served while it is loaded anew. */
  readonly staleWhileRevalidate?: string | undefined;
  /** How long the source may take; default `"5s"`. */
  readonly timeout?: string | undefined;
  /** Keeps an origin's responses only as long as RFC 9111 allows a shared cache; default false. */
  readonly followCacheControl?: boolean | undefined;
  /** Serves values with the origin's `Content-Type`; default false. */
  readonly passContentType?: boolean | undefined;
}

export interface TypedValue {
  readonly value: Uint8Array;
  /** The origin's, if the group has `passContentType`; otherwise `application/octet-stream`. */
  readonly contentType: string;
}

/** A group as the node that answers has it: its settings, and its counters there. */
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

  /** Undefined when the source does not have the key. */
  async get(key: KeyLike, options: CallOptions = {}): Promise<Uint8Array | undefined> {
    return (await this.#get("cache.get", key, options))?.value;
  }

  /**
   * As `get`, with the value's media type.
   *
   * @example
   * const logo = await client.cache("images").getWithType("logo.png");
   * console.log(logo?.contentType); // image/png
   */
  async getWithType(key: KeyLike, options: CallOptions = {}): Promise<TypedValue | undefined> {
    return await this.#get("cache.getWithType", key, options);
  }

  async #get(method: string, key: KeyLike, options: CallOptions): Promise<TypedValue | undefined> {
    return await about(method, key, async () => {
      checkKey(key);
      checkCallOptions(method, options);
      const answer = await this.#link.get(cachePath(this.#group, key), options, { waits: true });
      const contentType = answer.headers.get("content-type") ?? "application/octet-stream";
      if (answer.status === 200) return { value: answer.body, contentType };
      const error = errorOf(answer);
      if (error.code === "KEY_NOT_FOUND") return undefined;
      throw error;
    });
  }

  /** The value as text; throws a TypeError when it is not UTF-8. */
  async getText(key: KeyLike, options: CallOptions = {}): Promise<string | undefined> {
    const value = await this.get(key, options);
    try {
      return value && textOf(value);
    } catch (cause) {
      throw new TypeError(`cache.getText(${shown(key)}): the value is not UTF-8`, { cause });
    }
  }

  /** Resolves when no node has the old value any more. Groups over the store need none of this. */
  async forget(key: KeyLike, options: CallOptions = {}): Promise<void> {
    await about("cache.forget", key, async () => {
      checkKey(key);
      checkCallOptions("cache.forget", options);
      const { signal, timeoutMs } = options;
      const call = { method: "DELETE", path: cachePath(this.#group, key), repetition: idempotent } as const;
      expectStatus(await this.#link.call({ ...call, signal, timeoutMs, waits: true }), 204);
    });
  }
}

/** The groups of the cluster. An unknown one is `NO_SUCH_GROUP`. */
export class Caches {
  readonly #link: ClusterLink;

  constructor(link: ClusterLink) {
    this.#link = link;
  }

  async list(options: CallOptions = {}): Promise<readonly CacheGroupStatus[]> {
    return await about("caches.list", undefined, async () => {
      checkCallOptions("caches.list", options);
      return arrayIn(jsonAt(await this.#link.get("/cache", options)), "groups").map(statusOf);
    });
  }

  async get(name: string, options: CallOptions = {}): Promise<CacheGroupStatus> {
    return await about("caches.get", name, async () => {
      checkCallOptions("caches.get", options);
      return statusOf(jsonAt(await this.#link.get(groupPath(name), options)));
    });
  }

  /** Makes the group on all nodes, or changes it: then it begins empty. */
  async put(name: string, group: CacheGroupOptions, options: WriteOptions = {}): Promise<void> {
    await about("caches.put", name, async () => {
      const body = jsonBody(groupToWire(group));
      checkWriteOptions("caches.put", options);
      const answer = await this.#link.write({ method: "PUT", path: groupPath(name), body }, options);
      if (answer.status !== 201) expectStatus(answer, 204);
    });
  }

  /** Ends the group on all nodes. */
  async delete(name: string, options: WriteOptions = {}): Promise<void> {
    await about("caches.delete", name, async () => {
      checkWriteOptions("caches.delete", options);
      expectStatus(await this.#link.write({ method: "DELETE", path: groupPath(name) }, options), 204);
    });
  }
}

/** Throws a BalsaError `BAD_REQUEST` for what is no name. */
function groupPath(name: string): string {
  checkName("the group", name);
  return `/cache/${encodeURIComponent(name)}`;
}

/** What is wrong with the rest is for the node to say. */
function groupToWire(group: CacheGroupOptions): object {
  if (!isObject(group) || !isObject(group.source)) throw refusal(`the group is ${shown(group)}, and needs a source`);
  const { source } = group;
  if (!("store" in source)) return group;
  const { store } = source;
  return { ...group, source: { store: isObject(store) ? jsonField("prefix", store.prefix) : store } };
}

function statusOf(value: unknown): CacheGroupStatus {
  const fields: JsonObject = isObject(value) ? value : {};
  return { ...fields, name: String(fields["name"]) };
}
