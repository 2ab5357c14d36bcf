/**
 * @module
 * A probe uses one feature under a new name, and records its progress and safety. It runs again and again.
 */

import type { BalsaClient, Followed, TaskOptions } from "../../../../src/client/index.ts";
import type { Ledger } from "./ledger.ts";

export interface Round {
  /** The client that uses every recipe at once. */
  readonly app: BalsaClient;
  /** Stands for the other processes: it holds what `app` waits for, and makes the changes. */
  readonly other: BalsaClient;
  /** No other round has this name. */
  readonly name: string;
  readonly ledger: Ledger;
  /** For every task. What a task reports fails the run. */
  readonly taskOptions: Required<TaskOptions>;
}

export interface Probe {
  readonly name: string;
  /** How many rounds run at once. Default: 1. */
  readonly callers?: number;
  /** Ends what it has started, unless it throws, which fails the run. */
  run(round: Round): Promise<void>;
}

/** Longer than any limit, so that the end of a lease never stands in for a missed change. */
export const ttl = "2m";

/** The values that a callback has received. */
export class Arrivals<T> {
  readonly values: T[] = [];
  readonly #waiters = new Set<() => void>();

  readonly add = (value: T): void => {
    this.values.push(value);
    for (const check of this.#waiters) check();
  };

  /** Resolves with the value at `index`, once it has arrived. */
  at(index: number): Promise<T> {
    return new Promise((resolve) => {
      const check = (): void => {
        if (index >= this.values.length) return;
        this.#waiters.delete(check);
        resolve(this.values[index] as T);
      };
      this.#waiters.add(check);
      check();
    });
  }
}

/** Resolves once the map has `size` keys. */
export function reachesSize(map: Followed<unknown>, size: number): Promise<void> {
  return new Promise((resolve) => {
    const check = (): void => {
      if (map.size !== size) return;
      unsubscribe();
      resolve();
    };
    const unsubscribe = map.onChange(check);
    check();
  });
}
