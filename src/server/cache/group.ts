/**
 * @module
 * What every cache group can do, whatever its source, and what it counts.
 */

import type { Metadata } from "./source.ts";

/** Who asks, and what that means for the answer. */
export interface CacheAsk {
  readonly key: string;
  /** Whether another node asks: it is answered from here, and no third one is asked. */
  readonly isPeer: boolean;
  /** As the request has it. */
  readonly authorization: string | undefined;
  /** How long the caller waits; infinite when it did not say. */
  readonly waitMs: number;
}

export interface CacheAnswer {
  /** Null: the source does not have the key. */
  readonly value: Uint8Array | null;
  /** Of the store, where that is the source; else 0. */
  readonly revision: number;
  /** How long another node may believe it. */
  readonly freshMs: number;
  readonly metadata?: Metadata | null;
}

/** A node's own, since it started; hits and misses are those of its clients. */
export interface GroupCounts {
  /** Answered from memory. */
  readonly hits: number;
  readonly misses: number;
  /** Went to the source. */
  readonly loads: number;
  /** Waited for another's load. */
  readonly deduplicatedLoads: number;
  /** Loads that the source failed. */
  readonly loadErrors: number;
  /** Asked an owner, and were answered. */
  readonly peerLoads: number;
  /** Asked an owner that did not answer, and went to the source instead. */
  readonly peerErrors: number;
  readonly evictions: number;
  readonly entries: number;
  /** Of keys and values in memory. */
  readonly bytes: number;
}

export interface Group {
  readonly counts: GroupCounts;
  /** At once where it is in memory. */
  read(ask: CacheAsk): CacheAnswer | Promise<CacheAnswer>;
  /** At this node alone. */
  forget(key: string): void;
  forgetAll(): void;
}

/** What goes on counting when the settings of a group change. */
export type GroupTally = { -readonly [Count in Exclude<keyof GroupCounts, "entries" | "bytes">]: number };

export function emptyTally(): GroupTally {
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

/** What a request to another node is about. */
export interface PeerAsk {
  readonly group: string;
  readonly key: string;
  /** The caller's, which goes along; undefined when it has sent none. */
  readonly authorization: string | undefined;
}

/** What another node is to forget. */
export interface ForgetAsk extends PeerAsk {
  /** All keys of the group, and not this one alone. */
  readonly isWholeGroup?: true;
}
