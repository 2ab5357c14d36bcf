/**
 * @module
 * Follows the items of one queue for all its waiters in a client. It watches the keys that show a state, and none with
 * an item's value. If it gets no watch, it polls those keys.
 */

import { onAbort } from "../../../../base/async/abort.ts";
import { Semaphore } from "../../../../base/async/semaphore.ts";
import { textOf } from "../../../../base/bytes.ts";
import { messageOf } from "../../../../base/errors/caught.ts";
import { warn, warnOnce } from "../../../../base/warn.ts";
import type { Change } from "../../../api/change.ts";
import type { Item } from "../../../api/item.ts";
import { hasCode } from "../../../support/thrown.ts";
import { retryPauseMs } from "../../../tasks/requests.ts";
import type { TaskRuntime } from "../../../tasks/runtime.ts";
import { find } from "../find.ts";
import type { Reading } from "../found.ts";
import { parseRunning, parseWaiting } from "../layout.ts";
import type { FullQueueContext } from "../orphans.ts";
import { readGroups } from "./read-groups.ts";

export interface Waiter {
  readonly id: string;
  /** The revision of the waiter's first read. */
  since: number | undefined;
  /** The records by which the item became done or dead, oldest first. */
  readonly ends: { readonly state: "done" | "dead"; readonly record: Item }[];
  /** The key that showed the item's state at `placedAt`: its waiting key, its running key, or that of a pending value. */
  key: string;
  placedAt: number;
  /** The last revision at which the item may have left its key. */
  leftAt: number;
  wake: () => void;
}

/** The most reads in flight. This leaves most of the client's requests to the program. */
const readsMax = 16;

const watches = new WeakMap<TaskRuntime, Map<string, ItemWatch>>();

export class ItemWatch {
  readonly #context: FullQueueContext;
  /** The waiters by their id, and by their key. */
  readonly #byId = new Map<string, Set<Waiter>>();
  readonly #byKey = new Map<string, Set<Waiter>>();
  readonly #permits = new Semaphore(readsMax);
  /** For each read in flight, the keys that have changed meanwhile, with the revision. */
  readonly #reads = new Set<Map<string, number>>();
  /** The revision after which all changes arrive; undefined without subscriptions. */
  #since: number | undefined;
  /** The functions that end the subscriptions, or the pause after their failure. */
  #cancels: (() => void)[] = [];
  /** The last revision at which a worker has gone. */
  #workerGoneAt = 0;
  /** Counts the ends of the subscriptions. An earlier read is void, since revisions may have started again. */
  #epoch = 0;

  private constructor(context: FullQueueContext) {
    this.#context = context;
  }

  /** The client's watch of this queue. It lasts until its last waiter is deleted. */
  static of(context: FullQueueContext): ItemWatch {
    const byQueue = watches.get(context.runtime) ?? new Map<string, ItemWatch>();
    const watch = byQueue.get(context.layout.prefix) ?? new ItemWatch(context);
    watches.set(context.runtime, byQueue.set(context.layout.prefix, watch));
    return watch;
  }

  get #waiters(): Waiter[] {
    return [...this.#byId.values()].flatMap((waiters) => [...waiters]);
  }

  add(id: string): Waiter {
    const waiter: Waiter = { id, since: undefined, ends: [], key: "", placedAt: 0, leftAt: 0, wake: () => undefined };
    addTo(this.#byId, id, waiter);
    return waiter;
  }

  delete(waiter: Waiter): void {
    deleteFrom(this.#byId, waiter.id, waiter);
    deleteFrom(this.#byKey, waiter.key, waiter);
    if (this.#byId.size > 0) return;
    this.#cancel();
    watches.get(this.#context.runtime)?.delete(this.#context.layout.prefix);
  }

  /** Reads the item, and notes its key. `signal` has to fire before the waiter is deleted. */
  async read(waiter: Waiter, signal: AbortSignal): Promise<Reading> {
    await this.#permits.acquire();
    const changed = new Map<string, number>();
    try {
      signal.throwIfAborted();
      this.#reads.add(changed);
      const epoch = this.#epoch;
      waiter.leftAt = 0;
      const reading = await find(this.#context, waiter.id);
      signal.throwIfAborted();
      if (epoch !== this.#epoch) return reading;
      waiter.since ??= reading.revision;
      const key = this.#keyOf(waiter.id, reading);
      this.#place(waiter, key, reading.revision);
      waiter.leftAt = Math.max(waiter.leftAt, changed.get(key) ?? 0);
      return reading;
    } finally {
      this.#reads.delete(changed);
      this.#permits.release();
    }
  }

  /** Resolves when the item may have ended. Call it after `read`. */
  async untilLeft(waiter: Waiter, signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    if (this.#cancels.length === 0 && waiter.since !== undefined) this.#subscribe(waiter.placedAt);
    const detach = onAbort(signal, () => waiter.wake());
    while (!signal.aborted && !this.#mayHaveEnded(waiter)) await new Promise<void>((wake) => (waiter.wake = wake));
    detach();
  }

  #mayHaveEnded({ ends, key, placedAt, leftAt }: Waiter): boolean {
    const orphanedAt = key.startsWith(this.#context.layout.running) ? this.#workerGoneAt : 0;
    return ends.length > 0 || Math.max(leftAt, orphanedAt, this.#since ?? 0) > placedAt;
  }

  #keyOf(id: string, { found, pending }: Reading): string {
    if (found?.state === "running" || (found?.state === "orphan" && pending === undefined)) return found.slot.key;
    return found?.state === "waiting" && pending === undefined ? found.key : this.#context.layout.plans + id;
  }

  #place(waiter: Waiter, key: string, revision: number): void {
    if (revision < waiter.placedAt) return;
    deleteFrom(this.#byKey, waiter.key, waiter);
    addTo(this.#byKey, key, waiter);
    waiter.key = key;
    waiter.placedAt = revision;
  }

  #subscribe(since: number): void {
    const { runtime, layout } = this.#context;
    const prefixes = [layout.index, layout.running, layout.plans, layout.dead, layout.done];
    // The first subscription without a connection polls and warns for all.
    const unconnected = new Set(prefixes);
    const isFirst = (prefix: string): boolean => prefixes.find((each) => unconnected.has(each)) === prefix;
    const epoch = this.#epoch;
    this.#since = since;
    this.#cancels = prefixes.map((prefix) =>
      runtime.subscribe({ prefix }, since, {
        onRevision: (_, changes) => {
          for (const change of changes) this.#onChange(change);
        },
        onConnection: (isConnected) => {
          if (isConnected) unconnected.delete(prefix);
          else unconnected.add(prefix);
        },
        onShortage: ({ message }) => {
          if (isFirst(prefix)) warn(`finished(): ${message}`);
        },
        poll: () => isFirst(prefix) && this.#poll(),
        onEnd: (cause) => {
          if (epoch === this.#epoch) this.#onEnd(cause);
        },
      }),
    );
  }

  #onChange(change: Change): void {
    const { layout } = this.#context;
    const { revision } = change;
    const key = textOf(change.key);
    for (const changed of this.#reads) changed.set(key, revision);
    for (const waiter of this.#byKey.get(key) ?? []) leave(waiter, revision);
    if (change.kind === "delete") {
      if (!key.startsWith(layout.workers)) return;
      this.#workerGoneAt = revision;
      for (const waiter of this.#waiters) waiter.wake();
      return;
    }
    const record = change.item;
    const state = (["done", "dead"] as const).find((each) => key.startsWith(layout[each]));
    if (state !== undefined) {
      for (const waiter of this.#byId.get(key.slice(layout[state].length)) ?? []) {
        waiter.ends.push({ state, record });
        waiter.wake();
      }
    } else if (key.startsWith(layout.running) || key.startsWith(layout.waiting)) {
      const id = (key.startsWith(layout.running) ? parseRunning : parseWaiting)(record.value)?.id;
      for (const waiter of this.#byId.get(id ?? "") ?? []) this.#place(waiter, key, revision);
    }
  }

  async #poll(): Promise<void> {
    const { layout } = this.#context;
    const groups = [...this.#byKey].map(([key, waiters]) => ({
      keys: key.startsWith(layout.running) ? [key, layout.workerOf(key)] : [key],
      waiters,
    }));
    for await (const [{ waiters }, items] of readGroups(this.#context, groups))
      for (const waiter of waiters)
        if (items.some((item) => item === undefined || item.modRevision > waiter.placedAt))
          leave(waiter, Number.POSITIVE_INFINITY);
  }

  /** Restarts after a subscription has ended: all waiters read again, and the first of them subscribes. */
  #onEnd(cause: unknown): void {
    const { runtime, clock } = this.#context;
    this.#cancel();
    if (runtime.link.closed || this.#byId.size === 0) return;
    const restart = (): void => {
      this.#cancel();
      this.#workerGoneAt = 0;
      for (const waiter of this.#waiters) {
        Object.assign(waiter, { since: undefined, placedAt: 0, ends: [] });
        leave(waiter, Number.POSITIVE_INFINITY);
      }
    };
    if (hasCode(cause, "COMPACTED")) return restart();
    warnOnce(`finished(): the watch has ended, and is opened again: ${messageOf(cause)}`);
    const timer = clock.setTimer(retryPauseMs, restart);
    this.#cancels = [() => timer.cancel()];
  }

  #cancel(): void {
    for (const cancel of this.#cancels.splice(0)) cancel();
    this.#since = undefined;
    this.#epoch += 1;
  }
}

function leave(waiter: Waiter, revision: number): void {
  waiter.leftAt = Math.max(waiter.leftAt, revision);
  waiter.wake();
}

function addTo(index: Map<string, Set<Waiter>>, name: string, waiter: Waiter): void {
  index.set(name, (index.get(name) ?? new Set()).add(waiter));
}

function deleteFrom(index: Map<string, Set<Waiter>>, name: string, waiter: Waiter): void {
  const waiters = index.get(name);
  if (waiters?.delete(waiter) === true && waiters.size === 0) index.delete(name);
}
