/**
 * @module
 * Lists the keys of a wait queue, and has the errors for a waiter that they do not admit.
 */

import { BalsaError } from "../../base/errors/balsa-error.ts";
import type { KeyHead } from "../api/item.ts";
import type { CallOptions } from "../call/call.ts";
import type { KeyClient } from "../key-client.ts";
import { textOf } from "../support/bytes.ts";
import type { QueueKey } from "./queue-key.ts";

/** All keys of a queue at one revision. */
export interface Listing {
  readonly revision: number;
  readonly keys: readonly KeyHead[];
}

export async function listQueue(client: KeyClient, prefix: string, limits: CallOptions): Promise<Listing> {
  let page = await client.keysPage({ prefix }, limits);
  const { revision } = page;
  const keys = [...page.items];
  while (page.cursor !== undefined) {
    page = await client.keysPage({ prefix }, { ...limits, cursor: page.cursor });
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
