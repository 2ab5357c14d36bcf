/**
 * @module
 * The options for a put's expiry that programs bring from Redis and Workers KV.
 */

import { formatValue } from "../../base/errors/format-value.ts";
import { badRequest } from "../support/call-error.ts";
import { checkFlag, numeric } from "./value.ts";

type Lifetime = { readonly [Name in "ttl" | "ttlMs" | "lease" | "expires"]?: unknown };

interface Aliases {
  readonly KEEPTTL?: unknown;
  readonly keepTtl?: unknown;
  readonly expirationTtl?: unknown;
}

export interface AliasedExpiry {
  readonly keepExpiry?: boolean;
  readonly expiresInMs?: number;
}

export const expiryAliases: readonly (keyof Aliases)[] = ["KEEPTTL", "keepTtl", "expirationTtl"];

/** A thousand years. */
const secondsMax = 1_000 * 365 * 86_400;

export function hasLifetime({ ttl, ttlMs, lease, expires }: Lifetime): boolean {
  return (ttl ?? ttlMs ?? lease ?? expires) !== undefined;
}

export function checkExpiryAliases(options: Lifetime & Aliases & { readonly keepExpiry?: unknown }): void {
  const { KEEPTTL, keepTtl, keepExpiry, expirationTtl = null } = options;
  const keeps = Boolean(KEEPTTL || keepTtl);
  if (!keeps && expirationTtl === null) return;
  checkFlag("KEEPTTL", KEEPTTL);
  checkFlag("keepTtl", keepTtl);
  const alias = KEEPTTL ? "KEEPTTL" : keeps ? "keepTtl" : "expirationTtl";
  if (hasLifetime(options)) throw badRequest(`${alias} excludes ttl, ttlMs, lease and expires`);
  if (keeps && keepExpiry === false) throw badRequest(`${alias} contradicts keepExpiry: false`);
  if (expirationTtl === null) return;
  if (keeps || keepExpiry) throw badRequest(`${keeps ? alias : "keepExpiry"} excludes expirationTtl`);
  const seconds = numeric(expirationTtl);
  if (typeof seconds !== "number" || !(seconds > 0 && seconds <= secondsMax))
    throw badRequest(
      `expirationTtl is ${formatValue(expirationTtl)}, and takes seconds above 0, up to 1000 years; omit it for no expiry`,
    );
}

/** Takes checked options. */
export function aliasedExpiryOf({ KEEPTTL, keepTtl, expirationTtl }: Lifetime & Aliases): AliasedExpiry {
  if (expirationTtl) return { expiresInMs: Math.ceil(Number(expirationTtl) * 1000) };
  return { keepExpiry: Boolean(KEEPTTL || keepTtl) };
}
