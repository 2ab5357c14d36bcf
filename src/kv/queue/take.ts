/**
 * @module
 * The command by which a queue's worker acknowledges finished items and takes due ones, since cluster version 10.
 *
 * It reads and writes the ordinary keys that docs/reference/formats.md lists. Adding, failing and backoff are
 * transactions of the client, so they can change without a cluster version.
 */

import { queuesPrefix } from "../../base/queue-format.ts";
import { bytesOfName, keyName } from "../rows/keys.ts";
import type { LeaseId } from "../rows/lease-id.ts";

/** The slots of one command. */
export const takeSlotsMax = 256;
/** The highest limit on a queue's running items. */
export const runningLimitMax = 10_000;

/** A slot that the worker has free. */
export interface FreeSlot {
  readonly slot: number;
  /** The fence of the item that has finished in it; 0 for none. */
  readonly finished: number;
}

/** All takes with a rate together take at most `max` items in a window of `perMs`. Both are at least 1. */
export interface TakeRate {
  readonly max: number;
  readonly perMs: number;
}

/**
 * A slot that holds an item other than the finished one keeps it, and the result has it again. So a worker that has lost
 * a response repeats the command, and no item is acknowledged or taken twice.
 */
export interface Take {
  /** The queue's name as it appears in its keys. It has no slash, and neither has `worker`. */
  readonly queue: Uint8Array;
  readonly worker: Uint8Array;
  /** The lease of the worker's key. */
  readonly leaseId: LeaseId;
  /** The worker's clock, in milliseconds since 1970. */
  readonly now: number;
  /** No slot appears twice. */
  readonly slots: readonly FreeSlot[];
  /** False only acknowledges. */
  readonly fills: boolean;
  /** Whether one of the items may be a suspect: an item whose last attempt ended with its process. */
  readonly acceptsSuspect: boolean;
  /** The most running items of all workers; 0 for no limit. */
  readonly runningMax: number;
  /** Stored with each running item, as is `backoffMs`. Since cluster version 13, an item's own values win. */
  readonly attemptsMax: number;
  readonly backoffMs: number;
  /** Since cluster version 13. */
  readonly rate?: TakeRate;
}

export interface TakenItem {
  readonly slot: number;
  /** The revision at which it was taken. */
  readonly fence: number;
  /** The value of its key below `running/`. */
  readonly running: Uint8Array;
  /** Null if its key below `item/` was deleted. */
  readonly value: Uint8Array | null;
}

/**
 * Why the command took no more items. `bound`: it reached a bound on its work, and the worker should repeat it. The
 * positions in this list are stored.
 */
export const takeEnds = ["full", "empty", "paused", "limit", "bound", "rate"] as const;

export interface TakeResult {
  readonly end: (typeof takeEnds)[number];
  /** If `end` is `empty`, the time at which the next delayed item is due. Otherwise, or if there is none, 0. */
  readonly nextTime: number;
  /**
   * The cluster time until a window ends: the queue's if `end` is `rate`, or the first of a group if it is `empty`. With
   * `empty` and `limit`, it also bounds the wait for a cancelled attempt.
   */
  readonly waitMs?: number;
  readonly items: readonly TakenItem[];
}

/** The prefix of all keys that the command reads or changes. */
export function prefixOfQueue({ queue }: Pick<Take, "queue">): Uint8Array {
  return bytesOfName(`${queuesPrefix}${keyName(queue)}/`);
}

const queuesPrefixBytes = bytesOfName(queuesPrefix);
const slash = 0x2f;

/** The prefix of the key's queue. Undefined for a key outside every queue. */
export function queuePrefixOfKey(key: Uint8Array): Uint8Array | undefined {
  const length = queuePrefixLengthOf(key);
  return length === undefined ? undefined : key.subarray(0, length);
}

export function queuePrefixLengthOf(key: Uint8Array): number | undefined {
  for (let at = 0; at < queuesPrefixBytes.length; at++) if (key[at] !== queuesPrefixBytes[at]) return undefined;
  const end = key.indexOf(slash, queuesPrefixBytes.length);
  return end < 0 ? undefined : end + 1;
}
