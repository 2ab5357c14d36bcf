/**
 * @module
 * The guarantees of groups and batches, and the values by which items tell the reference what their adder asked for.
 */

export type Guarantee =
  | "the limit holds"
  | "the limit is reached"
  | "a backlog delays no other group"
  | "an idle group costs nothing"
  | "items get their places in order"
  | "a batch is added once"
  | "each item counts once"
  | "finally is added exactly once"
  | "a job shows its group and batch"
  | "clear removes the items that wait"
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

/** Has all groups and batches. */
export const mainQueue = "rows";
/** Gets only last steps. */
export const otherQueue = "imports";

/** One call of `addBatch`. Calls for one id differ in `call`, and their last steps with it. */
export interface BatchCall {
  readonly id: string;
  readonly call: number;
  readonly total: number;
}

export interface Value {
  /** Grows with the order in which one call lists its items. */
  readonly serial?: number;
  readonly group?: { readonly id: string; readonly concurrency: number } | undefined;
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
