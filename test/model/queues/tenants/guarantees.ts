/**
 * @module
 * The guarantees of groups, batches and attempts, and the values by which items tell the reference what their adder asked
 * for.
 */

import { isDeepStrictEqual } from "node:util";

export type Guarantee =
  | "the limit holds"
  | "the limit is reached"
  | "a backlog delays no other group"
  | "an idle group costs nothing"
  | "items get their places in order"
  | "no window has more than max starts"
  | "the rate is reached"
  | "a wait for a rate costs others nothing"
  | "workers do not poll"
  | "a batch is added once"
  | "a complete batch rejects other values"
  | "each item counts once"
  | "finally is added exactly once"
  | "a job shows its group and batch"
  | "a listing has the items of its batch"
  | "cancelBatch ends the items that wait or run"
  | "cancelling makes no item start"
  | "a postponed attempt does not count"
  | "a pending value wins"
  | "only its holder ends an attempt, once"
  | "tx.done acknowledges in its commit"
  | "an item starts when it is due"
  | "the front of a line stays its front"
  | "a repeat's item blocks later ticks"
  | "clear removes the items that wait"
  | "a cancelled job's signal fires within a second"
  | "a cancelled job counts in its group"
  | "a cancelled job counts in globalConcurrency"
  | "a line waits for a cancelled job"
  | "finally waits for a cancelled job"
  | "addBatch rejects a cancelled batch"
  | "updateGroup changes only a record"
  | "group shows the limits"
  | "group shows what holds it"
  | "no item is taken in a pause"
  | "an item counts its postponements"
  | "a drained queue has no key";

export class Violation extends Error {
  readonly guarantee: Guarantee;

  constructor(guarantee: Guarantee, detail: string) {
    super(`"${guarantee}" is violated: ${detail}`);
    this.guarantee = guarantee;
  }
}

export function check(guarantee: Guarantee, holds: boolean, detail: string): asserts holds {
  if (!holds) throw new Violation(guarantee, detail);
}

export function checkEqual(guarantee: Guarantee, actual: unknown, expected: unknown): void {
  check(guarantee, isDeepStrictEqual(actual, expected), `${JSON.stringify(actual)} for ${JSON.stringify(expected)}`);
}

/** Has all groups and batches. */
export const mainQueue = "rows";
/** Gets only last steps. */
export const otherQueue = "imports";

/** The commit of a `tx.done` also puts `<fence>/<id>` here. */
export const receiptFolder = "receipts/";
/** Gets a batch's id before a call of `cancelBatch`, so that the reference sees that call among the commits. */
export const cancellingKey = "cancelling";
/** Gets a `Cancellation` once that call has ended. */
export const cancelledKey = "cancelled";
/** Gets a `PauseMark` before and after each call that pauses or resumes. */
export const pauseKey = "pause";
/** Gets an `UpdateMark` in the commit of `updateGroup`. */
export const updateKey = "update";

export interface PauseMark {
  readonly kind: "pause" | "resume";
  readonly group?: string | undefined;
  readonly forMs?: number | undefined;
  readonly isResolved: boolean;
}

export interface UpdateMark {
  readonly group: GroupOptions;
  readonly hasRecord: boolean;
}

export interface GroupOptions {
  readonly id: string;
  readonly concurrency: number;
  readonly rate?: Rate | null | undefined;
}

export interface Cancellation {
  readonly id: string;
  /** What the call has resolved with. Absent after `KEY_NOT_FOUND`. */
  readonly count?: number | undefined;
}

export interface Rate {
  readonly max: number;
  readonly per: `${number}ms`;
}

/** One call of `addBatch`. Calls for one id differ in `call`, and their last steps with it. */
export interface BatchCall {
  readonly id: string;
  readonly call: number;
  readonly total: number;
}

export interface Value {
  /** Grows with the order in which one call lists its items. */
  readonly serial?: number;
  readonly group?: GroupOptions | undefined;
  readonly orderingKey?: string | undefined;
  readonly isTick?: true;
  /** When its delay ends. */
  readonly at?: number | undefined;
  readonly batch?: BatchCall & { readonly index: number };
  readonly finallyOf?: BatchCall;
  readonly isReplacement?: true;
  readonly padding?: string;
}

/** By id, the queue that gets a batch's last step. */
export const finallyQueues: ReadonlyMap<string, string | undefined> = new Map([
  ["import/1", otherQueue],
  ["import/é", mainQueue],
  ["import", otherQueue],
  ["plain", undefined],
]);

/** An id as it appears in keys. */
export function nameOf(id: string): string {
  return Buffer.from(id).toString("base64url");
}
