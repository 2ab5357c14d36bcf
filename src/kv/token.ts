/**
 * @module
 * A token's document in the cluster metadata. It holds a hash of the secret, never the secret.
 *
 * `[version, SHA-256 of the secret, expiry in Unix milliseconds or 0, observe, admin, read prefixes, write prefixes]`
 */

import type { ResultCodec } from "./machine/idempotency.ts";
import type { Permissions } from "./permission.ts";
import { isBytes } from "./rows/bytes.ts";

export interface Token {
  readonly hash: Uint8Array;
  /** The expiry in Unix milliseconds, which each node compares with its own clock; 0: never expires. */
  readonly endsAtMs: number;
  readonly permissions: Permissions;
}

const version = 1;
export const tokenHashBytes = 32;

export function tokenToWire({ hash, endsAtMs, permissions }: Token): unknown[] {
  const { read, write, observe, admin } = permissions;
  return [version, hash, endsAtMs, observe, admin, read, write];
}

/** Undefined for a malformed document, which then authenticates no client. */
export function decodeToken(value: Uint8Array, codec: Pick<ResultCodec, "decode">): Token | undefined {
  try {
    return tokenFromWire(codec.decode(value));
  } catch {
    return undefined;
  }
}

function tokenFromWire(wire: unknown): Token | undefined {
  if (!Array.isArray(wire) || wire.length !== 7) return undefined;
  const [found, hash, endsAtMs, observe, admin, read, write]: unknown[] = wire;
  if (found !== version || !isBytes(hash) || hash.length !== tokenHashBytes || typeof endsAtMs !== "number")
    return undefined;
  if (!arePrefixes(read) || !arePrefixes(write)) return undefined;
  return { hash, endsAtMs, permissions: { read, write, observe: observe === true, admin: admin === true } };
}

function arePrefixes(value: unknown): value is readonly Uint8Array[] {
  return Array.isArray(value) && value.every(isBytes);
}
