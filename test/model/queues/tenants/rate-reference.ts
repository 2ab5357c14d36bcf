/**
 * @module
 * Counts the starts of one group, or of the queue, in the windows of its rate.
 *
 * It is open whether a due item keeps its group from being idle, and which item then gives the group its rate. So the
 * reference keeps every possible state. A start has to fit one of them, and is demanded only if it fits all.
 */

import { check, type Rate } from "./guarantees.ts";
import { type Item, isActive } from "./item.ts";

interface State {
  /** Null once it was removed. */
  readonly rate: Rate | null | undefined;
  /** The times of the last window, and its starts. */
  readonly startsAt: number;
  readonly endsAt: number;
  readonly starts: number;
}

const withoutWindow = { startsAt: 0, endsAt: 0, starts: 0 };

export class RateReference {
  readonly #name: string;
  readonly #events: Set<string>;
  #states: readonly State[];

  constructor(name: string, events: Set<string>, rate?: Rate) {
    this.#name = name;
    this.#events = events;
    this.#states = [{ rate, ...withoutWindow }];
  }

  get mayHaveRate(): boolean {
    return this.#states.some(({ rate }) => Boolean(rate));
  }

  get possibleRates(): (Rate | undefined)[] {
    return this.#states.map(({ rate }) => rate ?? undefined);
  }

  /** For each possible state, the end of its window if that is full, or else 0. */
  fullUntil(now: number): number[] {
    return this.#states.map((state) => (isFull(state, now) ? state.endsAt : 0));
  }

  mustBeOpen(now: number): boolean {
    return this.#states.every(({ endsAt }) => now < endsAt);
  }

  /** The times at which the last window may end. */
  get ends(): number[] {
    return this.#states.map(({ endsAt }) => endsAt);
  }

  mayBeOpen(now: number): boolean {
    return this.#states.some(({ endsAt }) => now < endsAt);
  }

  mayBeFull(now: number): boolean {
    return this.#states.some((state) => isFull(state, now));
  }

  /** For an add or an update. `isBusy`: the group is certainly not idle. `isDue`: the item joins it at once. */
  add(rate: State["rate"], { isBusy, isDue }: Readonly<Record<"isBusy" | "isDue", boolean>>, now: number): void {
    this.#update((state) => {
      const isOpen = now < state.endsAt;
      if (isOpen) this.#noteChange(state, rate, now);
      if (rate === null && (isBusy || isOpen || isDue)) return [{ rate, ...withoutWindow }];
      if (isOpen && rate) return [{ ...state, rate, endsAt: Math.min(state.endsAt, state.startsAt + perMsOf(rate)) }];
      if (isBusy || isOpen) return [{ ...state, rate: rate ?? state.rate }];
      return isDue && rate !== undefined ? [{ ...state, rate }] : [state, { ...state, rate }];
    });
  }

  /** Call it whenever items may have ended or returned. `members` are the group's items that are not dead. */
  reopen(members: readonly Item[], now: number): void {
    const isBusy = members.some(isActive);
    const rates = [...new Set(members.flatMap((item) => [...item.rates]))];
    this.#update((state) => {
      const mayBeIdle = !isBusy && state.endsAt <= now;
      if (mayBeIdle && members.length === 0) return [{ ...state, rate: undefined }];
      return mayBeIdle || state.rate === undefined ? [state, ...rates.map((rate) => ({ ...state, rate }))] : [state];
    });
    // An item may return with the rate that its group had when it left.
    for (const item of members) for (const { rate } of this.#states) if (rate !== undefined) item.rates.add(rate);
  }

  start(now: number): void {
    const detail = `${this.#name} starts an item at ${now}, despite ${JSON.stringify(this.#states)}`;
    this.#update((state) => {
      const { rate, endsAt, starts } = state;
      if (isFull(state, now)) return [];
      if (now < endsAt) return [{ ...state, starts: starts + 1 }];
      return [{ rate, ...(rate ? { startsAt: now, endsAt: now + perMsOf(rate), starts: 1 } : withoutWindow) }];
    });
    check("no window has more than max starts", this.#states.length > 0, detail);
  }

  #noteChange(state: State, rate: State["rate"], now: number): void {
    if (!state.rate || !isFull(state, now)) return;
    if (rate && state.startsAt + perMsOf(rate) < state.endsAt) this.#events.add("shorter per in a full window");
    if (rate === undefined) this.#events.add("add without a rate in a full window");
    else if (rate === null) this.#events.add("removed rate in a full window");
    else if (rate.max > state.starts) this.#events.add("raised max in a full window");
    else if (rate.per !== state.rate.per) this.#events.add("changed per in a full window");
  }

  #update(next: (state: State) => State[]): void {
    const keyOf = ({ rate, startsAt, endsAt, starts }: State): string =>
      [rate === null, rate?.max, rate?.per, startsAt, endsAt, starts].join();
    this.#states = [...new Map(this.#states.flatMap(next).map((state) => [keyOf(state), state])).values()];
  }
}

export function perMsOf({ per }: Rate): number {
  return Number.parseInt(per, 10);
}

function isFull({ rate, endsAt, starts }: State, now: number): boolean {
  return now < endsAt && starts >= (rate?.max ?? Infinity);
}
