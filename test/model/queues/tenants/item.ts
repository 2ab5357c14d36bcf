/**
 * @module
 * What the references know of an item of the main queue.
 */

import type { Guarantee, Rate, Value } from "./guarantees.ts";

export interface Item {
  readonly value: Value;
  state: "waiting" | "running" | "orphan" | "dead";
  /** When its delay, backoff or postponement ends. */
  dueAt: number;
  /** Whether it was added without a delay, and has never started. */
  isFresh: boolean;
  /** The limits that it may give an idle group. */
  limits: readonly number[];
  /** The rates that it may give an idle group. */
  readonly rates: Set<Rate | null | undefined>;
  starts: number;
  /** Whether it is dead if its current attempt fails. */
  isLastAttempt?: boolean;
  mayBeSuspect?: boolean;
  /** The group of the item that a client of 0.13 has replaced with this one. */
  formerGroup?: string | undefined;
  /** By group, how many fresh items have started before this one. Only for an item that found a free place. */
  overtaken?: Map<string, number> | undefined;
}

/** An item that should have started. */
export interface Shortfall {
  readonly guarantee: Guarantee;
  readonly detail: string;
}

export function isDue({ state, dueAt }: Item, now: number): boolean {
  return state === "waiting" && dueAt <= now;
}

export function isRunning({ state }: Item): boolean {
  return state === "running" || state === "orphan";
}

export function isUntouched({ state, isFresh }: Item): boolean {
  return state === "waiting" && isFresh;
}

/** Whether the item certainly keeps its group from being idle. */
export function isActive(item: Item): boolean {
  return item.value.group !== undefined && (item.state !== "waiting" || item.isFresh);
}

/** Undefined unless another of `members` has to start, of which `limit` may run. A worker runs one suspect at a time. */
export function shortfallOf(
  members: readonly Item[],
  limit: number,
  all: ReadonlyMap<string, Item>,
  now: number,
): string | undefined {
  const hasSuspect = all.values().some((item) => isRunning(item) && item.mayBeSuspect);
  const due = members.filter((item) => isDue(item, now));
  const busy = members.filter(isRunning).length;
  const blocked = hasSuspect ? due.filter(({ mayBeSuspect }) => mayBeSuspect).length : 0;
  return due.length > blocked && busy + blocked < limit ? `${busy} run, and ${due.length} are due` : undefined;
}
