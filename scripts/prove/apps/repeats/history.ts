/**
 * @module
 * Judges a queue's repeats and its rate by the changes of its keys, which docs/reference/formats.md describes.
 */

import { type Change, type Queue, textOf } from "../../../../src/client/index.ts";
import { formatCount } from "../../../stage/table.ts";
import { atLeast, type Check, noneOf, note } from "../../experiment.ts";

export const queueName = "ticks";
export const queuePrefix: string = `balsa/queue/${queueName}/`;
export const repeatIds: readonly string[] = Array.from({ length: 1_000 }, (_, at) => `r${at}`);
export const periodS = 20;
/** The repeats add 50 items a second. */
export const rate = { max: 60, perMs: 1_000 } as const;

interface Window {
  /** In cluster time. */
  readonly start: number;
  /** Counted from the running items, and not from the window's own record. */
  takes: number;
  /** Whether it started less than `perMs` after the previous one, in cluster time or by this machine's clock. */
  readonly isEarly: boolean;
}

/** Stores the first `count` repeats, whose ticks are spread over the period. */
export async function declare(queue: Queue<string>, count: number): Promise<void> {
  const cronOf = (at: number): string => `${at % periodS}/${periodS} * * * * *`;
  await Promise.all(repeatIds.slice(0, count).map((id, at) => queue.repeat(id, cronOf(at), id)));
}

/** The repeat and the tick that have added an item. `tickMs` is NaN for any other item. */
export function tickOf(itemId: string): { readonly id: string; readonly tickMs: number } {
  const [, id = "", time = ""] = /^repeat:(.*):(\d{4}-.{19})$/s.exec(itemId) ?? [];
  return { id, tickMs: Date.parse(time) };
}

export class History {
  revision = 0;
  /** By repeat, the ticks that have added items, in that order. */
  readonly #ticks = new Map<string, number[]>(repeatIds.map((id) => [id, []]));
  /** The items of repeats that exist, and whether each has been taken. */
  readonly #open = new Map<string, boolean>();
  readonly #faults = { twice: 0, early: 0, overlapping: 0, lost: 0 };
  /** By revision: the items that were taken, and the window that was written. */
  readonly #takes = new Map<number, { readonly ids: string[]; readonly seenMs: number; start?: number }>();

  get openItems(): number {
    return this.#open.size;
  }

  /** `seenMs` is a time at which the change had happened. */
  add(change: Change, seenMs: number): void {
    this.revision = change.revision;
    const name = textOf(change.key).slice(queuePrefix.length);
    if (name.startsWith("item/")) this.#addItemChange(name.slice("item/".length), change.kind, seenMs);
    if (change.kind !== "put" || !(name === "rate" || name.startsWith("running/"))) return;
    const take = this.#takes.get(change.revision) ?? { ids: [], seenMs };
    this.#takes.set(change.revision, take);
    const { id, start } = JSON.parse(textOf(change.item.value)) as { readonly id: string; readonly start: number };
    if (name === "rate") take.start = start;
    else take.ids.push(id);
    if (this.#open.has(id)) this.#open.set(id, true);
  }

  /** The repeats that have added no item for a later tick. */
  silentSince(timeMs: number): string[] {
    return repeatIds.filter((id) => (this.#ticks.get(id)?.at(-1) ?? 0) <= timeMs);
  }

  get checks(): readonly Check[] {
    const ticks = [...this.#ticks.values()];
    const added = ticks.flat().length;
    const skipped = ticks.map((each) => ((each.at(-1) ?? 0) - (each[0] ?? 0)) / (periodS * 1_000) + 1 - each.length);
    const { twice, early, overlapping, lost } = this.#faults;
    return [
      noneOf("items for a tick that had one, or for an earlier one", twice, added),
      noneOf("items added before their tick", early, added),
      noneOf("items added while the previous one waited or ran", overlapping, added),
      noneOf("items of repeats that were not taken and acknowledged", lost + this.#open.size, added),
      note("ticks that were dropped or missed", formatCount(skipped.reduce((sum, count) => sum + count, 0))),
      ...this.#rateChecks(),
    ];
  }

  #addItemChange(item: string, kind: Change["kind"], seenMs: number): void {
    const { id, tickMs } = tickOf(item);
    const ticks = this.#ticks.get(id);
    if (ticks === undefined) return;
    if (kind === "delete") {
      if (this.#open.get(item) !== true) this.#faults.lost += 1;
      this.#open.delete(item);
      return;
    }
    if (tickMs <= (ticks.at(-1) ?? 0)) this.#faults.twice += 1;
    if (tickMs > seenMs) this.#faults.early += 1;
    if (this.#open.has(`repeat:${id}:${new Date(ticks.at(-1) ?? 0).toISOString()}`)) this.#faults.overlapping += 1;
    ticks.push(tickMs);
    this.#open.set(item, false);
  }

  #rateChecks(): readonly Check[] {
    const windows: Window[] = [];
    let [takes, uncounted] = [0, 0];
    // The current window cannot have started before this time: it contains takes, and no take precedes its item's tick.
    let earliestMs = Number.NEGATIVE_INFINITY;
    for (const { ids, seenMs, start } of this.#takes.values()) {
      takes += ids.length;
      let window = windows.at(-1);
      if (start === undefined) {
        uncounted += ids.length;
        continue;
      }
      if (window?.start !== start) {
        earliestMs += rate.perMs;
        const isEarly = seenMs < earliestMs || (window !== undefined && start - window.start < rate.perMs);
        window = { start, takes: 0, isEarly };
        windows.push(window);
      }
      window.takes += ids.length;
      for (const id of ids) earliestMs = Math.max(earliestMs, (tickOf(id).tickMs || 0) - rate.perMs);
    }
    const count = (test: (window: Window) => boolean): number => windows.filter(test).length;
    return [
      noneOf("takes outside a window", uncounted, takes),
      noneOf(
        `windows with more than ${rate.max} takes`,
        count((each) => each.takes > rate.max),
        windows.length,
      ),
      noneOf(
        "windows that started early",
        count((each) => each.isEarly),
        windows.length,
      ),
      atLeast(
        "windows that reached the limit",
        1,
        count((each) => each.takes >= rate.max),
      ),
    ];
  }
}
