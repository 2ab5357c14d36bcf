/**
 * @module
 * A waiter's key in a wait queue, and the writes that put it.
 */

import { BalsaError } from "../../base/errors/balsa-error.ts";
import type { HeldLease } from "../api/held-lease.ts";
import type { KeyHead } from "../api/item.ts";
import { type PutOptions, putCall } from "../api/put.ts";
import { keysIn, transactionRequest, transactionResultOf } from "../api/transaction.ts";
import type { Call, CallOptions } from "../call/call.ts";
import { type ClusterLink, expectJson, expectStatus } from "../call/cluster-link.ts";
import type { KnownCluster } from "../call/known-cluster.ts";
import { BlockedRouteError } from "../call/optional-routes.ts";
import { errorOf, hasCode, revisionIn } from "../call/response.ts";
import { checkBytes, checkKey } from "../check/value.ts";
import type { KeyLike } from "../support/bytes.ts";
import type { BufferedResponse } from "../transport/exchange.ts";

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
  /** Whether a transaction has created the key. Then one may delete it too. */
  readonly usesTransactions: boolean;
}

type NewKey = Omit<QueueKey, "fence" | "usesTransactions">;

interface Joining {
  readonly value: KeyLike;
  readonly lists: boolean;
}

export interface Arrival {
  readonly queueKey: QueueKey;
  /** All keys of the queue at the revision of the fence. Undefined if the caller has to list them. */
  readonly queue: readonly KeyHead[] | undefined;
}

/**
 * Below this cluster version, a node may step over each former waiter's tombstone while all writers wait. So the client
 * uses no transaction in such a cluster: it puts, lists, checks and revokes by separate requests. It does the same if a
 * proxy drops the version from the lease's response, or rejects the transaction.
 */
const listingClusterVersion = 12;
/** Writers wait for the range, so it is short. A longer queue takes longer than one more read in any case. */
const listedKeysMax = 16;
/** How a proxy that allows a plain put may reject the route of transactions, or their larger body. */
const refusals: readonly number[] = [403, 405, 413];

/** Creates a queue key. With `lists`, the same request lists the queue if the cluster allows it. */
export async function joinQueue(
  link: ClusterLink,
  own: NewKey,
  { value, lists }: Joining,
  limits: CallOptions,
): Promise<Arrival> {
  const usesTransactions = own.cluster.version >= listingClusterVersion;
  const arrival = usesTransactions ? await putAndList(link, own, { value, lists }, limits) : undefined;
  if (arrival !== undefined) return arrival;
  const fence = await putQueueKey(link, own, value, { ...limits, condition: "absent" });
  return { queueKey: { ...own, fence, usesTransactions: false }, queue: undefined };
}

/** Undefined if a plain put may succeed, or explain why not. Its condition keeps it from writing the key twice. */
async function putAndList(
  link: ClusterLink,
  own: NewKey,
  { value, lists }: Joining,
  limits: CallOptions,
): Promise<Arrival | undefined> {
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
  const response = await link.optionalRoutes
    .call({ ...call, ...limits, onDoubt: () => (mayBeOld = true) }, prefix, (sent) => write(link, own, sent, limits))
    .catch((cause: unknown) => {
      if (!(cause instanceof BlockedRouteError)) throw cause;
      return undefined;
    });
  if (response === undefined || refusals.includes(response.status)) return undefined;
  const { succeeded, revision, results } = transactionResultOf(expectJson(response));
  if (!succeeded) return undefined;
  const listed = results?.[1];
  // A list that is missing or cut may lack the holder.
  const isComplete = listed !== undefined && keysIn(listed).length < listedKeysMax;
  return {
    queueKey: { ...own, fence: revision, usesTransactions: true },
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
  limits: CallOptions,
): Promise<BufferedResponse> {
  try {
    const response = await link.write({ ...call, cluster }, limits);
    if (hasCode(response, "COMPACTED")) throw errorOf(response);
    return response;
  } catch (cause) {
    if (!(cause instanceof BalsaError) || cause.code !== "COMPACTED") throw cause;
    throw new BalsaError("LEASE_NOT_FOUND", `lease ${lease.id} is lost: ${cause.message}`, cause.outcome);
  }
}
