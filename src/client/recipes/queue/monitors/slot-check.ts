/**
 * @module
 * Finds the attempts of a worker that have lost their item. `CancelWatch` reports a cancellation. For any other loss, a
 * busy worker reads its slots periodically, and looks for repeats in the same request. An idle worker sends nothing.
 */

import type { ClockTimer } from "../../../../base/async/clock.ts";
import { textOf } from "../../../../base/bytes.ts";
import { keysIn } from "../../../api/transaction.ts";
import { exists } from "../layout.ts";
import type { Ticker } from "../repeats/ticker.ts";
import type { Session } from "../session.ts";
import { CancelWatch, type WatchedAttempt } from "./cancel-watch.ts";

const periodMs = 5_000;
/** A worker has at most this many slots. */
const slotsMax = 1_000;

export interface CheckedAttempt extends WatchedAttempt {
  /** `sentAtMs`: the monotonic time before the read. */
  onChecked(isInSlot: boolean, sentAtMs: number): void;
}

export class SlotCheck {
  readonly #session: Session;
  readonly #ticker: Ticker;
  readonly #attempts = new Set<CheckedAttempt>();
  readonly #watch: CancelWatch;
  #timer: ClockTimer | undefined;

  constructor(session: Session, ticker: Ticker) {
    this.#session = session;
    this.#ticker = ticker;
    this.#watch = new CancelWatch(session, this.#attempts, () => this.#checkAll());
  }

  /** Checks the attempt until the returned function is called. */
  add(attempt: CheckedAttempt): () => void {
    this.#attempts.add(attempt);
    this.#timer ??= this.#startTimer();
    this.#watch.onStart(attempt);
    return () => void this.#attempts.delete(attempt);
  }

  close(): void {
    this.#attempts.clear();
    this.#timer?.cancel();
    this.#watch.close();
  }

  #startTimer(): ClockTimer {
    return this.#session.context.clock.setTimer(periodMs, () => this.#onTimer()).unref();
  }

  #onTimer(): void {
    this.#timer = this.#attempts.size === 0 ? undefined : this.#startTimer();
    this.#watch.trim();
    void this.#checkAll();
  }

  async #checkAll(): Promise<void> {
    // An outage is reported by the requests that it delays, and by the loss of the lease.
    if (this.#attempts.size > 0) await this.#check([...this.#attempts]).catch(() => undefined);
  }

  async #check(attempts: readonly CheckedAttempt[]): Promise<void> {
    const session = this.#session;
    const { layout, clock } = session.context;
    const sentAtMs = clock.monotonic();
    const range = { prefix: `${layout.running}${session.id}/`, values: false, limit: slotsMax };
    const then = [{ range }, this.#ticker.probe];
    const { results, revision } = await session.txn({ if: [exists(session.key)], then }, session.lost);
    const [result, repeats] = results ?? [];
    this.#ticker.onProbe(repeats);
    if (result === undefined) return;
    this.#watch.onRead(revision);
    const fences = new Map(keysIn(result).map(({ key, modRevision }) => [textOf(key), modRevision]));
    for (const attempt of attempts)
      if (this.#attempts.has(attempt))
        attempt.onChecked(fences.get(session.runningKey(attempt.slot)) === attempt.fence, sentAtMs);
  }
}
