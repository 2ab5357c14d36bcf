/**
 * @module
 * A waiter's key in a wait queue, and the writes that put it.
 *
 * Only a complete list shows that a lock is free, so the client rereads one that may be truncated or old.
 */

import type { KeyLike } from "../../../base/bytes.ts";
import { BalsaError } from "../../../base/errors/balsa-error.ts";
import type { HeldLease } from "../../api/held-lease.ts";
import type { KeyHead } from "../../api/item.ts";
import { type PutOptions, putCall } from "../../api/put.ts";
import { keysIn, parseTransactionResult, transactionRequest } from "../../api/transaction.ts";
import type { Call, LockLimits } from "../../call/call.ts";
import { type ClusterLink, expectJson, expectStatus } from "../../call/cluster-link.ts";
import type { KnownCluster } from "../../call/known-cluster.ts";
import { errorOf, respondedWith, revisionIn } from "../../call/response.ts";
import { checkBytes, checkKey } from "../../check/value.ts";
import type { BufferedResponse } from "../../transport/exchange.ts";

/** A key in a wait queue, with its lease. */
export interface QueueKey {
  /** The prefix of the queue. */
  readonly prefix: string;
  readonly key: string;
  /** The key's create revision. Later arrivals have a higher one. */
  readonly fence: number;
  readonly lease: HeldLease;
  /** The cluster that granted the lease. */
  readonly cluster: KnownCluster;
}

type NewKey = Omit<QueueKey, "fence">;

interface Joining {
  readonly value: KeyLike;
  readonly lists: boolean;
}

export interface Arrival {
  readonly queueKey: QueueKey;
  /** All keys of the queue at the revision of the fence. Undefined if the caller has to list them. */
  readonly queue: readonly KeyHead[] | undefined;
}

/** Writers wait for the range, so it is short. A longer queue takes longer than one more read in any case. */
const listedKeysMax = 16;

/** Creates a queue key. With `lists`, the same request lists the queue. */
export async function joinQueue(
  link: ClusterLink,
  own: NewKey,
  { value, lists }: Joining,
  limits: LockLimits,
): Promise<Arrival> {
  const { prefix, key, lease } = own;
  checkKey(key);
  checkBytes("the value", value);
  const listing = lists ? [{ range: { prefix, limit: listedKeysMax, values: false } }] : [];
  const call = transactionRequest({
    if: [{ key, target: "createRevision", op: "=", operand: 0 }],
    then: [{ put: { key, value, lease: lease.id } }, ...listing],
  });
  // A repeat returns the first attempt's list. The key may have been deleted since.
  let mayBeOld = false;
  const response = await write(link, own, { ...call, onDoubt: () => (mayBeOld = true) }, limits);
  const { succeeded, revision, results } = parseTransactionResult(expectJson(response));
  if (!succeeded) throw new BalsaError("PRECONDITION_FAILED", `the key ${key} exists already`);
  const listed = results?.[1];
  // A list that is missing or cut may lack the holder.
  const isComplete = listed !== undefined && keysIn(listed).length < listedKeysMax;
  return {
    queueKey: { ...own, fence: revision },
    queue: isComplete && !mayBeOld ? keysIn(listed) : undefined,
  };
}

/** Puts a queue key with its lease, and returns its `modRevision`. Fails with `LEASE_NOT_FOUND` in another cluster. */
export async function putQueueKey(
  link: ClusterLink,
  own: NewKey,
  value: KeyLike,
  options: Pick<PutOptions, "condition" | "signal" | "timeoutMs">,
): Promise<number> {
  checkKey(own.key);
  checkBytes("the value", value);
  const call = putCall(own.key, value, { ...options, lease: own.lease.id });
  return revisionIn(expectStatus(await write(link, own, call, options), 204), "etag");
}

/** Sends a write that only the cluster of the lease accepts. */
async function write(
  link: ClusterLink,
  { lease, cluster }: NewKey,
  call: Omit<Call, "retryPolicy">,
  limits: LockLimits,
): Promise<BufferedResponse> {
  try {
    const response = await link.write({ ...call, cluster, lockStep: limits.lockStep }, limits);
    if (respondedWith(response, "COMPACTED")) throw errorOf(response);
    return response;
  } catch (cause) {
    if (!(cause instanceof BalsaError) || cause.code !== "COMPACTED") throw cause;
    throw new BalsaError("LEASE_NOT_FOUND", `lease ${lease.id} is lost: ${cause.message}`, cause.outcome);
  }
}
