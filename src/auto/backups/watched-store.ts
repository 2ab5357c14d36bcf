/**
 * @module
 * Wraps a store, so that a call which makes no progress is logged, and later fails. The store may ignore its signal.
 */

import { joinSignals, unlessAborted } from "../../base/async/abort.ts";
import { startBackgroundTimer, type Timer } from "../../base/async/timer.ts";
import { locationOf } from "./destination.ts";
import type { BackupStore } from "./options.ts";

const quietMs = 30_000;
/** Both exceed the limits of `balsa/s3`, whose errors are more precise. */
const stallMsMax = 2 * 60_000;
/** A store may take all chunks first, and upload them afterwards. */
const uploadStallMsMax = 15 * 60_000;

export interface StallOptions {
  readonly warn: (message: string) => void;
  /** Whether a stalled call fails, so that its caller tries again. */
  readonly hasTimeLimits: boolean;
  /** The limit for all calls but the upload of a backup. Default: 2 minutes. */
  readonly stallMs?: number;
  /** The limit for the upload of a backup. Default: 15 minutes. */
  readonly uploadStallMs?: number;
}

export function watchedStore(
  store: BackupStore,
  { warn, hasTimeLimits, stallMs = stallMsMax, uploadStallMs = uploadStallMsMax }: StallOptions,
): BackupStore {
  const watch = (action: string, signal: AbortSignal, limitMs = stallMs): WatchedCall =>
    new WatchedCall(signal, hasTimeLimits ? limitMs : null, () =>
      warn(`still waiting for ${locationOf(store)} to ${action}, after ${quietMs / 1_000} s without progress`),
    );
  return {
    location: store.location,
    async *list(signal) {
      yield* watch("list the backups", signal).iterate((own) => store.list(own));
    },
    async *read(name, signal) {
      yield* watch(`read ${name}`, signal).iterate((own) => store.read(name, own));
    },
    write(name, chunks, signal) {
      const call = watch(`write ${name}`, signal, name.endsWith(".balsa") ? uploadStallMs : stallMs);
      return call.run((own) => store.write(name, call.supply(chunks), own));
    },
    delete: (name, signal) => watch(`delete ${name}`, signal).run((own) => store.delete(name, own)),
  };
}

/** One call of a store. Each name or chunk that passes restarts its timers. */
class WatchedCall {
  readonly #signal: AbortSignal;
  readonly #release: () => void;
  #timers: Timer[];

  constructor(signal: AbortSignal, limitMs: number | null, onQuiet: () => void) {
    const timeout = new AbortController();
    ({ signal: this.#signal, release: this.#release } = joinSignals([signal, timeout.signal]));
    this.#timers = [startBackgroundTimer(onQuiet, quietMs)];
    if (limitMs === null) return;
    const limit = limitMs < 60_000 ? `${limitMs / 1_000} s` : `${limitMs / 60_000} minutes`;
    const expire = (): void => timeout.abort(new Error(`the store made no progress for ${limit}`));
    this.#timers.push(startBackgroundTimer(expire, limitMs));
  }

  async run(start: (signal: AbortSignal) => Promise<void>): Promise<void> {
    try {
      await unlessAborted(Promise.resolve(start(this.#signal)), this.#signal);
    } finally {
      this.#end();
    }
  }

  async *iterate<Item>(start: (signal: AbortSignal) => AsyncIterable<Item>): AsyncGenerator<Item> {
    const signal = this.#signal;
    const items = (async function* () {
      yield* start(signal);
    })();
    try {
      for (;;) {
        const next = await unlessAborted(items.next(), signal);
        if (next.done === true) return;
        this.#restartTimers();
        yield next.value;
      }
    } finally {
      this.#end();
      // Not awaited, because it queues behind a read that may never end.
      items.return().catch(() => undefined);
    }
  }

  /** Throws once the call has failed. A store that continues then must not take the closed source for a complete file. */
  async *supply(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
    for await (const chunk of chunks) {
      this.#signal.throwIfAborted();
      this.#restartTimers();
      yield chunk;
    }
    this.#signal.throwIfAborted();
  }

  #restartTimers(): void {
    for (const timer of this.#timers) timer.refresh();
  }

  #end(): void {
    for (const timer of this.#timers) clearTimeout(timer);
    this.#timers = [];
    this.#release();
  }
}
