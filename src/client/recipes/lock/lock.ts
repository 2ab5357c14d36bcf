/**
 * @module
 * Distributed locks: a limit on holders as far as leases can guarantee it, and a fencing revision for the rest.
 */

import { BalsaError } from "../../../base/errors/balsa-error.ts";
import type { Compare } from "../../api/transaction.ts";
import { warnOfCallback } from "../../check/arguments.ts";
import { checkQueueOptions, holdersOf, type LockOptions } from "../../check/call-options.ts";
import { ttlMsOfOptions } from "../../check/value.ts";
import { badRequest, runCall, withCallName, withoutCall } from "../../support/call-error.ts";
import { lockValueOf } from "../../support/holder.ts";
import { type HeldKey, heldCompare } from "./held-key.ts";
import { type LockContext, queuePrefixOf, waitInQueue } from "./waiting.ts";

/**
 * A lock, held until `release`, the end of an `await using`, or `lost`.
 *
 * A holder that was paused for longer than its TTL may continue as if it still held the lock, so the protected resource
 * must reject it. In this store, put `held` into each transaction. Elsewhere, remember the highest `fence` seen so far,
 * and reject lower ones. That suits only a lock with a single holder.
 */
export class Lock implements AsyncDisposable {
  readonly name: string;
  /** The holder's key in the store. */
  readonly key: string;
  /** The fencing revision, which is unique, and increases in order of arrival. */
  readonly fence: number;
  readonly #held: HeldKey;

  constructor(name: string, held: HeldKey) {
    this.name = name;
    this.key = held.queueKey.key;
    this.fence = held.queueKey.fence;
    this.#held = held;
  }

  /**
   * Fires when the lock can no longer be relied on: its lease may have expired, its key was deleted, or the cluster was
   * replaced. Its reason is a BalsaError `LEASE_NOT_FOUND`, or `UNAUTHENTICATED` if the token is no longer accepted. A
   * listener keeps the process alive until the lock is released or lost; the lock alone does not.
   *
   * After `UNAUTHENTICATED`, the lock stays held until its `ttl` expires. Passing the signal to a request or to
   * `AbortSignal.any` does not count as listening.
   *
   * @example
   * await fetch("https://example.com/report", { signal: lock.lost });
   */
  get lost(): AbortSignal {
    return this.#held.lost;
  }

  /**
   * A compare for a transaction's `if` that is true while the lock is held.
   *
   * @example
   * await client.txn({ if: [lock.held], then: [{ put: { key: "report", value: "done" } }] });
   */
  get held(): Compare {
    return heldCompare(this);
  }

  /**
   * Releases the lock. Resolves when the next waiter may acquire it.
   *
   * @example
   * await lock.release();
   */
  async release(): Promise<void> {
    warnOfCallback(arguments, "await lock.release()");
    await this.#held.release();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.release();
  }
}

/** Resolves when the lock is held. Waiters acquire it in order of arrival. */
export async function lock(context: LockContext, name: string, options: LockOptions): Promise<Lock> {
  const held = await acquire(context, name, options);
  // Only this form can serve as a cool-down. The lock of `runLocked` ends with its run.
  if (ttlMsOfOptions(options) !== undefined) context.link.onLockWithTtl?.(held.queueKey.lease);
  return new Lock(name, held);
}

function acquire(context: LockContext, name: string, options: LockOptions): Promise<HeldKey> {
  return runCall("lock", name, async () => {
    const prefix = queuePrefixOf("lock", name);
    checkQueueOptions("lock", options);
    const holders = holdersOf(options);
    return await waitInQueue(
      context,
      { prefix, value: lockValueOf(context.link.holderTag, holders), holders },
      options,
    );
  });
}

export type LockedRun = (lock: Lock) => unknown;

/** Holds the lock while `run` runs. What `run` throws is passed on unchanged. */
export async function runLocked(
  context: LockContext,
  name: string,
  options: LockOptions,
  run: LockedRun,
): Promise<unknown> {
  if (run.length > 1) {
    const why = "run takes one parameter, and is no callback; use await lock(name, async (lock) => { … })";
    throw withCallName(badRequest(why), "lock", name);
  }
  const held = await acquire(context, name, options);
  try {
    const result = await run(new Lock(name, held));
    const reason = await held.verifyAndRelease();
    if (reason === undefined) return result;
    const why = `run has returned, but the lock was lost before: ${withoutCall(reason)}`;
    throw withCallName(new BalsaError(reason.code, why, "unknown"), "lock", name);
  } finally {
    await held.release();
  }
}
