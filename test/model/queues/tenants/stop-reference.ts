/**
 * @module
 * Checks what a cancelled attempt holds back, by the commits and by what its `run` has seen.
 */

import type { Job } from "../../../../src/client/index.ts";
import { check, type Value } from "./guarantees.ts";

/** What a worker notes of one call of `run`, as it happens. */
export interface RunTimes {
  signalledAt?: number;
  settledAt?: number;
  /** Whether its worker has been cut off since a time, or was still recovering then. */
  readonly wasCutOff: (since: number) => boolean;
}

export interface CancelledAttempt {
  /** `<fence>/<id>` */
  readonly name: string;
  readonly value: Value;
  readonly group: string | undefined;
  readonly at: number;
  /** Its `run` is beyond every limit already. */
  readonly isOrphan: boolean;
  /** The call whose `finally` has waited for the item. */
  readonly batchCall: number | undefined;
}

const signalMsMax = 1_000;
const holdMs = 10_000;

export class StopReference {
  /** While no fault happens, a worker reports the end of a `run` at once. */
  isCalm = false;
  readonly #events: Set<string>;
  readonly #runs = new Map<string, RunTimes>();
  readonly #names = new Set<string>();
  #recent: (CancelledAttempt & { readonly isCalm: boolean })[] = [];

  constructor(events: Set<string>) {
    this.#events = events;
  }

  addRun({ fence, id }: Job, times: RunTimes): void {
    this.#runs.set(`${fence}/${id}`, times);
  }

  cancel(attempt: CancelledAttempt): void {
    this.#names.add(attempt.name);
    this.#recent = [
      ...this.#recent.filter(({ at }) => attempt.at < at + 3 * holdMs),
      { ...attempt, isCalm: this.isCalm },
    ];
  }

  isCancelled({ fence, id }: Job): boolean {
    return this.#names.has(`${fence}/${id}`);
  }

  /** The attempts that may still count at this time. */
  mayHold(now: number): CancelledAttempt[] {
    return this.#recent.filter(({ name, at, isCalm }) => {
      const settledAt = isCalm ? this.#runs.get(name)?.settledAt : undefined;
      return now < Math.min(at + holdMs, settledAt ?? Infinity);
    });
  }

  /** The attempts that still count at this time. */
  holding(now: number): CancelledAttempt[] {
    return this.#recent.filter(({ name, at, isOrphan }) => !isOrphan && now < at + holdMs && this.#runsAt(name, now));
  }

  /** For an item that is taken. */
  checkLine({ orderingKey }: Value, now: number): void {
    const isAhead =
      orderingKey !== undefined && this.holding(now).some(({ value }) => value.orderingKey === orderingKey);
    check("a line waits for a cancelled job", !isAhead, `an item of ${orderingKey} starts`);
  }

  /** For a job that starts, in any queue. */
  checkLastStep({ finallyOf }: Value, now: number): void {
    const isAhead = finallyOf !== undefined && this.holding(now).some(({ batchCall }) => batchCall === finallyOf.call);
    check("finally waits for a cancelled job", !isAhead, `that of ${finallyOf?.id} starts`);
  }

  checkSignals(now: number): void {
    for (const { name, value, at, isOrphan, batchCall } of this.#recent) {
      const [run, deadline] = [this.#runs.get(name), at + signalMsMax];
      if (isOrphan || now <= deadline || !this.#runsAt(name, deadline) || run?.wasCutOff(at) !== false) continue;
      const { signalledAt = Infinity } = run;
      check("a cancelled job's signal fires within a second", signalledAt <= deadline, `${name} has none`);
      if (value.group !== undefined) this.#events.add("slow stop in a group");
      if (value.orderingKey !== undefined) this.#events.add("slow stop in a line");
      if (batchCall !== undefined) this.#events.add("slow stop in a batch");
      if (now > at + holdMs && this.#runsAt(name, at + holdMs)) this.#events.add("job that ignores its signal");
    }
  }

  #runsAt(name: string, time: number): boolean {
    const run = this.#runs.get(name);
    return run !== undefined && time < (run.settledAt ?? Infinity);
  }
}
