/**
 * @module
 * The interface of a cache source other than the store.
 */

import type { Loaded } from "../../base/cache/read-through.ts";
import { BalsaError } from "../../base/errors/balsa-error.ts";

export const defaultContentType = "application/octet-stream";

/** What an origin stated about a value, as far as the group's options pass it on. */
export interface ValueMetadata {
  readonly contentType?: string | undefined;
  /** When the value's age was 0, by `performance.now()`. */
  readonly createdAtMs?: number | undefined;
  /** Whether shared caches must not store it. */
  readonly isPrivate?: boolean;
}

export interface CachedContent extends ValueMetadata {
  readonly bytes: Uint8Array;
}

/** Loads a key. The value is null when there is no such key. Rejects with SOURCE_FAILED, FORBIDDEN or TIMEOUT. */
export type CacheLoader = (key: string) => Promise<Loaded<CachedContent>>;

/** `bytes` is null if there is no such key. */
export function loadedOf(bytes: Uint8Array | null, metadata: ValueMetadata = {}): Loaded<CachedContent> {
  if (bytes === null) return { value: null, bytes: 0 };
  return { value: { bytes, ...metadata }, bytes: bytes.length + (metadata.contentType?.length ?? 0) };
}

export function sourceFailed(detail: string): BalsaError {
  return new BalsaError("SOURCE_FAILED", detail);
}

export function sourceTooSlow(timeoutMs: number): BalsaError {
  return new BalsaError("TIMEOUT", `the source of the group did not respond within ${timeoutMs} ms`);
}
