/**
 * @module
 * Warns of a keyv store's failures. keyv and cache-manager hide them, so an outage would look like an empty cache.
 */

import { BalsaError } from "../base/errors/balsa-error.ts";
import { isError } from "../base/errors/caught.ts";
import { warn } from "../base/warn.ts";
import { clockOf } from "../client/internals.ts";
import type { StoreClient } from "../client/store-client.ts";

const intervalMs = 60_000;

/** The time of the last warning for each error code. All stores of a client share it, since an app may create many. */
const lastWarnings = new WeakMap<StoreClient, Map<string, number>>();

/** Omits the error's message, which may contain a key or a value. */
export function warnOfFailedCall(client: StoreClient, method: string, cause: unknown): void {
  const name = isError(cause) ? cause.name : "an error";
  const code = cause instanceof BalsaError ? cause.code : name;
  const times = lastWarnings.get(client) ?? new Map<string, number>();
  const now = clockOf(client).now();
  const last = times.get(code);
  // The clock may have been set back.
  if (last !== undefined && Math.abs(now - last) < intervalMs) return;
  lastWarnings.set(client, times.set(code, now));
  warn(
    `keyvStore: ${method} failed with ${code}. keyv and cache-manager may hide such errors: a failed read then looks ` +
      "like a missing entry, and a failed write goes unnoticed. This warning appears at most once a minute",
  );
}
