/**
 * @module
 * The wait queue behind locks and elections: the oldest keys win. A waiter lists the keys ahead of it, and is admitted
 * once a watch has reported enough of their deletions. A crowd of one client's waiters shares one view instead.
 *
 * `lock(name, run)` has to know whether the key still existed, so it first deletes the key in a transaction, and
 * revokes the lease in the background.
 */

import { joinSignals } from "../../../base/async/abort.ts";
import type { Clock } from "../../../base/async/clock.ts";
import { setResponseTimer } from "../../../base/async/response-timer.ts";
import { holdProcess, sleep } from "../../../base/async/timer.ts";
import { decodeUtf8, type KeyLike } from "../../../base/bytes.ts";
import { BalsaError } from "../../../base/errors/balsa-error.ts";
import type { Change } from "../../api/change.ts";
import type { HeldLease } from "../../api/held-lease.ts";
import type { KeyHead } from "../../api/item.ts";
import { Leases } from "../../api/leases.ts";
import { parseWatchPosition } from "../../api/watch-position.ts";
import type { LockLimits } from "../../call/call.ts";
import { timeoutMsMax } from "../../call/caller.ts";
import type { ClusterLink } from "../../call/cluster-link.ts";
import type { LockOptions } from "../../check/call-options.ts";
import { checkBytes, checkName, numeric, ttlMsOfOptions } from "../../check/value.ts";
import { keyPath } from "../../support/bytes.ts";
import { OptionError } from "../../support/call-error.ts";
import { kindPrefixOf } from "../../tasks/options.ts";
import type { KeyOrPrefix } from "../../tasks/watch-stream.ts";
import { HeldKey } from "./held-key.ts";
import { listQueue, missingKeyError, stillAheadError } from "./listing.ts";
import { OwnCallers } from "./own-callers.ts";
import { QueueView, type ViewContext, type WaitLimits } from "./shared-view.ts";
import { type Arrival, joinQueue, type QueueKey } from "./waiter-key.ts";

/** What the locks and elections of one client share. */
export interface LockContext extends ViewContext {
  readonly leases: Leases;
  /** The queues that callers of this client await, by their prefixes. */
  readonly awaited: Map<string, AwaitedQueue>;
}

interface AwaitedQueue {
  readonly callers: OwnCallers;
  /** Exists from when the callers are a crowd until the last has left. */
  view?: QueueView;
}

/** A waiter. Its key is the prefix, the id of its lease, and the suffix. */
interface Entry {
  readonly prefix: string;
  readonly suffix?: string;
  readonly value: KeyLike;
  /** The waiter is admitted once fewer keys than this are ahead. It is not stored. Default 1. */
  readonly holders?: number;
}

const ttlMsDefault = 10_000;
/** How long a failed call with its own `timeoutMs` waits for the deletion of its key. */
const leaveMsMax = 1_000;
/**
 * Behind a single holder, only this many waiters watch the whole queue, so a longer one adds no cost to a release. Each
 * later waiter watches one key ahead of it. With several holders, that key could stay while all others leave, so every
 * waiter watches the whole queue.
 */
const watchersMax = 8;
/** More callers of one client than this are a crowd. Its view receives every change of the queue, but lists only once. */
const separateCallersMax = 16;

/** The key prefix of the queue for `name`. The name is escaped, so that no queue's prefix contains another's. */
export function queuePrefixOf(kind: "lock" | "election", name: string): string {
  if (name === "") throw new OptionError(`a ${kind} needs a name`);
  checkName(`the name of the ${kind}`, name);
  checkBytes("the name", String(name));
  return `${kindPrefixOf(kind)}${encodeURIComponent(name)}/`;
}

/** Joins the queue, and resolves when this key is admitted. Leaves the queue if it throws. */
export async function waitInQueue(context: LockContext, entry: Entry, options: LockOptions): Promise<HeldKey> {
  const { prefix, suffix = "", value, holders = 1 } = entry;
  const { leases, link, deletions, awaited } = context;
  const { clock } = link;
  const { deadlineMs, callMs, timeoutMs } = timesOf(options, clock.monotonic());
  if (options.signal?.aborted) throw options.signal.reason;
  const requestMs = link.timeoutMsOf({ timeoutMs });
  const timeout = new AbortController();
  const onTimeout = (): void =>
    timeout.abort(new BalsaError("TIMEOUT", `still waiting after ${callMs} ms`, "not-applied"));
  const timer = callMs === undefined ? undefined : setResponseTimer(clock, callMs, onTimeout);
  const call = joinSignals([options.signal, timeout.signal]);
  const queue = awaited.get(prefix) ?? { callers: new OwnCallers(clock) };
  awaited.set(prefix, queue);
  const { callers } = queue;
  const hasLimit = Number.isFinite(deadlineMs) || callMs !== undefined;
  const isImpatient = hasLimit || options.signal !== undefined;
  const caller = callers.add({ holders, deadlineMs, requestMs, signal: call.signal, hasLimit, isImpatient });
  const onFailedRequest = (cause: unknown): never => {
    // A response after `waitMs` does not restart the request's timeout, so a failure then shows no outage.
    if (!call.signal.aborted && link.respondedAtMs <= deadlineMs) callers.onFailedRequest(caller, cause);
    throw cause;
  };
  const requests = { timeoutMs, lockStep: { isRelease: false, deadlineMs } };
  let lease: HeldLease | undefined;
  let cancellation = call;
  let failure: unknown;
  try {
    await caller.mayGetLease.wait(call.signal);
    const ttlMs = ttlMsOfOptions(options) ?? ttlMsDefault;
    lease = await Leases.holdForLock(leases, ttlMs, { ...requests, signal: call.signal }).catch(onFailedRequest);
    // Unless the lease is lost already, the current cluster granted it.
    const own = { prefix, key: `${prefix}${lease.id}${suffix}`, lease, cluster: link.cluster };
    if (!lease.lost.aborted) link.onRecipeLease?.(lease, own.cluster);
    cancellation = joinSignals([lease.lost, call.signal]);
    const { signal } = cancellation;
    await callers.waitToJoin(caller, signal);
    lease.lost.throwIfAborted();
    const view = viewOf(context, queue, own);
    const joining = { value, lists: view === undefined };
    const limits = { ...requests, holders, deadlineMs, signal };
    const arrival = await joinQueue(link, own, joining, limits).catch(onFailedRequest);
    callers.onJoined(caller);
    const admittedAt = await (view?.wait(arrival.queueKey, limits) ?? waitSeparately(context, arrival, limits));
    lease.lost.throwIfAborted();
    return new HeldKey(link, deletions, arrival.queueKey, admittedAt);
  } catch (cause) {
    failure = cause;
  } finally {
    timer?.cancel();
    cancellation.release();
    call.release();
    callers.remove(caller);
    if (callers.size === 0) {
      awaited.delete(prefix);
      queue.view?.close();
    }
  }
  if (lease !== undefined) await leave(lease, clock, timeoutMs === undefined ? requestMs : leaveMsMax);
  throw failure;
}

/** The view for a caller whose lease is of the current cluster. Undefined if the caller waits separately. */
function viewOf(
  context: LockContext,
  queue: AwaitedQueue,
  { prefix, cluster }: Pick<QueueKey, "prefix" | "cluster">,
): QueueView | undefined {
  if (queue.view === undefined && queue.callers.size <= separateCallersMax) return undefined;
  if (queue.view?.cluster === cluster) return queue.view;
  // The waiters of a replaced cluster have lost their leases.
  queue.view?.close();
  queue.view = new QueueView(context, prefix, cluster);
  return queue.view;
}

/** Resolves with the revision that admits the key. */
async function waitSeparately(context: LockContext, { queueKey, queue }: Arrival, limits: WaitLimits): Promise<number> {
  for (let known = queue && placeIn(queue, queueKey.fence, queueKey); ; known = undefined) {
    const place = known ?? (await findPlace(context.link, queueKey, limits));
    queueKey.lease.lost.throwIfAborted();
    const admittedAt = await advance(context, queueKey, place, limits);
    queueKey.lease.lost.throwIfAborted();
    if (admittedAt !== undefined) return admittedAt;
  }
}

interface Times {
  /** When the wait for the keys ahead ends. A request in flight still finishes. */
  readonly deadlineMs: number;
  /** The limit of the whole call, which also cancels its requests. */
  readonly callMs?: number | undefined;
  /** The limit of each request. Default: the client's. */
  readonly timeoutMs?: number;
}

function timesOf(options: LockOptions, nowMs: number): Times {
  const [waitMs, timeoutMs] = [numeric(options.waitMs), numeric(options.timeoutMs)];
  // A `timeoutMs` that leaves no time for a request acts like a `waitMs` of 0.
  if (typeof timeoutMs !== "number" || timeoutMs < 1)
    return { deadlineMs: nowMs + (waitMs ?? timeoutMs ?? Number.POSITIVE_INFINITY) };
  return {
    deadlineMs: nowMs + (waitMs ?? Number.POSITIVE_INFINITY),
    callMs: typeof waitMs === "number" ? undefined : Math.ceil(timeoutMs),
    timeoutMs: Math.min(timeoutMs, timeoutMsMax),
  };
}

/** Revokes the lease, which deletes its key. After `waitMs`, that continues in the background. */
async function leave(lease: HeldLease, clock: Clock, waitMs: number): Promise<void> {
  const released = new AbortController();
  await Promise.race([lease.release().finally(() => released.abort()), sleep(waitMs, released.signal, { clock })]);
}

/** A key's place in its queue at one revision. Keys that are created later are behind it. */
interface Place {
  readonly revision: number;
  /** The keys ahead of it, nearest first. */
  readonly ahead: readonly Uint8Array[];
}

/** Throws if this key no longer exists. */
async function findPlace(link: ClusterLink, queueKey: QueueKey, limits: LockLimits): Promise<Place> {
  const { keys, revision } = await listQueue(link, queueKey.prefix, limits);
  return placeIn(keys, revision, queueKey);
}

/** `queue` has all keys at the revision. Throws if this key is not among them. */
function placeIn(queue: readonly KeyHead[], revision: number, queueKey: QueueKey): Place {
  const { fence } = queueKey;
  if (!queue.some((head) => head.createRevision === fence)) throw missingKeyError(queueKey);
  const ahead = queue.filter((head) => head.createRevision < fence);
  ahead.sort((one, other) => other.createRevision - one.createRevision);
  return { revision, ahead: ahead.map((head) => head.key) };
}

/** Waits for the keys ahead. Returns the revision that admits this key; undefined if the caller must list again. */
async function advance(
  { link, deletions }: LockContext,
  queueKey: QueueKey,
  { revision: since, ahead }: Place,
  { holders, deadlineMs, signal }: WaitLimits,
): Promise<number | undefined> {
  const { prefix, key } = queueKey;
  const { clock } = link;
  const remainingMs = deadlineMs - clock.monotonic();
  const [predecessor] = ahead;
  if (predecessor === undefined || ahead.length < holders) return since;
  if (remainingMs <= 0) throw stillAheadError(predecessor);
  // A waiter that is far from the front watches a single key, whose deletion usually brings it near.
  // With several holders, any single key may stay while all others leave, so each waiter watches the whole queue.
  // Another program may have put any bytes below the prefix.
  const distant = holders === 1 ? ahead[watchersMax] && decodeUtf8(ahead[watchersMax]) : undefined;
  const target: KeyOrPrefix = distant === undefined ? { prefix } : { key: distant };
  const ownPath = keyPath(key);
  const remaining = new Set(distant === undefined ? ahead.map((each) => keyPath(each)) : []);
  const matches = (deletion: Change): boolean => {
    const path = keyPath(deletion.key);
    remaining.delete(path);
    return path === ownPath || remaining.size < holders;
  };
  const timeout = new AbortController();
  const timer = Number.isFinite(remainingMs)
    ? clock.setTimer(Math.ceil(remainingMs), () => timeout.abort())
    : undefined;
  const ended = joinSignals([signal, timeout.signal]);
  const releaseProcess = holdProcess();
  try {
    const poll = (): Promise<boolean> => isWaitOver(link, queueKey, holders, ended.signal);
    const last = await deletions.find(target, { since, signal: ended.signal, matches, poll });
    if (last === undefined || distant !== undefined || remaining.size >= holders) return undefined;
    // If the revision has further changes, one of them may delete this key.
    return Number.isFinite(parseWatchPosition(last.id)?.ordinal) ? undefined : last.revision;
  } catch (cause) {
    signal.throwIfAborted();
    if (timeout.signal.aborted) return undefined;
    throw cause;
  } finally {
    releaseProcess();
    // Also cancels a poll.
    timeout.abort();
    timer?.cancel();
  }
}

/** Whether the key is admitted, or gone. */
async function isWaitOver(
  link: ClusterLink,
  queueKey: QueueKey,
  holders: number,
  signal: AbortSignal,
): Promise<boolean> {
  try {
    return (await findPlace(link, queueKey, { signal })).ahead.length < holders;
  } catch (cause) {
    return cause instanceof BalsaError && cause.code === "LEASE_NOT_FOUND";
  }
}
