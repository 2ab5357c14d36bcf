/**
 * @module
 * The lines of one queue: items that run one at a time, in the order of their commits. Every rule here is part of
 * cluster version 15.
 *
 * A line's front has an ordinary position. The items behind it have positions that are never due, so a client of any
 * release can count, find and remove them, and none takes them.
 */

import {
  deadFolder,
  frontPosition,
  itemFolder,
  leadFolder,
  lineFolder,
  numberBehind,
  pointerFolder,
  positionBehind,
  waitingFolder,
} from "../../base/queue-format.ts";
import { bytesOfName, keyName } from "../rows/keys.ts";
import type { Steps } from "../rows/steps.ts";
import { itemRecordOf, type QueueKeys } from "./keys.ts";

/** The value of `line/<line>`: the front's id and number, and the highest number in the line. */
interface Line {
  readonly id: string;
  /** The revision at which the line began. It keeps positions unique, which the compares of clients rely on. */
  readonly since: number;
  readonly first: number;
  readonly last: number;
}

/** An item of a line, with the value of its waiting key. */
export interface LineItem {
  readonly id: string;
  readonly line: string;
  readonly record: Uint8Array;
}

/** An ordering key of up to 256 bytes, in base64url. */
const linePattern = /^[\w-]{1,342}$/;

/** Undefined unless `record` is the value of a waiting key, and names a line. */
export function lineItemOf(record: Uint8Array): LineItem | undefined {
  const fields = itemRecordOf({ value: record });
  const line = (fields?.["own"] as { readonly line?: unknown } | null | undefined)?.line;
  if (fields === undefined || typeof line !== "string" || !linePattern.test(line)) return undefined;
  return Number.isSafeInteger(fields["attempts"]) ? { id: fields.id, line, record } : undefined;
}

/** The length of the longest key that the item may get, without its queue's prefix. */
export function nameBytesOf({ id, line }: LineItem): number {
  return Math.max((leadFolder + id).length, (waitingFolder + positionBehind(line, Number.MAX_SAFE_INTEGER, 0)).length);
}

export class Lines {
  /** The waiting keys of the items that this command has moved to the front. */
  readonly advanced: string[] = [];
  readonly #keys: QueueKeys;
  readonly #now: number;
  readonly #revision: number;
  #positions = 0;

  /** `now` is in milliseconds since 1970. It places a new front among the due items, and never affects a line's order. */
  constructor(keys: QueueKeys, now: number, revision: number) {
    this.#keys = keys;
    this.#now = now;
    this.#revision = revision;
  }

  /** Appends an item to its line. In an empty line, the item gets `position`. */
  *join(item: LineItem, position: string): Steps<void> {
    const { id, line: name } = item;
    let line = this.#read(name);
    // The front has ended unseen: its keys were deleted from outside, or an earlier release has run a copy of the queue.
    if (line !== undefined && (line.id === id || this.#hasEnded(line.id))) line = yield* this.#advance(name, line);
    if (line === undefined)
      return void this.#putFront(item, position, { id, since: this.#revision, first: 1, last: 1 });
    let last = line.last + 1;
    // A restore may have set the counter back.
    while (this.#keys.get(waitingFolder + positionBehind(name, line.since, last)) !== undefined) last++;
    this.#putWaiting(item, positionBehind(name, line.since, last));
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

  /** Replaces the front with the next item. Returns undefined if the line is then empty. */
  *#advance(name: string, line: Line): Steps<Line | undefined> {
    const keys = this.#keys;
    const lead = keys.get(leadFolder + line.id);
    if (lead !== undefined && keyName(lead.value) === name) keys.delete(leadFolder + line.id);
    const next = yield* this.#nextOf(name, line);
    if (next === undefined) return void keys.delete(lineFolder + name);
    const position = this.#newPosition();
    keys.delete(waitingFolder + positionBehind(name, line.since, next.number));
    this.advanced.push(waitingFolder + position);
    return this.#putFront(next, position, { ...line, id: next.id, first: next.number });
  }

  /** Scans only over the gap that removed items have left. */
  *#nextOf(name: string, { since, first, last }: Line): Steps<(LineItem & { readonly number: number }) | undefined> {
    if (first >= last) return undefined;
    const keyOf = (number: number): string => waitingFolder + positionBehind(name, since, number);
    const itemAt = (number: number) => {
      const record = this.#keys.get(keyOf(number));
      const item = record && lineItemOf(record.value);
      return item?.line === name ? { ...item, number } : undefined;
    };
    return (
      itemAt(first + 1) ??
      (yield* this.#keys.find([keyOf(first + 1), keyOf(last + 1)], (key) => itemAt(numberBehind(key))))
    );
  }

  #newPosition(): string {
    for (;;) {
      const position = frontPosition(this.#now, this.#revision, this.#positions++);
      // An imported position may be from the same revision of another cluster.
      if (this.#keys.get(waitingFolder + position) === undefined) return position;
    }
  }

  #putFront(item: LineItem, position: string, line: Line): Line {
    this.#putWaiting(item, position);
    this.#keys.put(leadFolder + item.id, bytesOfName(item.line));
    this.#write(item.line, line);
    return line;
  }

  /** The pointer keeps its `createRevision`, by which `clear` knows since when the item has waited. */
  #putWaiting({ id, record }: LineItem, position: string): void {
    this.#keys.put(waitingFolder + position, record);
    if (position !== id) this.#keys.update(pointerFolder + id, bytesOfName(position));
  }

  #read(name: string): Line | undefined {
    const fields = itemRecordOf(this.#keys.get(lineFolder + name));
    if (fields === undefined) return undefined;
    const { id, since, first, last } = fields;
    return typeof since === "number" && isNumber(first) && isNumber(last) ? { id, since, first, last } : undefined;
  }

  #write(name: string, line: Line): void {
    this.#keys.update(lineFolder + name, bytesOfName(JSON.stringify(line)));
  }
}

/** Leaves room to count on without a loss of precision. */
function isNumber(value: unknown): value is number {
  return typeof value === "number" && Number.isInteger(value) && value >= 1 && value < 2 ** 52;
}
