/**
 * @module
 * The interface and counters of a cache group, whatever its source.
 */

import type { ValueMetadata } from "./source.ts";

/** A read of one key from a group. */
export interface CacheRead {
  readonly key: string;
  /** Whether the request comes from another node. It is then served here, and never forwarded to a third. */
  readonly isPeer: boolean;
  /** The request's `Authorization` value. */
  readonly authorization: string | undefined;
  /** How long the caller waits; infinite if it set no timeout. */
  readonly waitMs: number;
}

export interface CacheResponse {
  /** Null: the source does not have the key. */
  readonly value: Uint8Array | null;
  /** The store's revision if the store is the source; otherwise 0. */
  readonly revision: number;
  /** How long another node may cache it. */
  readonly freshMs: number;
  readonly metadata?: ValueMetadata | null;
}

/** One node's counters since it started. Hits and misses count only its clients' reads. */
export interface GroupCounts {
  /** Reads served from memory. */
  readonly hits: number;
  readonly misses: number;
  /** Loads from the source. */
  readonly loads: number;
  /** Reads that shared a load in flight. */
  readonly deduplicatedLoads: number;
  /** Loads from the source that failed. */
  readonly loadErrors: number;
  /** Loads that the key's owner served. */
  readonly peerLoads: number;
  /** Loads that fell back to the source because the owner did not respond. */
  readonly peerErrors: number;
  readonly evictions: number;
  readonly entries: number;
  /** The size of the keys and values in memory. */
  readonly bytes: number;
}

export interface CacheGroup {
  readonly counts: GroupCounts;
  /** Synchronous if the value is in memory. */
  read(request: CacheRead): CacheResponse | Promise<CacheResponse>;
  /** Invalidates the key at this node only. */
  invalidate(key: string): void;
  invalidateAll(): void;
}

/** The counters that survive a change of the group's settings. */
export type GroupCounters = { -readonly [Count in Exclude<keyof GroupCounts, "entries" | "bytes">]: number };

export function emptyCounters(): GroupCounters {
  return {
    hits: 0,
    misses: 0,
    loads: 0,
    deduplicatedLoads: 0,
    loadErrors: 0,
    peerLoads: 0,
    peerErrors: 0,
    evictions: 0,
  };
}

export interface CacheMember {
  readonly id: string;
  /** `host:port`. */
  readonly httpAddr: string;
}

/** A cache request to another node. */
export interface PeerRequest {
  readonly group: string;
  readonly key: string;
  /** The caller's value, which is forwarded; undefined if it sent none. */
  readonly authorization: string | undefined;
}

/** An invalidation for another node. */
export interface InvalidateRequest extends PeerRequest {
  /** Invalidates all keys of the group, not only this one. */
  readonly isWholeGroup?: true;
}
