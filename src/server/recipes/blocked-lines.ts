/**
 * @module
 * Counts the lines of a queue whose front has failed at least once. It remembers the fronts that wait, so that a later
 * reading looks only at the keys that have changed.
 */

import { decodeUtf8, textOf } from "../../base/bytes.ts";
import { endOfBehind, endOfFolder } from "../../base/queue-format.ts";
import { parseRunning, parseWaiting, type QueueLayout } from "../../client/recipes/queue/layout.ts";
import type { StoredRecord } from "../../client/recipes/queue/orphans.ts";
import type { PacedReader } from "./paced-reader.ts";

/**
 * The waiting keys of the fronts that have failed. A reading updates the set in place, since a copy would cost the
 * lines. After a reading that has failed, the next one passes over the same changes, which is harmless.
 */
export type FailedFronts = Set<string>;

/** What has changed in one queue since its last reading. */
export class FrontChanges {
  readonly #layout: QueueLayout;
  readonly #fronts: FailedFronts;
  /** The waiting keys that were written, and still exist. */
  readonly #written = new Set<string>();
  /** The ids that have become a front, or have ceased to be one. */
  readonly #ids = new Set<string>();

  constructor(layout: QueueLayout, fronts: FailedFronts) {
    this.#layout = layout;
    this.#fronts = fronts;
  }

  /** `name` is the `keyName` of `key`, and `growth` is that of a `ChangeVisitor`. */
  add(key: Uint8Array, name: string, growth: number): void {
    const { leads, waiting, behind } = this.#layout;
    const isLead = name.startsWith(leads);
    if (!isLead && (!name.startsWith(waiting) || name.startsWith(behind))) return;
    const text = decodeUtf8(key);
    if (text === undefined) return;
    if (isLead) {
      const id = text.slice(leads.length);
      // A creation and a deletion cancel each other out.
      if (growth !== 0 && !this.#ids.delete(id)) this.#ids.add(id);
    } else if (growth >= 0) {
      this.#written.add(text);
    } else {
      this.#written.delete(text);
      this.#fronts.delete(text);
    }
  }

  /** Brings the set up to date. */
  async apply(reader: PacedReader): Promise<FailedFronts> {
    const layout = this.#layout;
    // An import writes the keys of a front in separate transactions.
    for (const id of this.#ids) {
      const pointer = await reader.get(layout.pointers + id);
      this.#written.add(layout.waiting + ((pointer && decodeUtf8(pointer)) ?? id));
    }
    for (const key of this.#written) {
      if (await isFailedFront(reader, layout, await reader.get(key))) this.#fronts.add(key);
      else this.#fronts.delete(key);
    }
    return this.#fronts;
  }
}

/** Reads all waiting keys, except those behind the fronts. */
export async function findFailedFronts(reader: PacedReader, layout: QueueLayout): Promise<FailedFronts> {
  const fronts: FailedFronts = new Set();
  // "." follows the "-" that ends `behind`.
  const ranges = [
    [layout.waiting, layout.behind],
    [layout.waiting + endOfBehind, endOfFolder(layout.waiting)],
  ] as const;
  for (const [start, end] of ranges)
    for await (const { key, value } of reader.recordsBetween(start, end))
      if (await isFailedFront(reader, layout, value)) fronts.add(textOf(key));
  return fronts;
}

/** The fronts that run again, and those that have lost their worker, which fails an attempt. */
export async function countRunningFronts(
  reader: PacedReader,
  layout: QueueLayout,
  records: readonly StoredRecord[],
  isAlive: (workerKey: string) => boolean,
): Promise<number> {
  let count = 0;
  for (const { key, value } of records) {
    const running = parseRunning(value);
    if (running === undefined || (running.attempt <= 1 && isAlive(layout.workerOf(textOf(key))))) continue;
    if (await isFront(reader, layout, running.id)) count += 1;
  }
  return count;
}

async function isFailedFront(reader: PacedReader, layout: QueueLayout, value?: Uint8Array): Promise<boolean> {
  const waiting = value && parseWaiting(value);
  return waiting !== undefined && waiting.attempts > 0 && (await isFront(reader, layout, waiting.id));
}

/** The item's own record does not tell: a failure that a client before 0.7 recorded lacks its line. */
async function isFront(reader: PacedReader, { leads }: QueueLayout, id: string): Promise<boolean> {
  return (await reader.get(leads + id)) !== undefined;
}
