/**
 * @module
 * Selects from the keys of a range: counts them, then filters, sorts and limits them, in that order.
 */

import { compareBytes } from "../rows/keys.ts";
import type { KeyItem } from "../rows/record.ts";
import type { Order } from "../rows/row.ts";

export const sortTargets = ["key", "version", "createRevision", "modRevision", "value"] as const;
export type SortTarget = (typeof sortTargets)[number];

/** Inclusive bounds. 0: no bound. */
export interface RevisionBounds {
  readonly min: number;
  readonly max: number;
}

export interface Selection {
  /** Items that are equal in this field stay in ascending order of their keys. */
  readonly sortBy: SortTarget;
  readonly order: Order;
  /** 0: no limit. */
  readonly limit: number;
  /** What to return besides the count: nothing, items without values, or complete items. */
  readonly returns: "count" | "keys" | "values";
  readonly createRevision: RevisionBounds;
  readonly modRevision: RevisionBounds;
}

export interface Selected {
  readonly items: readonly KeyItem[];
  /** All keys in the range, regardless of the limit and the bounds. */
  readonly count: number;
  /** Whether the limit left out items. */
  readonly more: boolean;
}

/** Whether `Selector.add` needs the values of the items. */
export function needsValues({ returns, sortBy }: Selection): boolean {
  return returns === "values" || (returns === "keys" && sortBy === "value");
}

/** The size that an item counts towards the limit of a result. */
export function itemBytes({ key, value }: KeyItem): number {
  return 64 + key.length + (value?.length ?? 0);
}

/** Takes every key of a range, in any order. It holds at most twice the limit in memory. */
export class Selector {
  /** The size of the items that it holds. */
  bytes = 0;
  readonly #selection: Selection;
  readonly #items: KeyItem[] = [];
  #count = 0;
  #more = false;

  constructor(selection: Selection) {
    this.#selection = selection;
  }

  /** The number of items that it holds. */
  get size(): number {
    return this.#items.length;
  }

  add(item: KeyItem): void {
    const { returns, limit, createRevision, modRevision } = this.#selection;
    this.#count++;
    if (returns === "count") return;
    if (!isWithin(item.createRevision, createRevision) || !isWithin(item.modRevision, modRevision)) return;
    this.bytes += itemBytes(item);
    if (this.#items.push(item) === 2 * limit) this.#sortAndLimit();
  }

  finish(): Selected {
    this.#sortAndLimit();
    const hasValues = this.#selection.returns === "values";
    const items = hasValues ? this.#items : this.#items.map((item) => ({ ...item, value: null }));
    return { items, count: this.#count, more: this.#more };
  }

  #sortAndLimit(): void {
    const { limit } = this.#selection;
    this.#items.sort((one, other) => compareItems(one, other, this.#selection));
    if (limit === 0 || this.#items.length <= limit) return;
    this.#more = true;
    for (const dropped of this.#items.splice(limit)) this.bytes -= itemBytes(dropped);
  }
}

/** Negative if `one` comes first in the selection. */
export function compareItems(one: KeyItem, other: KeyItem, { sortBy, order }: Selection): number {
  return (order === "asc" ? 1 : -1) * difference(one, other, sortBy) || compareBytes(one.key, other.key);
}

function isWithin(revision: number, { min, max }: RevisionBounds): boolean {
  return revision >= min && (max === 0 || revision <= max);
}

const noValue = new Uint8Array(0);

function difference(one: KeyItem, other: KeyItem, sortBy: SortTarget): number {
  if (sortBy === "key" || sortBy === "value") return compareBytes(one[sortBy] ?? noValue, other[sortBy] ?? noValue);
  return one[sortBy] - other[sortBy];
}
