/**
 * @module
 * Catch-up for watches that are behind. Each reads the history by itself, at its client's pace, and joins the shared
 * feed once it has caught up.
 */

import { Semaphore } from "../../../base/async/semaphore.ts";
import { Slice } from "../../../base/async/time-slice.ts";
import { afterRevision } from "../../../kv/rows/keys.ts";
import type { ChangesRead } from "../../../kv/state-view.ts";
import type { Backend } from "../backend.ts";
import type { PastRoom } from "./catch-up-budget.ts";
import type { WatchFeed } from "./feed.ts";
import { ChangeEvent } from "./sink.ts";
import { readAfter } from "./step.ts";
import type { Watcher } from "./watcher.ts";

const readBytesMax = 256 * 1024;
/** Maximum concurrent reads. When many clients reconnect at once, the rest queue. */
const readsMax = 8;

/**
 * The result of one read: whether it reached the end of the history, or the size of the change that exceeds the budget.
 */
type Step = { readonly kind: "delivered"; readonly caughtUp: boolean } | { readonly kind: "full"; readonly bytes: number };

export class WatchHistory {
  readonly #backend: Backend;
  readonly #feed: WatchFeed;
  readonly #room: PastRoom;
  readonly #readers = new Semaphore(readsMax);

  constructor(backend: Backend, feed: WatchFeed, room: PastRoom) {
    this.#backend = backend;
    this.#feed = feed;
    this.#room = room;
  }

  /** Replays the history to the watcher until it can join the feed. */
  follow(watcher: Watcher): void {
    this.#follow(watcher).catch((error: unknown) => this.#backend.fail(error));
  }

  async #follow(watcher: Watcher): Promise<void> {
    this.#room.enter(watcher);
    try {
      await this.#bring(watcher);
    } finally {
      this.#room.leave(watcher);
    }
  }

  async #bring(watcher: Watcher): Promise<void> {
    let caughtUp = false;
    for (;;) {
      while (this.#feed.reading !== null) await this.#feed.reading;
      if (watcher.ended || this.#feed.join(watcher, caughtUp)) return;
      await watcher.drained();
      await this.#readers.acquire();
      let step: Step;
      try {
        if (watcher.ended) return;
        step = await this.#step(watcher);
      } finally {
        this.#readers.release();
      }
      caughtUp = step.kind === "delivered" && step.caughtUp;
      // A watcher with a backlog of its own waits for that to drain, instead of queuing for the budget.
      if (step.kind === "full" && watcher.backlog === 0) await this.#room.wait(watcher, step.bytes);
      // The read may have completed without I/O, so yield to other work before the next one.
      await new Slice().next();
    }
  }

  async #step(watcher: Watcher): Promise<Step> {
    const ask = { after: watcher.position, ranges: [watcher.ask.range], bytesMax: readBytesMax };
    const read = await readAfter(this.#backend, ask, "compacted");
    if (read.kind === "compacted") watcher.turnAway(null);
    if (read.kind !== "changes") return { kind: "delivered", caughtUp: false };
    return this.#give(watcher, read);
  }

  async #give(watcher: Watcher, { changes, through, more }: ChangesRead): Promise<Step> {
    const slice = new Slice();
    let revision = watcher.position.revision;
    for (const change of changes) {
      if (change.revision !== revision) watcher.reach(afterRevision(revision));
      revision = change.revision;
      const event = new ChangeEvent(change);
      const length = watcher.sizeOf(event);
      if (!this.#room.take(watcher, length)) {
        watcher.pause();
        if (!this.#room.take(watcher, length)) return { kind: "full", bytes: length };
      }
      watcher.take(event);
      if (slice.isOver) await slice.next();
    }
    watcher.reach(through);
    return { kind: "delivered", caughtUp: !more };
  }
}
