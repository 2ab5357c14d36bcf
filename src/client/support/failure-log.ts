/**
 * @module
 * Warns of unhandled errors: at a bounded rate, and with a count of those that it leaves out.
 */

import type { Clock, ClockTimer } from "../../base/async/clock.ts";
import { messageOf } from "../../base/errors/caught.ts";
import { warn } from "../../base/warn.ts";
import { describeStack } from "./thrown.ts";

/** The call of a user's function that has failed. */
export interface Occasion {
  /** As `item "a", attempt 1 of 5`. Absent if the calls do not differ. */
  readonly subject?: string;
  /** Whether the failure has left a dead item. */
  readonly isDead?: boolean;
  /** Whether the call ran in another process, so that there is no stack. */
  readonly isRemote?: boolean;
}

interface Entry {
  readonly text: string;
  readonly detail: string | undefined;
}

const periodMs = 60_000;
/** After this many warnings in a period, only new errors are printed, and after twice as many none. */
const repeatsMax = 10;

export class FailureLog {
  readonly #label: string;
  readonly #clock: Clock;
  #periodEndMs = 0;
  /** The warnings of this period. */
  #printed: { readonly error: string; readonly subject: string | undefined }[] = [];
  #omitted: { count: number; dead: number; last: Entry; readonly timer: ClockTimer } | undefined;

  constructor(label: string, clock: Clock) {
    this.#label = label;
    this.#clock = clock;
  }

  /** Only an error with an occasion is printed with its stack: the others, as of an outage, are Balsa's own. */
  add(cause: unknown, occasion?: Occasion, prefix = ""): void {
    const nowMs = this.#clock.monotonic();
    if (nowMs >= this.#periodEndMs) {
      this.flush();
      this.#printed = [];
      this.#periodEndMs = nowMs + periodMs;
    }
    const text = prefix + messageOf(cause);
    const subject = occasion?.subject;
    const stack = occasion === undefined || occasion.isRemote ? undefined : describeStack(cause);
    const detail = [subject, stack].filter((line) => line !== undefined).join("\n") || undefined;
    // The frames below the first vary with the path through the event loop.
    const error = text + (stack?.match(/^\s+at .*/m)?.[0] ?? "");
    if (this.#isNews(error, subject)) {
      this.#printed.push({ error, subject });
      warn(`${this.#label}: ${text}`, detail);
    } else this.#omit({ text, detail }, occasion?.isDead === true, this.#periodEndMs - nowMs);
  }

  /** Prints the count now, instead of at the end of the period. */
  flush(): void {
    if (this.#omitted === undefined) return;
    const { count, dead, last, timer } = this.#omitted;
    this.#omitted = undefined;
    timer.cancel();
    const deaths = dead === 0 ? "" : ` (${dead} dead)`;
    const failures = `${count} more ${count === 1 ? "failure" : "failures"}${deaths}`;
    warn(`${this.#label}: ${failures}, most recently: ${last.text}`, last.detail);
  }

  #isNews(error: string, subject: string | undefined): boolean {
    const same = this.#printed.filter((each) => each.error === error);
    if (same.length === 0) return this.#printed.length < 2 * repeatsMax;
    return this.#printed.length < repeatsMax && same.every((each) => each.subject !== subject);
  }

  #omit(last: Entry, isDead: boolean, remainingMs: number): void {
    this.#omitted ??= { count: 0, dead: 0, last, timer: this.#clock.setTimer(remainingMs, () => this.flush()).unref() };
    this.#omitted.count += 1;
    if (isDead) this.#omitted.dead += 1;
    this.#omitted.last = last;
  }
}
