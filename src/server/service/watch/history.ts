/**
 * @module
 * Catch-up for watches that are behind. Each reads the history by itself, at its client's pace, and joins the shared
 * feed once it has caught up.
 */

import { Semaphore } from "../../../base/async/semaphore.ts";
import { type ServerClock, systemServerClock } from "../../../base/async/server-clock.ts";
import { TimeSlice } from "../../../base/async/time-slice.ts";
import { afterRevision } from "../../../kv/rows/keys.ts";
import type { ChangesQuery, ChangesRead } from "../../../kv/state-view.ts";
import type { Backend } from "../backend.ts";
import type { CatchUpBudget } from "./catch-up-budget.ts";
import type { WatchFeed } from "./feed.ts";
import { RangeTree } from "./range-tree.ts";
import { historyStartOf, readAfter } from "./read-changes.ts";
import { ChangeEvent } from "./sink.ts";
import type { Watcher } from "./watcher.ts";

const readBytesMax = 256 * 1024;
/** Maximum concurrent reads. When many clients reconnect at once, the rest queue. */
const readsMax = 8;

/**
 * The result of one read: whether it reached the end of the history, or the size of the change that exceeds the budget.
 */
type ReadResult =
  { readonly kind: "delivered"; readonly caughtUp: boolean } | { readonly kind: "full"; readonly bytes: number };

export class WatchHistory {
  readonly #backend: Backend;
  readonly #clock: ServerClock;
  readonly #feed: WatchFeed;
  readonly #budget: CatchUpBudget;
  readonly #readers = new Semaphore(readsMax);

  constructor(backend: Backend, feed: WatchFeed, budget: CatchUpBudget, clock: ServerClock = systemServerClock) {
    this.#clock = clock;
    this.#backend = backend;
    this.#feed = feed;
    this.#budget = budget;
  }

  /** Replays the history to the watcher until it can join the feed. */
  catchUp(watcher: Watcher): void {
    this.#catchUp(watcher).catch((error: unknown) => this.#backend.fail(error));
  }

  async #catchUp(watcher: Watcher): Promise<void> {
    this.#budget.add(watcher);
    try {
      await this.#replay(watcher);
    } finally {
      this.#budget.remove(watcher);
    }
  }

  async #replay(watcher: Watcher): Promise<void> {
    let caughtUp = false;
    // A client that limits the age of its state learns at once that the history has nothing more for it.
    let owesProgress = Number.isFinite(watcher.options.maxAgeMs);
    for (;;) {
      while (this.#feed.reading !== null) await this.#feed.reading;
      // The feed would drop a watcher that is behind with its next event.
      const mustWait = watcher.options.waitsForClient === true && watcher.isBehind;
      if (watcher.ended || (!mustWait && this.#feed.join(watcher, caughtUp))) return;
      await watcher.drained();
      await this.#readers.acquire();
      let result: ReadResult;
      try {
        if (watcher.ended) return;
        result = await this.#readNext(watcher);
      } finally {
        this.#readers.release();
      }
      caughtUp = result.kind === "delivered" && result.caughtUp;
      if (caughtUp && owesProgress) {
        owesProgress = false;
        watcher.keepAlive(null);
      }
      // A watcher with a backlog of its own waits for that to drain, instead of queuing for the budget.
      if (result.kind === "full" && watcher.backlog === 0) await this.#budget.wait(watcher, result.bytes);
      // The read may have completed without I/O, so yield to other work before the next one.
      await new TimeSlice(this.#clock).next();
    }
  }

  async #readNext(watcher: Watcher): Promise<ReadResult> {
    const query = { after: watcher.position, ...filterOf(watcher), bytesMax: readBytesMax };
    const read = await readAfter(this.#backend, query, historyStartOf(watcher.options));
    if (read.kind === "compacted") watcher.endLagged(null);
    if (read.kind !== "changes") return { kind: "delivered", caughtUp: false };
    return this.#deliver(watcher, read);
  }

  async #deliver(watcher: Watcher, { changes, through, more }: ChangesRead): Promise<ReadResult> {
    const slice = new TimeSlice(this.#clock);
    let revision = watcher.position.revision;
    for (const change of changes) {
      if (change.revision !== revision) watcher.advanceBuffered(afterRevision(revision));
      revision = change.revision;
      const event = new ChangeEvent(change);
      const length = watcher.sizeOf(event);
      if (!this.#budget.reserve(watcher, length)) {
        watcher.flushHeld();
        if (!this.#budget.reserve(watcher, length)) return { kind: "full", bytes: length };
      }
      watcher.push(event);
      if (slice.isExpired) await slice.next();
    }
    watcher.endReplay(through);
    return { kind: "delivered", caughtUp: !more };
  }
}

/** Comparing each change with each of many ranges would block the thread. */
function filterOf({ options }: Watcher): Pick<ChangesQuery, "ranges" | "isWanted"> {
  const ranges = options.ranges.map(({ range }) => range);
  if (ranges.length === 1) return { ranges };
  const tree = new RangeTree<null>();
  for (const range of ranges) tree.add(range, null);
  return { ranges: null, isWanted: (key) => tree.contains(key) };
}
