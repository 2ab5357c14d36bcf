/**
 * @module
 * Whether a change file may be repeated beside an upload that has not ended. Shipping knows neither a file's size nor the
 * kind of destination.
 */

import { realClock } from "../../../base/async/clock.ts";
import { sleep } from "../../../base/async/timer.ts";
import { silenceMsOf } from "../attempts.ts";

export class Uploads {
  readonly #isDirectory: boolean;
  /** When each upload in flight counts as silent. */
  readonly #inFlight = new Set<{ readonly silentAtMs: number; readonly written: Promise<void> }>();

  constructor(isDirectory: boolean) {
    this.#isDirectory = isDirectory;
  }

  /** A repeat would halve the bandwidth of a large upload. In a hung directory, it would block a thread of libuv's pool. */
  get mayStart(): boolean {
    return [...this.#inFlight].every(({ silentAtMs }) => !this.#isDirectory && realClock.monotonic() >= silentAtMs);
  }

  /** An upload counts as silent after 5 s per MiB, and at least 5 s. */
  async run(bytes: number, write: () => Promise<void>): Promise<void> {
    const upload = { silentAtMs: realClock.monotonic() + silenceMsOf(bytes), written: write() };
    this.#inFlight.add(upload);
    try {
      await upload.written;
    } finally {
      this.#inFlight.delete(upload);
    }
  }

  /** Resolves once each upload in flight has ended, or counts as silent. Never rejects. */
  async awaitAll(): Promise<void> {
    for (const { silentAtMs, written } of this.#inFlight)
      await sleep(Math.max(0, silentAtMs - realClock.monotonic()), undefined, {
        until: written.catch(() => undefined),
      });
  }
}
