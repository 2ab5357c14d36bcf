/**
 * @module
 * The entry point of `balsa/better-auth`: Better Auth's secondary storage. Values record their end as counters do, so
 * every method works on every key. docs/reference/formats.md describes the layout.
 */

import { textOf } from "../../base/bytes.ts";
import { BalsaError } from "../../base/errors/balsa-error.ts";
import { formatValue } from "../../base/errors/format-value.ts";
import type { KeyValue } from "../../client/api/key-values.ts";
import { numeric } from "../../client/check/value.ts";
import { clockOf } from "../../client/internals.ts";
import type { StoreClient } from "../../client/store-client.ts";
import { badRequest, withoutCall } from "../../client/support/call-error.ts";
import { Combiner } from "../combiner.ts";
import { hashText } from "../folder.ts";
import { type AdapterOptions, adapterPrefixOf } from "../prefix.ts";
import { withPrivateKeys } from "../private-keys.ts";
import { expiryOf, WindowCounters, windowEndFrom } from "../rate-limit/window-counters.ts";
import { isConflict } from "../updater.ts";

/** Fits Better Auth's interface of the same name. Each `ttl` is in seconds. */
export interface SecondaryStorage {
  /** Null if the key is absent or has expired. */
  get(this: void, key: string): Promise<string | null>;
  /** Without a `ttl`, the value never expires. With 0 or less, it has expired at once. */
  set(this: void, key: string, value: string, ttl?: number): Promise<void>;
  delete(this: void, key: string): Promise<void>;
  /** Of concurrent callers in all processes, one gets the value. */
  getAndDelete(this: void, key: string): Promise<string | null>;
  /** Adds 1, and resolves with the count. The counter ends `ttl` after its first increment. */
  increment(this: void, key: string, ttl: number): Promise<number>;
}

const adapter = "secondaryStorage";

/**
 * Returns the `secondaryStorage` of Better Auth, for its sessions, one-time codes and rate limits. Keys are hashed, and
 * values are stored as they are. The default prefix is `better-auth/`.
 *
 * @example
 * const session = { storeSessionInDatabase: true }; // Otherwise revokeOtherSessions can miss a session.
 * const auth = betterAuth({ database, session, secondaryStorage: secondaryStorage(client) });
 */
export function secondaryStorage(client: StoreClient, options?: AdapterOptions): SecondaryStorage {
  const prefix = adapterPrefixOf(client, options, { adapter, prefix: "better-auth/" });
  const clock = clockOf(client);
  const reads = new Combiner<KeyValue | undefined>(clock);
  const counters = new WindowCounters(client, {});

  const withKey = <T>(name: string, work: (key: string) => Promise<T>): Promise<T> =>
    withPrivateKeys(adapter, prefix, () => work(prefix + hashText(checkText("key", name))));

  const read = async (key: string): Promise<KeyValue | undefined> => {
    const { result } = await reads.join(key, () => client.get(key));
    return result !== undefined && windowEndFrom(result.expires) > clock.now() ? result : undefined;
  };

  const take = async (key: string): Promise<KeyValue | undefined> => {
    for (let found = await read(key); found !== undefined; found = await read(key)) {
      try {
        await client.delete(key, { condition: { modRevision: found.modRevision } });
        return found;
      } catch (cause) {
        if (!isConflict(cause)) throw cause;
      }
    }
    return undefined;
  };

  return {
    get: (name) => withKey(name, async (key) => textOrNull(await read(key))),
    getAndDelete: (name) => withKey(name, async (key) => textOrNull(await take(key))),
    set: (name, value, ttl) =>
      withKey(name, async (key) => {
        const end = clock.now() + millisecondsOf(ttl ?? Number.POSITIVE_INFINITY);
        await client.put(key, checkText("value", value), { expires: expiryOf(end) }).catch(explainTooLarge);
      }),
    delete: (name) =>
      withKey(name, async (key) => {
        await client.delete(key);
      }),
    increment: (name, ttl) => withKey(name, async (key) => (await counters.add(key, 1, millisecondsOf(ttl))).count),
  };
}

function explainTooLarge(cause: unknown): never {
  if (!(cause instanceof BalsaError && cause.code === "VALUE_TOO_LARGE")) throw cause;
  throw new BalsaError(
    cause.code,
    `${withoutCall(cause)}. Each session holds a copy of its user: store a large field, such as an image, elsewhere, ` +
      "or raise the nodes' valueBytesMax (--value-bytes-max)",
    cause.outcome,
  );
}

function textOrNull(found: KeyValue | undefined): string | null {
  return found === undefined ? null : textOf(found.value);
}

/** The error does not quote what was given, which may be a credential. */
function checkText(what: string, given: unknown): string {
  if (typeof given !== "string") throw badRequest(`the ${what} has to be a string`);
  return given;
}

function millisecondsOf(ttl: number): number {
  const seconds = numeric(ttl);
  if (typeof seconds !== "number" || Number.isNaN(seconds))
    throw badRequest(`ttl is ${formatValue(ttl)}, and has to be a number of seconds`);
  return Math.max(0, Math.ceil(seconds * 1_000));
}
