/**
 * @module
 * Lists the keys of a wait queue, and has the errors for a waiter that they do not admit.
 */

import { textOf } from "../../../base/bytes.ts";
import { BalsaError } from "../../../base/errors/balsa-error.ts";
import { type KeyHead, parseKeyHead } from "../../api/item.ts";
import { parsePage } from "../../api/listing.ts";
import type { LockLimits } from "../../call/call.ts";
import { type ClusterLink, expectJson } from "../../call/cluster-link.ts";
import { rangePairs } from "../../call/range.ts";
import type { QueueKey } from "./waiter-key.ts";

/** All keys of a queue at one revision. */
export interface WaiterListing {
  readonly revision: number;
  readonly keys: readonly KeyHead[];
}

export async function listQueue(link: ClusterLink, prefix: string, limits: LockLimits): Promise<WaiterListing> {
  const { lockStep } = limits;
  const pairs = [...rangePairs({ prefix }), "values=false"];
  const first = await link.read("/keys", pairs, limits, { lockStep });
  // A cursor holds a revision, which another cluster may have, too.
  const extras = { lockStep, cluster: link.clusterOf(first) };
  let page = parsePage(expectJson(first), parseKeyHead);
  const { revision } = page;
  const keys = [...page.items];
  while (page.cursor !== undefined) {
    const next = await link.read("/keys", [...pairs, `cursor=${encodeURIComponent(page.cursor)}`], limits, extras);
    page = parsePage(expectJson(next), parseKeyHead);
    keys.push(...page.items);
  }
  return { revision, keys };
}

export function missingKeyError({ key, lease }: QueueKey): BalsaError {
  return new BalsaError("LEASE_NOT_FOUND", `the key ${key} and lease ${lease.id} no longer exist`);
}

export function stillAheadError(key: Uint8Array): BalsaError {
  return new BalsaError("TIMEOUT", `${textOf(key)} is still ahead in the queue`, "not-applied");
}
