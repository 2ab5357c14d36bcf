/**
 * @module
 * The wait queue behind locks and elections: the oldest key wins, and each waiter watches only its predecessor.
 */

import { joinSignals } from "../../base/async/abort.ts";
import type { Clock } from "../../base/async/clock.ts";
import { BalsaError } from "../../base/errors/balsa-error.ts";
import type { Item, KeyHead } from "../api/item.ts";
import type { Leases } from "../api/leases.ts";
import type { Page } from "../api/listing.ts";
import type { Watch, Watched } from "../api/watch.ts";
import type { ClusterLink } from "../call/cluster-link.ts";
import type { KeyRange } from "../call/range.ts";
import type { PageOptions, QueueOptions, WatchOptions } from "../check/call-options.ts";
import { checkBytes, checkName, ttlMsOfOptions } from "../check/value.ts";
import { type KeyLike, textOf } from "../support/bytes.ts";
import { OptionError } from "../support/call-error.ts";
import { HeldKey, putQueueKey, type QueueKey } from "./held-key.ts";

/** The part of the client that locks and elections are built on. */
export interface RecipeClient {
  readonly leases: Leases;
  list(range: KeyRange): AsyncIterable<Item>;
  keysPage(range: KeyRange, options: PageOptions): Promise<Page<KeyHead>>;
  watch(watched: Watched, options: WatchOptions): Watch;
}

const ttlMsDefault = 10_000;

/** The key prefix of the queue for `name`. The name is escaped, so that no queue's prefix contains another's. */
export function queuePrefixOf(kind: "lock" | "election", name: string): string {
  if (name === "") throw new OptionError(`a ${kind} needs a name`);
  checkName(`the name of the ${kind}`, name);
  checkBytes("the name", String(name));
  return `balsa/${kind}/${encodeURIComponent(name)}/`;
}

/** Joins the queue, and resolves when this key is first. Leaves the queue if it throws. */
export async function waitInQueue(
  client: RecipeClient,
  link: ClusterLink,
  prefix: string,
  value: KeyLike,
  options: QueueOptions,
): Promise<HeldKey> {
  const { clock } = link;
  const deadlineMs = clock.monotonic() + (options.waitMs ?? Number.POSITIVE_INFINITY);
  const lease = await client.leases.hold(ttlMsOfOptions(options) ?? ttlMsDefault, { signal: options.signal });
  // Unless the lease is lost already, the current cluster granted it.
  const own = { key: `${prefix}${lease.id}`, lease, cluster: link.cluster };
  const cancellation = joinSignals([lease.lost, options.signal]);
  try {
    const { signal } = cancellation;
    const queueKey = { ...own, fence: await putQueueKey(link, own, value, { condition: "absent", signal }) };
    for (;;) {
      const { revision, predecessor } = await findPredecessor(client, prefix, queueKey, signal);
      lease.lost.throwIfAborted();
      if (predecessor === undefined) return new HeldKey(link, queueKey, revision);
      await waitForDeletion(client, predecessor, { since: revision, deadlineMs, signal, clock });
    }
  } catch (cause) {
    await lease.release();
    throw cause;
  } finally {
    cancellation.release();
  }
}

/** The key directly ahead of this one, and the revision of the read. Throws if this key no longer exists. */
async function findPredecessor(
  client: RecipeClient,
  prefix: string,
  { key, fence, lease }: QueueKey,
  signal: AbortSignal,
): Promise<{ readonly revision: number; readonly predecessor: KeyHead | undefined }> {
  let predecessor: KeyHead | undefined;
  let hasOwnKey = false;
  let page = await client.keysPage({ prefix }, { signal });
  const { revision } = page;
  for (;;) {
    for (const head of page.items) {
      if (head.createRevision === fence) hasOwnKey = true;
      if (head.createRevision < fence && head.createRevision > (predecessor?.createRevision ?? 0)) predecessor = head;
    }
    if (page.cursor === undefined) break;
    page = await client.keysPage({ prefix }, { cursor: page.cursor, signal });
  }
  if (hasOwnKey) return { revision, predecessor };
  throw new BalsaError("LEASE_NOT_FOUND", `the key ${key} and lease ${lease.id} no longer exist`);
}

interface WaitOptions {
  readonly since: number;
  readonly deadlineMs: number;
  readonly clock: Clock;
  readonly signal: AbortSignal;
}

/** Resolves when the key may have been deleted; the caller checks again. */
async function waitForDeletion(
  client: RecipeClient,
  { key }: KeyHead,
  { since, deadlineMs, signal, clock }: WaitOptions,
): Promise<void> {
  const remainingMs = deadlineMs - clock.monotonic();
  if (remainingMs <= 0) throw new BalsaError("TIMEOUT", `${textOf(key)} is still ahead in the queue`, "not-applied");
  const changes = client.watch({ key }, { since, signal });
  const timer = Number.isFinite(remainingMs)
    ? clock.setTimer(Math.ceil(remainingMs), () => void changes.return())
    : undefined;
  try {
    for await (const change of changes) if (change.kind === "delete") return;
  } catch (cause) {
    signal.throwIfAborted();
    // The changes after `since` are compacted, so the caller reads the queue again.
    if (!(cause instanceof BalsaError) || cause.code !== "COMPACTED") throw cause;
  } finally {
    timer?.cancel();
  }
}
