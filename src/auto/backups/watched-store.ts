/**
 * @module
 * Wraps a store, so that its faults are noticed. A call which makes no progress is logged, and later fails. The store
 * may ignore its signal. A listing that hides a file is reported.
 *
 * A call without a response can delay all voters' backups, and change files too, until it fails. A request to a bucket
 * fails after 60 s, or after 10 minutes if it writes (11 if it was repeated). The upload of an empty marker fails after
 * 2 minutes, and that of a backup to the program's own store after 15 minutes without progress. A write to a directory
 * has no limit.
 */

import { extname } from "node:path";
import { joinSignals, unlessAborted } from "../../base/async/abort.ts";
import { startBackgroundTimer, type Timer } from "../../base/async/timer.ts";
import { locationOf } from "./destination.ts";
import type { BackupStore } from "./options.ts";
import { recoverySilenceMsMax, recoveryUploadMsMax } from "./recovering.ts";
import { type PacedStore, resetPace } from "./s3/upload-pace.ts";

const quietMs = 30_000;
/** Both exceed the limits of `balsa/s3`, whose errors are more precise. */
const stallMsMax = 2 * 60_000;
/** A store may take all chunks first, and upload them afterwards. */
const uploadStallMsMax = 15 * 60_000;

export interface WatchedStoreOptions {
  readonly warn: (message: string) => void;
  /** Whether a stalled call fails, so that its caller tries again. */
  readonly hasTimeLimits: boolean;
  /** The limit for all calls but the upload of a backup. Default: 2 minutes. */
  readonly stallMs?: number;
  /** The limit for the upload of a backup. Default: 15 minutes. */
  readonly uploadStallMs?: number;
  /** Receives, after a complete listing, whether that has hidden a file which was written through this wrapper. */
  readonly onListed?: (hidesFile: boolean) => void;
}

export function watchedStore(
  store: BackupStore,
  { warn, hasTimeLimits, stallMs = stallMsMax, uploadStallMs = uploadStallMsMax, onListed }: WatchedStoreOptions,
): BackupStore {
  const watch = (action: string, signal: AbortSignal, limitMs = stallMs): WatchedCall =>
    new WatchedCall(signal, hasTimeLimits ? limitMs : null, () =>
      warn(`still waiting for ${locationOf(store)} to ${action}, after ${quietMs / 1_000} s without progress`),
    );
  const watched: BackupStore = {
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
  return onListed === undefined ? watched : withCheckedListings(watched, warn, onListed);
}

/**
 * No node runs during a recovery, so even a directory gets time limits. After a slow upload, a bucket's store would
 * repeat a silent one only beyond the limit, and the recovery would lose the change files. So its pace is reset.
 */
export function recoveryStore(store: PacedStore, warn: WatchedStoreOptions["warn"], uploadBytes: number): BackupStore {
  store[resetPace]?.();
  const limits = { stallMs: recoverySilenceMsMax, uploadStallMs: recoveryUploadMsMax(uploadBytes) };
  return watchedStore(store, { warn, hasTimeLimits: true, ...limits });
}

/**
 * Looks in each listing for the last file of each kind that was written before it. Another instance may have deleted
 * that file, so it counts as hidden only if it can still be read. The listing does not wait for that read.
 */
function withCheckedListings(
  store: BackupStore,
  warn: WatchedStoreOptions["warn"],
  onListed: (hidesFile: boolean) => void,
): BackupStore {
  /** By extension, because kinds sort apart, and a store may hide only a range of names. */
  const lastWritten = new Map<string, string>();
  let isChecking = false;
  let wasHidden = false;
  const forget = (name: string): void => {
    if (lastWritten.get(extname(name)) === name) lastWritten.delete(extname(name));
  };
  const check = async (missing: Iterable<string>, signal: AbortSignal): Promise<void> => {
    let hidden: string | undefined;
    for (const name of missing) {
      if (hidden !== undefined) break;
      if (await canRead(store, name, signal)) hidden = name;
      else forget(name);
    }
    if (signal.aborted) return;
    onListed(hidden !== undefined);
    const isNew = hidden !== undefined && !wasHidden;
    wasHidden = hidden !== undefined;
    if (isNew) warn(`${locationOf(store)} holds ${hidden}, but does not list it. A restore can miss such files`);
  };
  return {
    ...store,
    async *list(signal) {
      const missing = new Set(lastWritten.values());
      for await (const name of store.list(signal)) {
        missing.delete(name);
        yield name;
      }
      if (isChecking) return;
      isChecking = true;
      // The program's `log` may throw.
      void check(missing, signal)
        .catch(() => undefined)
        .then(() => {
          isChecking = false;
        });
    },
    async write(name, chunks, signal) {
      await store.write(name, chunks, signal);
      lastWritten.set(extname(name), name);
    },
    delete(name, signal) {
      forget(name);
      return store.delete(name, signal);
    },
  };
}

async function canRead(store: BackupStore, name: string, signal: AbortSignal): Promise<boolean> {
  try {
    for await (const _ of store.read(name, signal)) break;
    return true;
  } catch {
    return false;
  }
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
