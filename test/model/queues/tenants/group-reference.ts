/**
 * @module
 * Checks the guarantees of groups. Where they leave a group's limit open, it keeps the lowest and highest possible one.
 */

import { check, nameOf, type Value } from "./guarantees.ts";

export interface GroupItem {
  readonly value: Value;
  state: "waiting" | "running" | "orphan" | "dead";
  /** When its delay or backoff ends. */
  dueAt: number;
  /** Whether it was added without a delay, and has never started. */
  isFresh: boolean;
  /** The limits that it may give an idle group. */
  limits: readonly number[];
  starts: number;
  mayBeSuspect?: boolean;
  /** The group of the item that a client of 0.13 has replaced with this one. */
  formerGroup?: string | undefined;
  /** By group, how many fresh items have started before this one. Only for an item that found a free place. */
  overtaken?: Map<string, number> | undefined;
}

interface Limits {
  /** The limit that must be reached. It follows a raised limit by one for each item that starts. */
  reached: number;
  min: number;
  max: number;
  /** The highest limit so far, which bounds the items that have a place. */
  peak: number;
}

export class GroupReference {
  readonly #items: ReadonlyMap<string, GroupItem>;
  readonly #events: Set<string>;
  readonly #limits = new Map<string, Limits>();

  constructor(items: ReadonlyMap<string, GroupItem>, events: Set<string>) {
    this.#items = items;
    this.#events = events;
  }

  /** Call it before the item is among the items. */
  add(item: GroupItem, { id, concurrency }: NonNullable<Value["group"]>, now: number): void {
    const members = this.#membersOf(id);
    const limits = this.#limits.get(id) ?? { reached: concurrency, min: concurrency, max: concurrency, peak: 0 };
    this.#limits.set(id, limits);
    const isBusy = members.some(isActive);
    if (isBusy && concurrency > limits.max) this.#events.add("raised limit");
    if (isBusy && concurrency < limits.min) this.#events.add("lowered limit");
    // A lowered limit may take their places.
    if (concurrency < limits.max) for (const member of members) member.overtaken = undefined;
    if (isBusy || item.isFresh) limits.min = limits.max = concurrency;
    limits.reached = members.some((each) => isDue(each, now)) ? Math.min(limits.reached, concurrency) : limits.min;
    limits.peak = Math.max(limits.peak, concurrency);
    if (item.isFresh && members.length < limits.reached) item.overtaken = new Map();
  }

  /** The items of one take, which are running already. */
  start(taken: readonly GroupItem[]): void {
    for (const item of taken) {
      const id = item.value.group?.id ?? "";
      const limits = this.#limits.get(id);
      if (limits === undefined) continue;
      const members = this.#membersOf(id);
      const running = members.filter(({ state }) => state === "running").length;
      const mayExceed = members.some(({ formerGroup }) => formerGroup !== undefined);
      check("the limit holds", running <= limits.max || mayExceed, `${running} of ${id} run, for ${limits.max}`);
      limits.reached = Math.min(limits.reached + 1, limits.min);
      if (!item.isFresh) continue;
      const earlier = members.slice(0, members.indexOf(item)).filter(isUntouched).length;
      check("items get their places in order", earlier < limits.peak, `${earlier} earlier items of ${id} wait`);
      this.#overtake(id, limits.peak);
    }
  }

  /** Call it when items may have ended, even within a commit. An idle group takes the limit of its next due item. */
  reopen(now: number): void {
    for (const [id, limits] of this.#limits) {
      const members = this.#membersOf(id);
      if (members.some(isActive)) continue;
      // Until a take has seen them, due items may leave their group idle. Any of them may then be the next.
      const possible = members.flatMap((item) => item.limits);
      if (members.some((item) => isDue(item, now) || isRunning(item)))
        possible.push(limits.min, limits.max, limits.reached);
      if (possible.length > 0) Object.assign(limits, { min: Math.min(...possible), max: Math.max(...possible) });
      limits.reached = limits.min;
    }
  }

  endCommit(keys: ReadonlySet<string>, now: number): void {
    this.reopen(now);
    for (const [id, { min, max }] of this.#limits) {
      const members = this.#membersOf(id);
      // An add sets the limit for the running items too, so they return with it.
      for (const item of members.filter(isRunning)) item.limits = [min, max];
      if (members.some((item) => isDue(item, now) || isRunning(item))) continue;
      const key = [...keys].find((each) => each.includes(nameOf(id)));
      check("an idle group costs nothing", key === undefined, `${id} has the key ${key}`);
      this.#events.add(members.length > 0 ? "idle group with delayed items" : "idle group");
    }
  }

  /** Describes a group of which another item has to start, if a worker has a free slot. */
  shortfall(now: number): string | undefined {
    const hasSuspect = [...this.#items.values()].some((item) => isRunning(item) && item.mayBeSuspect);
    for (const [id, { reached }] of this.#limits) {
      const members = this.#membersOf(id);
      const due = members.filter((item) => isDue(item, now));
      const busy = members.filter(isRunning).length;
      const blocked = hasSuspect ? due.filter(({ mayBeSuspect }) => mayBeSuspect).length : 0;
      if (due.length > blocked && busy + blocked < reached)
        return `${busy} of ${id} run, for ${reached}, and ${due.length} are due`;
      if (due.length > 0 && busy >= reached) this.#events.add("reached limit");
    }
    return undefined;
  }

  #overtake(id: string, limit: number): void {
    for (const item of this.#items.values()) {
      const { overtaken, value } = item;
      if (overtaken === undefined || !isUntouched(item) || value.group?.id === id) continue;
      const count = (overtaken.get(id) ?? 0) + 1;
      overtaken.set(id, count);
      check("a backlog delays no other group", count <= limit, `${count} of ${id} start before ${value.group?.id}`);
      this.#events.add("wait behind another group");
    }
  }

  /** The items that are not dead, in the order of their commits. */
  #membersOf(id: string): GroupItem[] {
    const isMember = ({ value, formerGroup }: GroupItem): boolean => (value.group?.id ?? formerGroup) === id;
    return [...this.#items.values()].filter((item) => item.state !== "dead" && isMember(item));
  }
}

function isDue({ state, dueAt }: GroupItem, now: number): boolean {
  return state === "waiting" && dueAt <= now;
}

function isRunning({ state }: GroupItem): boolean {
  return state === "running" || state === "orphan";
}

function isUntouched({ state, isFresh }: GroupItem): boolean {
  return state === "waiting" && isFresh;
}

/** Whether the item certainly keeps its group from being idle. */
function isActive(item: GroupItem): boolean {
  return item.value.group !== undefined && (item.state !== "waiting" || item.isFresh);
}
