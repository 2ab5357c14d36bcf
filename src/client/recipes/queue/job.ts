/**
 * @module
 * The job that a worker passes to `run`, and the way from it to its attempt.
 */

import { BalsaError } from "../../../base/errors/balsa-error.ts";
import type { Duration } from "../../../base/json/duration.ts";
import type { Instant } from "../../../base/json/time.ts";
import type { Compare, Operation } from "../../api/transaction.ts";
import type { Turn } from "../../tasks/task.ts";
import type { FinishedBatch } from "./batches/record.ts";

export interface Job<Result = unknown> extends Turn {
  readonly id: string;
  /** Counted from 1. */
  readonly attempt: number;
  /** The limit of attempts for this item: its own, or else the worker's. */
  readonly attemptsMax: number;
  /** How often the item was postponed. It restarts at 0 after `replace`, or the `retry` of a dead item. */
  readonly postponements: number;
  /** Present if the item was added with one. */
  readonly orderingKey?: string;
  /** The id of the item's group, if it has one. */
  readonly group?: string;
  /** The id of the batch that the item was added with. A `finally` has `batch` instead. */
  readonly batchId?: string;
  /** Present if the item is the `finally` of a batch: that batch's id and counts. */
  readonly batch?: FinishedBatch;
  /**
   * Acknowledges the item now, in one transaction with `operations`, which so happen exactly once. A former holder gets
   * `PRECONDITION_FAILED`. On a full disk, it waits for space until the item's `timeout` or `stop()`. A worker with
   * `keep` stores `result`, and ignores what `run` then returns.
   *
   * @example
   * await job.done([{ put: { key: `receipts/${job.id}`, value: "sent" } }]);
   */
  done(operations?: readonly Operation[], options?: { readonly result?: Result | undefined }): Promise<void>;
  /**
   * Ends the attempt now without counting it, and makes the item due again after a duration, or at a time. The item keeps
   * its id, its options, its earlier attempts and its last error. As in a backoff, it stays the front of its line, frees
   * its place in its group, has not ended for its batch, and blocks its repeat's ticks. A pending value of `replace` runs
   * instead.
   *
   * Only the first of `postpone` and `done` takes effect. The other gets `PRECONDITION_FAILED`, like a former holder.
   * Returning from `run` afterwards acknowledges nothing.
   *
   * @example
   * if (response.status === 429 && job.postponements < 10) return await job.postpone("30s");
   */
  postpone(when: Duration | Instant): Promise<void>;
}

/** The operations that end an attempt. */
export interface AttemptEnding {
  readonly operations: readonly Operation[];
  /** Replaces `operations` if the disks are nearly full. */
  readonly smaller?: readonly Operation[] | undefined;
}

/** A transaction of `transact`, which acknowledges an item. */
export interface ForeignCommit {
  /** Awaits the attempt's earlier commits. It may reject instead. */
  wait(this: void, earlier: Promise<unknown>): Promise<unknown>;
  /** Sends the ending under the condition `held`. False if the transaction certainly was not applied. */
  send(this: void, held: Compare, ending: AttemptEnding): Promise<boolean>;
}

/** What the code that is built on a queue, such as `tx.done`, needs of an attempt. */
export interface OpenAttempt {
  /** The key of the item's value. */
  readonly itemKey: string;
  /** Checks the result, and returns a function that commits the acknowledgement, and resolves as `send` does. */
  prepareDone(result: unknown): (commit: ForeignCommit) => Promise<boolean>;
  pauseWorker(until: Promise<unknown>): void;
}

/** By the job's `held`, which a copy of the job has too. */
export const attemptOfHeld: WeakMap<object, OpenAttempt> = new WeakMap();

/** Keeps the job's worker from taking items until `until` resolves. Unlike `stop()`, it lets running items go on. */
export function pauseWorkerOf(job: Job, until: Promise<unknown>): void {
  attemptOfHeld.get(job.held)?.pauseWorker(until);
}

export function notHeld(): BalsaError {
  return new BalsaError(
    "PRECONDITION_FAILED",
    "this attempt no longer holds the item: it is done, is postponed, has failed, or was cancelled",
  );
}
