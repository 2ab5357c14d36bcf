/**
 * @module
 * The options for a put's expiry that programs bring from Redis and Workers KV.
 */

import { isWholeNumber } from "./value.ts";

type Lifetime = { readonly [Name in "ttl" | "ttlMs" | "lease" | "expires"]?: unknown };

interface Aliases {
  readonly KEEPTTL?: unknown;
  readonly keepTtl?: unknown;
  readonly expirationTtl?: unknown;
}

export interface AliasedExpiry {
  /** The aliases that apply. The others count as unknown options, which are ignored with a warning. */
  readonly names: readonly (keyof Aliases)[];
  readonly keepExpiry?: boolean;
  readonly expiresInMs?: number;
}

/** A thousand years. Programs pass larger numbers, and 0, for "never". */
const secondsMax = 1_000 * 365 * 86_400;

export function hasLifetime({ ttl, ttlMs, lease, expires }: Lifetime): boolean {
  return (ttl ?? ttlMs ?? lease ?? expires) !== undefined;
}

/** Undefined if no alias applies. */
export function aliasedExpiryOf(options: Lifetime & Aliases): AliasedExpiry | undefined {
  const { KEEPTTL, keepTtl, expirationTtl } = options;
  if (hasLifetime(options)) return undefined;
  const seconds = typeof expirationTtl === "number" || isWholeNumber(expirationTtl) ? Number(expirationTtl) : 0;
  if (seconds > 0 && seconds <= secondsMax) return { names: ["expirationTtl"], expiresInMs: Math.ceil(seconds * 1000) };
  if (KEEPTTL === undefined && keepTtl === undefined) return undefined;
  return { names: ["KEEPTTL", "keepTtl"], keepExpiry: Boolean(KEEPTTL) || Boolean(keepTtl) };
}
