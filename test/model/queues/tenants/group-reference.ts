/**
 * @module
 * Checks the guarantees of groups. Where they leave a group's limit open, it keeps the lowest and highest possible one.
 */

/// <reference lib="es2026.collection" />

import { check, type GroupOptions, nameOf, type UpdateMark } from "./guarantees.ts";
import { type Item, isActive, isDue, isRunning, isUntouched, type Shortfall, shortfallOf } from "./item.ts";
import { type PauseReference, pauseLagMs } from "./pause-reference.ts";
import { RateReference } from "./rate-reference.ts";

interface Limits {
  /** The limit that must be reached. It follows a raised limit by one for each item that starts. */
  reached: number;
  min: number;
  max: number;
  /** The highest limit so far, which bounds the items that have a place. */
  peak: number;
}

/** The time that the node has to delete the key of an idle group whose window has ended. */
const expiryMsMax = 10;

export class GroupReference {
  readonly #items: ReadonlyMap<string, Item>;
  readonly #events: Set<string>;
  readonly #limits = new Map<string, Limits>();
  readonly #rates = new Map<string, RateReference>();
  readonly #pauses: PauseReference;
  readonly #hasEqualClocks: boolean;

  constructor(items: ReadonlyMap<string, Item>, events: Set<string>, pauses: PauseReference, hasEqualClocks: boolean) {
    this.#pauses = pauses;
    this.#items = items;
    this.#events = events;
    this.#hasEqualClocks = hasEqualClocks;
  }

  get rates(): RateReference[] {
    return [...this.#rates.values()];
  }

  /** Call it before the item is among the items. */
  add(item: Item, { id, concurrency, rate }: GroupOptions, now: number): void {
    const members = this.#membersOf(id);
    const limits = this.#limits.get(id) ?? { reached: concurrency, min: concurrency, max: concurrency, peak: 0 };
    this.#limits.set(id, limits);
    const isBusy = members.some(isActive);
    const rates = this.rateOf(id);
    rates.add(rate, { isBusy, isDue: item.isFresh }, now);
    if (members.length === 0 && rates.mayBeFull(now)) this.#events.add("add to an idle group with a full window");
    if (isBusy && concurrency > limits.max) this.#events.add("raised limit");
    if (isBusy && concurrency < limits.min) this.#events.add("lowered limit");
    setLimit(limits, concurrency, members, isBusy || item.isFresh, now);
    const goesFirst = item.isFresh && members.length < limits.reached && this.#hasEqualClocks;
    if (goesFirst) item.overtaken = new Map();
  }

  update({ group: { id, concurrency, rate }, hasRecord }: UpdateMark, now: number): void {
    const [limits, expected] = [this.#limits.get(id), this.hasRecord(id, now) ?? hasRecord];
    check("updateGroup changes only a record", hasRecord === expected, `it resolves ${hasRecord} for ${id}`);
    this.#events.add(`update ${hasRecord ? "with" : "without"} a record`);
    if (!hasRecord || limits === undefined) return;
    this.rateOf(id).add(rate, { isBusy: true, isDue: false }, now);
    setLimit(limits, concurrency, this.#membersOf(id), true, now);
  }

  /** Undefined while that is open. */
  hasRecord(id: string, now: number): boolean | undefined {
    const [members, rates] = [this.#membersOf(id), this.rateOf(id)];
    if (members.some(isActive) || rates.mustBeOpen(now)) return true;
    const mayHave = members.some((item) => isDue(item, now) || isRunning(item)) || rates.mayBeOpen(now - expiryMsMax);
    return mayHave ? undefined : false;
  }

  limitsOf(id: string): Readonly<Limits> | undefined {
    return this.#limits.get(id);
  }

  /** The items of one take, which are running already. `stopping` has the group of each cancelled attempt that counts. */
  start(taken: readonly Item[], stopping: readonly (string | undefined)[], now: number): void {
    for (const item of taken) {
      const id = item.value.group?.id ?? "";
      const limits = this.#limits.get(id);
      if (limits === undefined) continue;
      const members = this.#membersOf(id);
      const running = members.filter(({ state }) => state === "running").length;
      const mayExceed = members.some(({ formerGroup }) => formerGroup !== undefined);
      check("the limit holds", running <= limits.max || mayExceed, `${running} of ${id} run, for ${limits.max}`);
      const all = running + stopping.filter((group) => group === id).length;
      check(
        "a cancelled job counts in its group",
        all <= limits.max || mayExceed,
        `${all} of ${id}, for ${limits.max}`,
      );
      this.rateOf(id).start(now);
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
      const rates = this.rateOf(id);
      rates.reopen(members, now);
      if (members.some(isActive)) continue;
      // Until a take has seen them, due items may leave their group idle. Any of them may then be the next.
      const possible = members.flatMap((item) => item.limits);
      if (members.some((item) => isDue(item, now) || isRunning(item)) || rates.mayBeOpen(now))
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
      const mayBePaused = this.#pauses.mayHold(id, now - pauseLagMs);
      if (mayBePaused) for (const item of members) item.overtaken = undefined;
      if (mayBePaused || members.some((item) => isDue(item, now) || isRunning(item))) continue;
      if (this.rateOf(id).mayBeOpen(now - expiryMsMax)) continue;
      const key = [...keys].find((each) => each.includes(nameOf(id)));
      check("an idle group costs nothing", key === undefined, `${id} has the key ${key}`);
      this.#events.add(members.length > 0 ? "idle group with delayed items" : "idle group");
    }
  }

  /** The groups of which another item has to start, if a worker has a free slot. */
  shortfalls(stopping: readonly (string | undefined)[], now: number): Shortfall[] {
    return [...this.#limits].flatMap(([id, { reached }]) => {
      const [members, rates] = [this.#membersOf(id), this.rateOf(id)];
      const hasDue = members.some((item) => isDue(item, now));
      if (hasDue && this.#pauses.mustHold(id, now)) this.#events.add("wait for a group's pause");
      if (this.#pauses.mayHold(id, now)) return [];
      const isAtLimit = members.filter(isRunning).length >= reached;
      if (hasDue && isAtLimit) this.#events.add("reached limit");
      if (hasDue && !isAtLimit && rates.mayBeFull(now)) this.#events.add("wait for a rate");
      const free = reached - stopping.filter((group) => group === id).length;
      const detail = rates.mayBeFull(now) ? undefined : shortfallOf(members, free, this.#items, now);
      const guarantee = rates.mayHaveRate ? "the rate is reached" : "the limit is reached";
      return detail === undefined ? [] : { guarantee, detail: `in ${id}, ${detail}` };
    });
  }

  #overtake(id: string, limit: number): void {
    for (const item of this.#items.values()) {
      const { overtaken, value } = item;
      if (overtaken === undefined || !isUntouched(item) || value.group?.id === id) continue;
      if (this.rateOf(value.group?.id ?? "").mayHaveRate) continue;
      const count = (overtaken.get(id) ?? 0) + 1;
      overtaken.set(id, count);
      check("a backlog delays no other group", count <= limit, `${count} of ${id} start before ${value.group?.id}`);
      this.#events.add("wait behind another group");
    }
  }

  rateOf(id: string): RateReference {
    return this.#rates.getOrInsertComputed(id, () => new RateReference(id, this.#events));
  }

  /** The items that are not dead, in the order of their commits. */
  #membersOf(id: string): Item[] {
    const isMember = ({ value, formerGroup }: Item): boolean => (value.group?.id ?? formerGroup) === id;
    return [...this.#items.values()].filter((item) => item.state !== "dead" && isMember(item));
  }
}

/** `isCertain`: the group has a record, or gets one. */
function setLimit(
  limits: Limits,
  concurrency: number,
  members: readonly Item[],
  isCertain: boolean,
  now: number,
): void {
  // A lowered limit may take their places.
  if (concurrency < limits.max) for (const member of members) member.overtaken = undefined;
  if (isCertain) limits.min = limits.max = concurrency;
  limits.reached = members.some((each) => isDue(each, now)) ? Math.min(limits.reached, concurrency) : limits.min;
  limits.peak = Math.max(limits.peak, concurrency);
}
