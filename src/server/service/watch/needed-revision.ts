/**
 * @module
 * The oldest revision that this node's readers may still ask for, here or at another node. The history is not shortened
 * beyond it for a newcomer (docs/architecture/storage.md, "A short history for newcomers").
 */

import type { ServerClock } from "../../../base/async/server-clock.ts";

/**
 * Covers a client that reconnects, or starts a watch after a listing. That includes current watches, whose clients
 * notice a dead connection only after 40 s.
 */
export const reconnectMs = 60_000;
/** Covers a client that is known to be working through a page or a backlog. */
export const slowReaderMs = 300_000;
/** Needs that end within one period share an entry, which bounds their number. */
const periodMs = 5_000;

export class NeededRevision {
  readonly #clock: ServerClock;
  readonly #publish: (revision: number | null) => void;
  /** The oldest revision among the needs that end at each time. */
  readonly #byEnd = new Map<number, number>();
  readonly #held = new Set<{ readonly revision: number }>();
  #oldest = Number.POSITIVE_INFINITY;
  #stopChecks: (() => void) | undefined;

  /** `publish` is called when the oldest revision may have changed, with null once there is none. */
  constructor(clock: ServerClock, publish: (revision: number | null) => void) {
    this.#clock = clock;
    this.#publish = publish;
  }

  keep(revision: number, forMs: number): void {
    const endMs = Math.ceil((this.#clock.monotonic() + forMs) / periodMs) * periodMs;
    this.#byEnd.set(endMs, Math.min(revision, this.#byEnd.get(endMs) ?? revision));
    if (revision >= this.#oldest) return;
    this.#oldest = revision;
    this.#publish(revision);
    this.#stopChecks ??= this.#clock.poll(periodMs, () => this.#expire());
  }

  /** Keeps the revision until the returned function is called, and for `reconnectMs` more. */
  hold(revision: number): () => void {
    const held = { revision };
    this.#held.add(held);
    this.keep(revision, reconnectMs);
    return () => {
      this.#held.delete(held);
      this.keep(revision, reconnectMs);
    };
  }

  /** The last published revision stays in force. */
  stop(): void {
    this.#stopChecks?.();
    this.#stopChecks = () => undefined;
  }

  #expire(): void {
    for (const { revision } of this.#held) this.keep(revision, reconnectMs);
    const nowMs = this.#clock.monotonic();
    for (const endMs of this.#byEnd.keys()) if (endMs <= nowMs) this.#byEnd.delete(endMs);
    this.#oldest = Math.min(...this.#byEnd.values());
    if (this.#byEnd.size > 0) return this.#publish(this.#oldest);
    this.#publish(null);
    this.#stopChecks?.();
    this.#stopChecks = undefined;
  }
}
