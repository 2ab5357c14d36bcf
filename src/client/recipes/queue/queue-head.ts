/**
 * @module
 * A worker's copy of the first waiting items and of the list of workers, which a watch keeps current.
 *
 * The copy is complete below a boundary, and is refilled from there. So its cost does not depend on the queue's length,
 * and only the first listing passes the rows that taken items leave until compaction.
 */

import type { Change } from "../../api/change.ts";
import type { Item } from "../../api/item.ts";
import { textOf } from "../../support/bytes.ts";
import type { QueueContext } from "./orphans.ts";

export interface Entry {
  readonly key: string;
  readonly value: Uint8Array;
  readonly dueTime: number;
}

export interface DueEntries {
  /** Oldest first. */
  readonly entries: readonly Entry[];
  /** When the next delayed item is due; Infinity if there is none. Exact only if fewer than `limit` are due. */
  readonly nextTime: number;
}

const pageSize = 256;
const refillBelow = 192;
const entriesMax = 1_024;

export class QueueHead {
  /** The ids of workers that have gone since the head was loaded. The reader removes them. */
  readonly departed: Set<string> = new Set();
  readonly #context: QueueContext;
  readonly #signal: AbortSignal;
  readonly #onChange: () => void;
  /** Sorted by key. */
  readonly #entries: Entry[] = [];
  /** For each worker's key, the revision at which it became idle; 0 while it is busy. */
  readonly #workers = new Map<string, number>();
  /** The first key that `#entries` does not cover; undefined if it covers all. */
  #boundary: string | undefined;
  /** Changes that arrive during a listing. They are applied after it, since it may be older. */
  #deferred: Change[] | undefined;
  #ended: { readonly cause: unknown } | undefined;
  #unsubscribe: (() => void) | undefined;

  constructor(context: QueueContext, signal: AbortSignal, onChange: () => void) {
    this.#context = context;
    this.#signal = signal;
    this.#onChange = onChange;
    this.#boundary = context.layout.waiting;
  }

  /** Whether the head is loaded, and `update` has not reported the end of its watch. */
  get isLive(): boolean {
    return this.#unsubscribe !== undefined;
  }

  get workerCount(): number {
    return this.#workers.size;
  }

  async load(): Promise<void> {
    const { client, runtime, layout } = this.#context;
    const revision = await this.#refill();
    await runtime.limit(async () => {
      for await (const item of client.list({ prefix: layout.workers }, { revision, signal: this.#signal }))
        this.#setWorker(textOf(item.key), item);
    }, this.#signal);
    this.#unsubscribe = runtime.subscribe({ prefix: layout.index }, revision, {
      onRevision: (_revision, changes) => {
        for (const change of changes) this.#apply(change);
        if (changes.length > 0) this.#onChange();
      },
      onEnd: (cause) => {
        this.#ended = { cause };
        this.#onChange();
      },
    });
  }

  close(): void {
    this.#unsubscribe?.();
    this.#unsubscribe = undefined;
  }

  /** Lists more items if few are left. Throws if the watch has ended: the head has to be replaced. */
  async update(): Promise<void> {
    if (this.#ended !== undefined) {
      this.close();
      throw this.#ended.cause;
    }
    while (this.#boundary !== undefined && this.#entries.length < refillBelow) await this.#refill();
  }

  due(now: number, limit: number): DueEntries {
    const entries: Entry[] = [];
    let nextTime = Number.POSITIVE_INFINITY;
    for (const entry of this.#entries) {
      if (entry.dueTime > now) nextTime = Math.min(nextTime, entry.dueTime);
      else if (entries.push(entry) === limit) break;
    }
    return { entries, nextTime };
  }

  /** Forgets an entry without waiting for the watch. */
  remove(key: string): void {
    const at = this.#positionOf(key);
    if (this.#entries[at]?.key === key) this.#entries.splice(at, 1);
  }

  /** The number of idle workers that became idle after this one. */
  idleRankOf(workerKey: string): number {
    const since = this.#workers.get(workerKey) ?? 0;
    let rank = 0;
    if (since > 0) for (const other of this.#workers.values()) if (other > since) rank += 1;
    return rank;
  }

  /** Returns the revision of the listing. */
  async #refill(): Promise<number> {
    const { client, runtime, layout } = this.#context;
    // "0" follows "/".
    const range = { start: this.#boundary, end: `${layout.waiting.slice(0, -1)}0` };
    const deferred: Change[] = [];
    this.#deferred = deferred;
    try {
      const options = { limit: pageSize, signal: this.#signal };
      const { items, cursor, revision } = await runtime.limit(() => client.listPage(range, options), this.#signal);
      const last = items.at(-1);
      this.#boundary = cursor === undefined || last === undefined ? undefined : `${textOf(last.key)}\0`;
      for (const { key, value } of items) this.#insert(textOf(key), value);
      return revision;
    } finally {
      this.#deferred = undefined;
      for (const change of deferred) this.#apply(change);
    }
  }

  #apply(change: Change): void {
    if (this.#deferred !== undefined) return void this.#deferred.push(change);
    const { waiting, workers } = this.#context.layout;
    const key = textOf(change.key);
    if (key.startsWith(waiting)) {
      if (change.kind === "put") this.#insert(key, change.item.value);
      else this.remove(key);
    } else if (key.startsWith(workers)) {
      if (change.kind === "put") this.#setWorker(key, change.item);
      else if (this.#workers.delete(key)) this.departed.add(key.slice(workers.length));
    }
  }

  #setWorker(key: string, { value, modRevision }: Item): void {
    this.#workers.set(key, textOf(value) === "idle" ? modRevision : 0);
  }

  #insert(key: string, value: Uint8Array): void {
    if (this.#boundary !== undefined && key >= this.#boundary) return;
    const at = this.#positionOf(key);
    if (this.#entries[at]?.key === key) return;
    this.#entries.splice(at, 0, { key, value, dueTime: this.#context.layout.dueTimeOf(key) });
    if (this.#entries.length > entriesMax) this.#boundary = this.#entries.pop()?.key;
  }

  /** The position of the first entry whose key is not below `key`. */
  #positionOf(key: string): number {
    let [low, high] = [0, this.#entries.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#entries[middle]?.key ?? key) < key) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}
