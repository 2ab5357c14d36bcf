/**
 * @module
 * The wait queue behind locks and elections: the oldest key wins, and each waiter watches only its predecessor.
 */

import { joinSignals } from "../../base/async/abort.ts";
import { timerMsMax } from "../../base/async/timer.ts";
import { BalsaError } from "../../base/errors/balsa-error.ts";
import type { Item, KeyHead } from "../api/item.ts";
import type { Leases } from "../api/leases.ts";
import type { Page } from "../api/listing.ts";
import type { Watch, Watched } from "../api/watch.ts";
import type { ClusterLink } from "../call/cluster-link.ts";
import type { KeyRange } from "../call/range.ts";
import type { PageOptions, QueueOptions, WatchOptions } from "../check/call-options.ts";
import { checkBytes, checkName, lifeMsOf } from "../check/value.ts";
import { type KeyLike, textOf } from "../support/bytes.ts";
import { OptionError } from "../support/refusal.ts";
import { HeldPlace, type Place, putPlace } from "./held-key.ts";

/** The part of the client that locks and elections are built on. */
export interface RecipeClient {
  readonly leases: Leases;
  list(range: KeyRange): AsyncIterable<Item>;
  keysPage(range: KeyRange, options: PageOptions): Promise<Page<KeyHead>>;
  watch(watched: Watched, options: WatchOptions): Watch;
}

const ttlMsDefault = 10_000;

/** The key prefix of the queue for `name`. The name is escaped, so that no queue's prefix contains another's. */
export function lineOf(kind: "lock" | "election", name: string): string {
  if (name === "") throw new OptionError(`a ${kind} needs a name`);
  checkName(`the name of the ${kind}`, name);
  checkBytes("the name", String(name));
  return `balsa/${kind}/${encodeURIComponent(name)}/`;
}

/** Joins the queue, and resolves when this key is first. Leaves the queue if it throws. */
export async function standInLine(
  client: RecipeClient,
  link: ClusterLink,
  line: string,
  value: KeyLike,
  options: QueueOptions,
): Promise<HeldPlace> {
  const untilMs = performance.now() + (options.waitMs ?? Number.POSITIVE_INFINITY);
  const lease = await client.leases.hold(lifeMsOf(options) ?? ttlMsDefault, { signal: options.signal });
  // Unless the lease is lost already, the current cluster granted it.
  const own = { key: `${line}${lease.id}`, lease, cluster: link.cluster };
  const ending = joinSignals([lease.lost, options.signal]);
  try {
    const { signal } = ending;
    const place = { ...own, fence: await putPlace(link, own, value, { condition: "absent", signal }) };
    for (;;) {
      const { revision, before } = await lookAhead(client, line, place, signal);
      lease.lost.throwIfAborted();
      if (before === undefined) return new HeldPlace(link, place, revision);
      await untilGone(client, before, { since: revision, untilMs, signal });
    }
  } catch (cause) {
    await lease.release();
    throw cause;
  } finally {
    ending.release();
  }
}

/** The key directly ahead of this one, and the revision of the read. Throws if this key no longer exists. */
async function lookAhead(
  client: RecipeClient,
  line: string,
  { key, fence, lease }: Place,
  signal: AbortSignal,
): Promise<{ readonly revision: number; readonly before: KeyHead | undefined }> {
  let before: KeyHead | undefined;
  let own = false;
  let page = await client.keysPage({ prefix: line }, { signal });
  const { revision } = page;
  for (;;) {
    for (const head of page.items) {
      if (head.createRevision === fence) own = true;
      if (head.createRevision < fence && head.createRevision > (before?.createRevision ?? 0)) before = head;
    }
    if (page.cursor === undefined) break;
    page = await client.keysPage({ prefix: line }, { cursor: page.cursor, signal });
  }
  if (own) return { revision, before };
  throw new BalsaError("LEASE_NOT_FOUND", `the key ${key} and lease ${lease.id} no longer exist`);
}

interface Waiting {
  readonly since: number;
  readonly untilMs: number;
  readonly signal: AbortSignal;
}

/** Resolves when the key may have been deleted; the caller checks again. */
async function untilGone(client: RecipeClient, { key }: KeyHead, { since, untilMs, signal }: Waiting): Promise<void> {
  const leftMs = untilMs - performance.now();
  if (leftMs <= 0) throw new BalsaError("TIMEOUT", `${textOf(key)} is still ahead in the queue`, "not-applied");
  const changes = client.watch({ key }, { since, signal });
  // A timer cannot wait longer than `timerMsMax`.
  const timer = Number.isFinite(leftMs)
    ? setTimeout(() => void changes.return(), Math.min(Math.ceil(leftMs), timerMsMax))
    : undefined;
  try {
    for await (const change of changes) if (change.kind === "delete") return;
  } catch (cause) {
    signal.throwIfAborted();
    // The changes after `since` are compacted, so the caller reads the queue again.
    if (!(cause instanceof BalsaError) || cause.code !== "COMPACTED") throw cause;
  } finally {
    clearTimeout(timer);
  }
}
