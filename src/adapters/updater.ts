/**
 * @module
 * Changes entries by compare-and-set. Concurrent changes of an entry share one read and one write. If each made its
 * own attempts, only one would win each round, and n changes would cost n² / 2 writes.
 */

import { drainShared, type RunInContext } from "../base/async/context.ts";
import { BalsaError } from "../base/errors/balsa-error.ts";
import { detachedOf } from "../client/internals.ts";
import type { NamedEntry } from "./entries.ts";

/** Returns the new entry, or `current` to leave it. It may be called again after a conflict. */
export type EntryUpdate<Value> = (current: NamedEntry<Value>) => NamedEntry<Value>;

export interface UpdaterStore<Value> {
  read(name: string): Promise<(NamedEntry<Value> & { readonly modRevision: number }) | undefined>;
  write(entry: NamedEntry<Value>, condition: { readonly modRevision: number }): Promise<void>;
  now(): number;
}

interface Update<Value> {
  readonly isExpected: (current: NamedEntry<Value>) => boolean;
  readonly change: EntryUpdate<Value>;
  readonly resolve: (isApplied: boolean) => void;
  readonly reject: (cause: unknown) => void;
}

export class Updater<Value> {
  readonly #detached: RunInContext;
  readonly #store: UpdaterStore<Value>;
  /** For each entry with an attempt in flight, the updates that wait for the next attempt. */
  readonly #waiting = new Map<string, Update<Value>[]>();
  /** The highest revision that a failed write expected. Such a write may still apply, until its entry is written. */
  #doubtfulRevision = 0;

  constructor(client: object, store: UpdaterStore<Value>) {
    this.#detached = detachedOf(client);
    this.#store = store;
  }

  /** Resolves with whether the entry existed and was as expected. Only then does `change` apply. */
  update(name: string, update: Pick<Update<Value>, "isExpected" | "change">): Promise<boolean> {
    return new Promise((resolve, reject) => {
      const waiting = this.#waiting.get(name);
      if (waiting === undefined) void this.#drain(name, [{ ...update, resolve, reject }]);
      else waiting.push({ ...update, resolve, reject });
    });
  }

  /** Never rejects. Each conflict means that another write has succeeded. */
  async #drain(name: string, waiting: Update<Value>[]): Promise<void> {
    this.#waiting.set(name, waiting);
    const writeNext = async (): Promise<void> => {
      const batch = waiting.splice(0);
      try {
        const applied = await this.#attempt(name, batch);
        for (const update of batch) update.resolve(applied.has(update));
      } catch (cause) {
        if (isConflict(cause)) waiting.unshift(...batch);
        else for (const { reject } of batch) reject(cause);
      }
    };
    await drainShared(this.#detached, waiting, writeNext, () => this.#waiting.delete(name));
  }

  /** Applies the updates in order, as if each had written alone, and writes the result. Returns those that applied. */
  async #attempt(name: string, batch: readonly Update<Value>[]): Promise<ReadonlySet<Update<Value>>> {
    const applied = new Set<Update<Value>>();
    const stored = await this.#store.read(name);
    if (stored === undefined) return applied;
    let current: NamedEntry<Value> = stored;
    for (const update of batch) {
      if (!update.isExpected(current)) continue;
      current = update.change(current);
      applied.add(update);
      // An expiry in the past deletes the entry.
      if (current.expiresAt !== undefined && current.expiresAt <= this.#store.now()) break;
    }
    const isDoubtful = applied.size > 0 && stored.modRevision <= this.#doubtfulRevision;
    if (current !== stored || isDoubtful) await this.#write(current, stored.modRevision);
    return applied;
  }

  async #write(entry: NamedEntry<Value>, modRevision: number): Promise<void> {
    try {
      await this.#store.write(entry, { modRevision });
    } catch (cause) {
      if (!isConflict(cause)) this.#doubtfulRevision = Math.max(this.#doubtfulRevision, modRevision);
      throw cause;
    }
  }
}

export function isConflict(cause: unknown): boolean {
  return cause instanceof BalsaError && cause.code === "PRECONDITION_FAILED";
}
