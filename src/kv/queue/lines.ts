/**
 * @module
 * The lines of one queue: items that run one at a time, in the order of their commits. Every rule here is part of
 * a cluster version.
 *
 * A line's front has an ordinary position. The items behind it have positions that are never due, so a client of any
 * release can count, find and remove them, and none takes them.
 *
 * If a front has vanished without a write that ends it, as by a range deletion, the next add advances its line. A
 * stored counter numbers the items, because an import loses revisions.
 *
 * The new front needs a due time, and the state machine has no wall clock. So a take carries its worker's time, and a
 * transaction that of the proposing node.
 */

import {
  deadFolder,
  itemFolder,
  leadFolder,
  lineFolder,
  numberBehind,
  positionBehind,
  waitingFolder,
} from "../../base/queue-format.ts";
import { bytesOfName, keyName } from "../rows/keys.ts";
import type { Steps } from "../rows/steps.ts";
import { isCount, parseItemRecord, type QueueKeys } from "./keys.ts";
import { hasRunningItems, isCheckable, isWaiting } from "./lost-items.ts";
import type { QueueDraft } from "./queue-drafts.ts";
import { ticketNamePattern } from "./tickets.ts";
import type { WaitingItem, WaitingKeys } from "./waiting.ts";

/** The value of `line/<line>`: the front's id and number, and the highest number in the line. */
interface Line {
  readonly id: string;
  /** The revision at which the line began. It keeps positions unique, which the compares of clients rely on. */
  readonly since: number;
  readonly first: number;
  readonly last: number;
}

export interface LineItem extends WaitingItem {
  readonly line: string;
}

/** Undefined unless `record` is the value of a waiting key, and names a line. */
export function parseLineItem(record: Uint8Array): LineItem | undefined {
  const fields = parseItemRecord({ value: record });
  const line = (fields?.["own"] as { readonly line?: unknown } | null | undefined)?.line;
  if (fields === undefined || typeof line !== "string" || !ticketNamePattern.test(line)) return undefined;
  return Number.isSafeInteger(fields["attempts"]) ? { id: fields.id, line, record } : undefined;
}

/** The length of the longest key that the item may get, without its queue's prefix. */
export function measureLongestName({ id, line }: LineItem): number {
  return Math.max((leadFolder + id).length, (waitingFolder + positionBehind(line, Number.MAX_SAFE_INTEGER, 0)).length);
}

export class Lines {
  readonly #keys: QueueKeys;
  readonly #waiting: WaitingKeys;

  constructor({ keys, waiting }: QueueDraft) {
    this.#keys = keys;
    this.#waiting = waiting;
  }

  /** Appends an item to its line. In an empty line, the item gets `position`. */
  *join(item: LineItem, position: string): Steps<void> {
    const { id, line: name } = item;
    let line = this.#read(name);
    // The front has ended unseen: its keys were deleted from outside, or an earlier release has run a copy of the queue.
    if (line !== undefined && (line.id === id || this.#hasEnded(line.id) || (yield* this.#hasLostFront(name, line))))
      line = yield* this.#advance(name, line);
    if (line === undefined) {
      this.#waiting.put(item, position);
      return void this.#lead(item, { id, since: this.#keys.revision, first: 1, last: 1 });
    }
    let last = line.last + 1;
    // A restore may have set the counter back.
    while (this.#keys.get(waitingFolder + positionBehind(name, line.since, last)) !== undefined) last++;
    this.#waiting.put(item, positionBehind(name, line.since, last));
    this.#write(name, { ...line, last });
  }

  /** Advances the line of an item that is done, dead or removed. Does nothing unless the item is a front. */
  *leave(id: string): Steps<void> {
    const lead = this.#keys.get(leadFolder + id);
    if (lead === undefined) return;
    const name = keyName(lead.value);
    const line = this.#read(name);
    if (line?.id === id) yield* this.#advance(name, line);
    else this.#keys.delete(leadFolder + id);
  }

  #hasEnded(id: string): boolean {
    const keys = this.#keys;
    return keys.get(itemFolder + id) === undefined || keys.get(deadFolder + id) !== undefined;
  }

  *#hasLostFront(name: string, { id, since }: Line): Steps<boolean> {
    const keys = this.#keys;
    return (
      isCheckable(keys, keys.get(lineFolder + name), since) && !(yield* hasRunningItems(keys)) && !isWaiting(keys, id)
    );
  }

  /** Replaces the front with the next item. Returns undefined if the line is then empty. */
  *#advance(name: string, line: Line): Steps<Line | undefined> {
    const keys = this.#keys;
    const lead = keys.get(leadFolder + line.id);
    if (lead !== undefined && keyName(lead.value) === name) keys.delete(leadFolder + line.id);
    const next = yield* this.#nextOf(name, line);
    if (next === undefined) return void keys.delete(lineFolder + name);
    keys.delete(waitingFolder + positionBehind(name, line.since, next.number));
    this.#waiting.advance(next, this.#waiting.newPosition());
    return this.#lead(next, { ...line, id: next.id, first: next.number });
  }

  /** Scans only over the gap that removed items have left. */
  *#nextOf(name: string, { since, first, last }: Line): Steps<(LineItem & { readonly number: number }) | undefined> {
    if (first >= last) return undefined;
    const keyOf = (number: number): string => waitingFolder + positionBehind(name, since, number);
    const itemAt = (number: number) => {
      const record = this.#keys.get(keyOf(number));
      const item = record && parseLineItem(record.value);
      return item?.line === name ? { ...item, number } : undefined;
    };
    return (
      itemAt(first + 1) ??
      (yield* this.#keys.find([keyOf(first + 1), keyOf(last + 1)], (key) => itemAt(numberBehind(key))))
    );
  }

  #lead(item: LineItem, line: Line): Line {
    this.#keys.put(leadFolder + item.id, bytesOfName(item.line));
    this.#write(item.line, line);
    return line;
  }

  #read(name: string): Line | undefined {
    const fields = parseItemRecord(this.#keys.get(lineFolder + name));
    if (fields === undefined) return undefined;
    const { id, since, first, last } = fields;
    return typeof since === "number" && isNumber(first) && isNumber(last) ? { id, since, first, last } : undefined;
  }

  #write(name: string, line: Line): void {
    this.#keys.update(lineFolder + name, bytesOfName(JSON.stringify(line)));
  }
}

function isNumber(value: unknown): value is number {
  return isCount(value) && value >= 1;
}
