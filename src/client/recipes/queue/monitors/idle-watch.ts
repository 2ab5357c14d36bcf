/**
 * @module
 * Tells a worker with free slots when a take may succeed. It holds a watch only while takes leave slots empty.
 * If it gets none, the worker polls.
 */

import type { ClockTimer } from "../../../../base/async/clock.ts";
import { textOf } from "../../../../base/bytes.ts";
import { BalsaError } from "../../../../base/errors/balsa-error.ts";
import { isParked } from "../../../../base/queue-format.ts";
import type { Change } from "../../../api/change.ts";
import { retryPauseMs } from "../../../tasks/requests.ts";
import { RepeatKeys } from "../repeats/records.ts";
import { type Session, unregistered } from "../session.ts";
import type { TakeResponse } from "../take.ts";

/** A worker closes its watch once it has been busy this long. Opening one for each short pause would cost more. */
const lingerMs = 250;
/** Timers do not follow the wall clock when it is set, so a long wait is checked again. That sends no request. */
const waitMsMax = 60_000;

export interface IdleListener {
  /** `mayTake` has changed. */
  onChange(): void;
  /** A worker has gone or a running item was replaced, or either may have happened while no watch was open. */
  onRecoveryDue(): void;
  /** A repeat was stored. */
  onRepeat(): void;
}

export class IdleWatch {
  readonly #session: Session;
  readonly #listener: IdleListener;
  readonly #repeatKey: string;
  /** By prefix, the function that ends its subscription. */
  readonly #subscriptions = new Map<string, () => void>();
  /** The response that left slots empty; undefined while busy, and during a take. */
  #idle: TakeResponse | undefined;
  /** The last revision with a change that may let a take succeed. */
  #changedAt = 0;
  /** Whether something that the watch does not report may let a take succeed. */
  #isWoken = false;
  #dueTimer: ClockTimer | undefined;
  #lingerTimer: ClockTimer | undefined;

  constructor(session: Session, listener: IdleListener) {
    this.#session = session;
    this.#listener = listener;
    this.#repeatKey = new RepeatKeys(session.context.layout.prefix).changed;
  }

  get mayTake(): boolean {
    return this.#idle === undefined || this.#isWoken || this.#changedAt > this.#idle.revision;
  }

  /** Makes `mayTake` true until the next request. */
  wake(): void {
    this.#isWoken = true;
    this.#listener.onChange();
  }

  onRequest(): void {
    this.#isWoken = false;
    this.#idle = undefined;
    this.#dueTimer?.cancel();
  }

  onResponse(response: TakeResponse): void {
    const { layout, clock } = this.#session.context;
    if (response.end === "full" || response.end === "bound") {
      if (this.#subscriptions.size > 0) this.#lingerTimer ??= clock.setTimer(lingerMs, () => this.close());
      return;
    }
    this.#lingerTimer?.cancel();
    this.#lingerTimer = undefined;
    this.#idle = response;
    if (this.#subscribe(layout.index, response.revision)) this.#listener.onRecoveryDue();
    if (response.end === "limit") this.#subscribe(layout.held, response.revision);
    if (response.waitMs !== undefined) this.#dueTimer = clock.setTimer(response.waitMs, () => this.wake());
    else if (Number.isFinite(response.nextTime)) this.#wakeAt(response.nextTime);
  }

  close(): void {
    this.#dueTimer?.cancel();
    this.#lingerTimer?.cancel();
    this.#lingerTimer = undefined;
    for (const unsubscribe of this.#subscriptions.values()) unsubscribe();
    this.#subscriptions.clear();
  }

  #wakeAt(time: number): void {
    const { clock } = this.#session.context;
    this.#dueTimer = clock.setTimer(Math.min(time - clock.now(), waitMsMax), () => {
      if (clock.now() < time) this.#wakeAt(time);
      else this.wake();
    });
  }

  /** Returns whether the subscription is new. */
  #subscribe(prefix: string, since: number): boolean {
    if (this.#subscriptions.has(prefix)) return false;
    const unsubscribe = this.#session.context.runtime.subscribe({ prefix }, since, {
      onRevision: (revision, changes) => {
        for (const change of changes) if (this.#mayUnblock(change)) this.#changedAt = revision;
        if (this.#changedAt === revision) this.#listener.onChange();
      },
      onShortage: (error) => this.#session.task.report(error),
      poll: () => this.wake(),
      onEnd: (cause) => {
        if (this.#subscriptions.get(prefix) !== unsubscribe) return;
        this.#subscriptions.delete(prefix);
        void this.#resume(cause);
      },
    });
    this.#subscriptions.set(prefix, unsubscribe);
    return true;
  }

  /** The next take that leaves slots empty opens the watch again. */
  async #resume(cause: unknown): Promise<void> {
    const { task, lost } = this.#session;
    if (task.signal.aborted || lost.aborted) return;
    if (!(cause instanceof BalsaError && cause.code === "COMPACTED")) {
      task.report(cause);
      await task.sleep(retryPauseMs, lost);
    }
    this.wake();
  }

  /** During a take its response is unknown, so every kind of change counts. */
  #mayUnblock({ kind, key: bytes }: Change): boolean {
    const session = this.#session;
    const { layout } = session.context;
    const key = textOf(bytes);
    const idle = this.#idle;
    if (kind === "put") {
      if (key === layout.changed) this.#listener.onRecoveryDue();
      if (key === this.#repeatKey) {
        this.#listener.onRepeat();
        // A restore also writes this key when it ends a rate's window.
        return idle === undefined || idle.end === "rate";
      }
      if (!key.startsWith(layout.waiting)) return false;
      if (idle === undefined) return true;
      // The time of a parked item is an estimate by another process's clock. Only a take tells when it is due.
      return idle.end === "empty" && (isParked(key) || layout.dueTimeOf(key) < idle.nextTime);
    }
    if (key === session.key) session.abandon(unregistered());
    else if (key.startsWith(layout.workers)) this.#listener.onRecoveryDue();
    // A take that a cancelled attempt has held back responds with a time.
    if (key.startsWith(layout.stopping)) return idle === undefined || Number.isFinite(idle.nextTime);
    return key === layout.paused || (key.startsWith(layout.held) && (idle === undefined || idle.end === "limit"));
  }
}
