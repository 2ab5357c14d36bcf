/**
 * @module
 * A storage for @nestjs/throttler that counts as its own does: each hit expires by itself, and too many start a block.
 * All hits of a key are one value, which changes by compare-and-set. docs/reference/formats.md describes the layout.
 */

import type { NamedEntry } from "../adapters/entries.ts";
import { encodeKeySegment } from "../adapters/folder.ts";
import { type AdapterOptions, adapterPrefixOf } from "../adapters/prefix.ts";
import { withPrivateKeys } from "../adapters/private-keys.ts";
import { checkTimeout } from "../adapters/rate-limit/timeout.ts";
import { Updater } from "../adapters/updater.ts";
import { textOf } from "../base/bytes.ts";
import { messageOf } from "../base/errors/caught.ts";
import { formatValue } from "../base/errors/format-value.ts";
import { warn } from "../base/warn.ts";
import { checkArguments } from "../client/check/arguments.ts";
import { clockOf } from "../client/internals.ts";
import type { StoreClient } from "../client/store-client.ts";
import { badRequest } from "../client/support/call-error.ts";

export interface ThrottlerStorageOptions extends AdapterOptions {
  /** The time limit of each call to the cluster: 1 to 60 000. Default: the client's `timeoutMs`. */
  readonly timeoutMs?: number | undefined;
  /** Admits a request that the cluster fails to count, and warns at most once a minute. Default: false, so it fails. */
  readonly passOnError?: boolean | undefined;
}

/** Fits the interface of the same name in @nestjs/throttler 6. */
export interface ThrottlerStorage {
  /** Counts a request. `ttl` and `blockDuration` are milliseconds. */
  increment(key: string, ttl: number, limit: number, blockDuration: number, name: string): Promise<ThrottlerRecord>;
}

export interface ThrottlerRecord {
  readonly totalHits: number;
  /** In seconds. */
  readonly timeToExpire: number;
  readonly isBlocked: boolean;
  /** In seconds; 0 unless the request is blocked. */
  readonly timeToBlockExpire: number;
}

/** All times are milliseconds since 1970. */
interface Usage {
  /** For each throttler's name, when its hits expire. */
  readonly hits: Readonly<Record<string, readonly number[]>>;
  /** The time that the header `X-RateLimit-Reset` counts down to. */
  readonly resetAt: number;
  readonly blockedUntil?: number | undefined;
}

interface Rule {
  readonly name: string;
  readonly ttlMs: number;
  readonly limit: number;
  readonly blockMs: number;
}

const unused: Usage = { hits: {}, resetAt: 0 };
/** How long a key outlives its last time, since the leader's clock may be ahead. */
const graceMs = 2_000;
const warningPeriodMs = 60_000;
/** A century. It keeps a block "for ever" within the dates that a key's expiry takes. */
const durationMsMax = 100 * 365 * 86_400_000;

/**
 * Returns a storage for `@nestjs/throttler`, whose counts all instances share. The default prefix is `throttler/`.
 *
 * @example
 * ThrottlerModule.forRootAsync({
 *   inject: [BalsaClient],
 *   useFactory: (client) => ({ throttlers: [{ ttl: 60_000, limit: 10 }], storage: throttlerStorage(client) }),
 * });
 */
export function throttlerStorage(client: StoreClient, options?: ThrottlerStorageOptions): ThrottlerStorage {
  checkArguments(arguments, 2, "throttlerStorage(client, options)");
  const prefix = adapterPrefixOf(client, options, {
    adapter: "throttlerStorage",
    prefix: "throttler/",
    others: ["timeoutMs", "passOnError"],
  });
  const timeoutMs = checkTimeout(options?.timeoutMs, "throttlerStorage");
  const { passOnError = false } = options ?? {};
  if (typeof passOnError !== "boolean")
    throw badRequest(`throttlerStorage: passOnError is ${formatValue(passOnError)}, and has to be true or false`);
  const clock = clockOf(client);
  let warnedMs = Number.NEGATIVE_INFINITY;
  const updater = new Updater<Usage>(client, {
    now: () => clock.now(),
    async read(name) {
      const item = await client.get(name, { timeoutMs });
      if (item === undefined) return { name, value: unused, modRevision: 0 };
      return { name, value: JSON.parse(textOf(item.value)) as Usage, modRevision: item.modRevision };
    },
    async write({ name, value }, { modRevision }) {
      const condition = modRevision === 0 ? "absent" : { modRevision };
      await client.put(name, JSON.stringify(value), { condition, expires: expiryOf(value), timeoutMs });
    },
  });

  return {
    async increment(key, ttl, limit, blockDuration, name) {
      const rule = {
        name,
        ttlMs: Math.min(numberOf("ttl", ttl), durationMsMax),
        limit: numberOf("limit", limit),
        blockMs: Math.min(numberOf("blockDuration", blockDuration), durationMsMax),
      };
      let record: ThrottlerRecord | undefined;
      const change = (current: NamedEntry<Usage>): NamedEntry<Usage> => {
        const counted = count(current.value, rule, clock.now());
        record = counted.record;
        return counted.usage === current.value ? current : { name: current.name, value: counted.usage };
      };
      const update = { isExpected: () => true, change };
      const storedKey = prefix + encodeKeySegment(key);
      try {
        await withPrivateKeys("throttlerStorage", prefix, () => updater.update(storedKey, update));
        return record as ThrottlerRecord;
      } catch (cause) {
        if (!passOnError) throw cause;
        if (clock.monotonic() - warnedMs >= warningPeriodMs) {
          warnedMs = clock.monotonic();
          warn(`requests are admitted without a limit, because of passOnError: ${messageOf(cause)}`);
        }
        return { totalHits: 0, timeToExpire: Math.ceil(rule.ttlMs / 1000), isBlocked: false, timeToBlockExpire: 0 };
      }
    },
  };
}

/** Counts one request. A request that changes nothing returns the same `usage`, and so costs no write. */
function count(usage: Usage, rule: Rule, now: number): { readonly usage: Usage; readonly record: ThrottlerRecord } {
  const { name, ttlMs, limit, blockMs } = rule;
  const secondsUntil = (time: number): number => Math.ceil((time - now) / 1000);
  const resetAt = usage.resetAt > now ? usage.resetAt : now + ttlMs;
  const hasBlockEnded = blockMs > 0 && usage.blockedUntil !== undefined && usage.blockedUntil <= now;
  const hits = hasBlockEnded ? [] : (usage.hits[name] ?? []).filter((expiry) => expiry > now);
  let blockedUntil = hasBlockEnded ? undefined : usage.blockedUntil;

  const isCounted = blockMs > 0 ? blockedUntil === undefined : hits.length < limit;
  if (isCounted) hits.push(now + ttlMs);
  if (isCounted && blockMs > 0 && hits.length > limit) blockedUntil = now + blockMs;

  // Without a block duration, a request over the limit is rejected until the oldest hit expires.
  const isOverLimit = blockMs <= 0 && !isCounted;
  const oldest = hits.reduce((first, expiry) => Math.min(first, expiry), hits[0] ?? resetAt);
  const retryAt = blockMs > 0 ? blockedUntil : isOverLimit ? oldest : undefined;
  const isChanged = isCounted || resetAt !== usage.resetAt;
  return {
    usage: isChanged ? { hits: { ...usage.hits, [name]: hits }, resetAt, blockedUntil } : usage,
    record: {
      totalHits: hits.length + (isOverLimit ? 1 : 0),
      timeToExpire: secondsUntil(resetAt),
      isBlocked: retryAt !== undefined,
      timeToBlockExpire: retryAt === undefined ? 0 : secondsUntil(retryAt),
    },
  };
}

function expiryOf({ hits, resetAt, blockedUntil = 0 }: Usage): Date {
  const times = [resetAt, blockedUntil, ...Object.values(hits).flat()];
  return new Date(times.reduce((last, time) => Math.max(last, time)) + graceMs);
}

/** Also takes a number as text, as read from a variable: the guard does not convert it. */
function numberOf(name: string, value: unknown): number {
  const number = typeof value === "string" && value.trim() !== "" ? Number(value) : value;
  if (typeof number === "number" && !Number.isNaN(number)) return number;
  throw badRequest(`throttlerStorage: ${name} is ${formatValue(value)}, and has to be a number`);
}
