/**
 * @module
 * The pauses of a queue and of its groups, with their ends.
 */

import { decodeUtf8 } from "../../base/bytes.ts";
import { typeWithExpiries } from "../../base/http/listing-end.ts";
import { pausedKey, pauseFolder } from "../../base/queue-format.ts";
import { parseItem } from "../api/item.ts";
import { Listings } from "../api/listing.ts";
import type { ClusterLink } from "../call/cluster-link.ts";
import { readPauseEnd } from "../recipes/queue/group-status.ts";
import { decodeName } from "../recipes/queue/options/ordering-key.ts";
import type { QueueSummary } from "./queues.ts";
import type { Named } from "./scan.ts";

export interface GroupPause {
  readonly group: string;
  /** In Unix milliseconds; Infinity for a pause without an end. */
  readonly endMs: number;
}

export interface TimedQueue extends QueueSummary {
  /** When the queue's pause ends, in Unix milliseconds. Undefined unless it has a timed one. */
  readonly pauseEndMs: number | undefined;
}

export async function addPauseEnd(link: ClusterLink, queue: QueueSummary): Promise<TimedQueue> {
  const endMs = queue.isPaused ? await readPauseEnd(link, queue.prefix + pausedKey) : undefined;
  return { ...queue, pauseEndMs: Number.isFinite(endMs) ? endMs : undefined };
}

/** In the order of their keys, which hold the ids in base64url. A node rejects a `limit` above 10 000. */
export async function* groupPauses(link: ClusterLink, { prefix }: Named, limit?: number): AsyncGenerator<GroupPause> {
  const folder = prefix + pauseFolder;
  const shape = { call: "list", values: true, parse: parseItem, accept: typeWithExpiries } as const;
  for await (const { key, expires } of new Listings(link).stream({ prefix: folder }, { limit }, shape)) {
    const group = decodeName(decodeUtf8(key)?.slice(folder.length));
    if (group !== undefined) yield { group, endMs: expires?.getTime() ?? Number.POSITIVE_INFINITY };
  }
}

export function loadGroupPauses(link: ClusterLink, queue: Named, limit: number): Promise<GroupPause[]> {
  return Array.fromAsync(groupPauses(link, queue, limit));
}
