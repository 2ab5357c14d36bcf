/**
 * @module
 * The most recent changes of a watch, in bounded memory, and whether they arrive faster than a page can take them.
 */

import type { Change } from "../../../../client/api/change.ts";

export interface LoggedChange {
  readonly id: string;
  readonly kind: "created" | "changed" | "deleted";
  readonly key: Uint8Array;
  readonly revision: number;
  readonly receivedMs: number;
}

const entriesMax = 15;
const windowMs = 1_000;
/** The limit for one window. A change costs its value's size, and `changeCost`. */
const costMax = 4 * 1024 * 1024;
const changeCost = 4 * 1024;

export function kindOfChange(change: Change): LoggedChange["kind"] {
  return change.kind === "delete" ? "deleted" : change.item.version === 1 ? "created" : "changed";
}

export class ChangeLog {
  /** Newest first. */
  entries: readonly LoggedChange[] = [];
  #windowStartMs = Number.NEGATIVE_INFINITY;
  #cost = 0;

  /** Returns false if the changes of the last second exceed the limit. */
  add(change: Change, receivedMs: number): boolean {
    const { id, key, revision } = change;
    const kind = kindOfChange(change);
    this.entries = [{ id, kind, key, revision, receivedMs }, ...this.entries.slice(0, entriesMax - 1)];
    if (Math.abs(receivedMs - this.#windowStartMs) >= windowMs) {
      this.#windowStartMs = receivedMs;
      this.#cost = 0;
    }
    this.#cost += changeCost + (change.kind === "put" ? change.item.value.length : 0);
    return this.#cost <= costMax;
  }
}
