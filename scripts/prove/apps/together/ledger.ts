/**
 * @module
 * Records how long each awaited effect took, and how often each rule held, and turns both into checks.
 */

import { sleep } from "../../../../src/base/async/timer.ts";
import { formatCount, formatMs } from "../../../stage/table.ts";
import { type Check, check, noneOf } from "../../experiment.ts";

export class Ledger {
  readonly #limitMs: number;
  readonly #waits = new Map<string, number[]>();
  readonly #rules = new Map<string, boolean[]>();

  constructor(limitMs: number) {
    this.#limitMs = limitMs;
  }

  /** Progress: awaits an effect that is due in `dueInMs`. Throws once it is later than the limit. */
  async within<T>(what: string, effect: Promise<T>, dueInMs = 0): Promise<T> {
    const dueAtMs = performance.now() + dueInMs;
    const settled = new AbortController();
    const late = sleep(dueInMs + this.#limitMs, settled.signal).then(() => undefined);
    try {
      const outcome = await Promise.race([effect.then((value) => ({ value })), late]);
      append(this.#waits, what, outcome === undefined ? Number.POSITIVE_INFINITY : performance.now() - dueAtMs);
      if (outcome === undefined) throw new Error(`not within ${formatMs(this.#limitMs)}: ${what}`);
      return outcome.value;
    } finally {
      settled.abort();
    }
  }

  /** Safety: counts one case of something that must never happen. */
  never(what: string, hasHappened: boolean): void {
    append(this.#rules, what, hasHappened);
  }

  get checks(): readonly Check[] {
    const progress = [...this.#waits].map(([what, times]) => {
      const late = times.filter((ms) => !Number.isFinite(ms)).length;
      const slowest = formatMs(times.reduce((one, other) => Math.max(one, other), 0));
      const measured = `${late > 0 ? `${late} late` : `${slowest}, slowest`} of ${formatCount(times.length)}`;
      return check(what, `<= ${formatMs(this.#limitMs)}`, measured, late === 0);
    });
    const safety = [...this.#rules].map(([what, cases]) => noneOf(what, cases.filter(Boolean).length, cases.length));
    return [...progress, ...safety];
  }
}

function append<T>(lists: Map<string, T[]>, key: string, value: T): void {
  const list = lists.get(key) ?? [];
  lists.set(key, list);
  list.push(value);
}
