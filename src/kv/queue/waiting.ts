/**
 * @module
 * The waiting keys that the state machine itself gives to items: for lines, groups and the last steps of batches.
 */

import { frontPosition, parkedPosition, pointerFolder, waitingFolder } from "../../base/queue-format.ts";
import { bytesOfName } from "../rows/keys.ts";
import type { QueueKeys } from "./keys.ts";

/** An item, with the value of its waiting key. */
export interface WaitingItem {
  readonly id: string;
  readonly record: Uint8Array;
}

export class WaitingKeys {
  /** The keys that this command has made due. */
  readonly advanced: string[] = [];
  /** The shortest time for which this command has parked an item. */
  parkedMs: number = Number.POSITIVE_INFINITY;
  readonly #keys: QueueKeys;
  readonly #now: number;
  #positions = 0;

  /** `now` is in milliseconds since 1970. It places an item among the due ones, and never affects a line's order. */
  constructor(keys: QueueKeys, now: number) {
    this.#keys = keys;
    this.#now = now;
  }

  /** A due position that no item has. */
  newPosition(): string {
    for (;;) {
      const position = frontPosition(this.#now, this.#keys.revision, this.#positions++);
      // An imported position may be from the same revision of another cluster.
      if (this.#keys.get(waitingFolder + position) === undefined) return position;
    }
  }

  /** The pointer keeps its `createRevision`, by which `clear` knows since when the item has waited. */
  put({ id, record }: WaitingItem, position: string): void {
    this.#keys.put(waitingFolder + position, record);
    if (position !== id) this.#keys.update(pointerFolder + id, bytesOfName(position));
  }

  /** Like `put`, for a due position that the command's own take may still use. */
  advance(item: WaitingItem, position: string): void {
    this.put(item, position);
    this.advanced.push(waitingFolder + position);
  }

  /** Lets an item wait for `delayMs` of cluster time. To clients it is a delayed item, so its key wakes idle workers. */
  park(item: WaitingItem, marks: string, delayMs: number): void {
    const { revision, time } = this.#keys;
    const plain = frontPosition(this.#now + delayMs, revision, this.#positions++);
    this.put(item, parkedPosition(plain + marks, time + delayMs));
    this.parkedMs = Math.min(this.parkedMs, delayMs);
  }
}
