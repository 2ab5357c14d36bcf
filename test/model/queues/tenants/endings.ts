/**
 * @module
 * The ways in which the runs of one worker end. The reference gets the outcome of each call.
 */

import type { Random } from "../../../../scripts/stage/random.ts";
import { BalsaError, type Job, PermanentError } from "../../../../src/client/index.ts";
import type { SimulatedProcess } from "../../../support/client/simulated-processes.ts";
import type { EndingCall } from "./attempt-reference.ts";
import { receiptFolder, type Value } from "./guarantees.ts";
import type { RunTimes } from "./stop-reference.ts";

type Call = "done" | "postpone" | "postpone and done" | "tx.done" | "tx.done in doubt";
export type RunEnd = "return" | "error" | "permanent" | "abort" | Call;

/** Each as often as it should occur. */
export const runEnds: readonly RunEnd[] = [
  ...(["return", "return", "return", "done", "error", "error", "error", "error", "permanent", "permanent"] as const),
  ...(["postpone", "postpone", "postpone", "postpone and done", "tx.done", "tx.done in doubt"] as const),
];

export interface JobListener {
  onJob(value: Value, job: Job, times?: RunTimes): void;
  isCancelled(job: Job): boolean;
  onCall(value: Value, call: EndingCall): void;
  /** The worker has reported a failure of an attempt that was postponed. */
  onFalseReport(error: unknown): void;
}

/** All calls of `transact` write this key, so they have conflicts. */
const counterKey = "counter";

export class Endings {
  readonly #process: SimulatedProcess;
  readonly #random: Random;
  readonly #listener: JobListener;
  /** The errors that runs have thrown. */
  readonly #thrown = new WeakSet<object>();
  /** The ids of the items whose last run has returned after `postpone`. */
  readonly #postponed = new Set<string>();

  constructor(process: SimulatedProcess, random: Random, listener: JobListener) {
    this.#process = process;
    this.#random = random;
    this.#listener = listener;
  }

  /** A worker also reports the deaths of other workers' items. */
  readonly onError = (error: unknown, attempt?: { readonly id: string; readonly dead: boolean }): void => {
    if (attempt?.dead === false && this.#postponed.has(attempt.id) && !this.#thrown.has(error as object))
      this.#listener.onFalseReport(error);
  };

  async end(value: Value, job: Job, end: RunEnd): Promise<void> {
    this.#postponed.delete(job.id);
    try {
      await this.#end(value, job, end);
      if (end === "postpone") this.#postponed.add(job.id);
    } catch (cause) {
      this.#thrown.add(cause as object);
      throw cause;
    }
  }

  async #end(value: Value, job: Job, end: RunEnd): Promise<unknown> {
    const done = () => this.#call(value, job, { kind: "done" }, job.done());
    const postpone = () => this.#postpone(value, job);
    if (end === "abort") return job.signal.throwIfAborted();
    if (end === "error" || end === "permanent") throw end === "error" ? new Error(end) : new PermanentError(end);
    if (end === "done") return await done();
    if (end === "postpone") return await postpone();
    if (end === "postpone and done")
      return await Promise.any(
        (this.#random.below(2) === 0 ? [done, postpone] : [postpone, done]).map((call) => call()),
      );
    if (end !== "return") await this.#transact(value, job, end === "tx.done in doubt");
    return undefined;
  }

  #postpone(value: Value, job: Job): Promise<void> {
    const ms = this.#random.pick([0, 200, 3_000]);
    const until = this.#process.clock.now() + ms;
    return this.#call(
      value,
      job,
      { kind: "postpone", until },
      job.postpone(this.#random.pick([`${ms}ms`, new Date(until)])),
    );
  }

  /** Returns after an unknown outcome, which must acknowledge nothing. */
  async #transact(value: Value, job: Job, isInDoubt: boolean): Promise<void> {
    const receipt = `${receiptFolder}${job.fence}/${job.id}`;
    if (isInDoubt) this.#breakRequests(receipt, this.#random.pick(["lose response", "delay"]));
    const committed = this.#process.client.transact(
      async (tx) => {
        tx.putJson(counterKey, ((await tx.getJson<number>(counterKey)) ?? 0) + 1);
        tx.put(receipt, "");
        tx.done(job);
      },
      { timeoutMs: 200 },
    );
    await this.#call(value, job, { kind: "tx.done" }, committed).catch((cause: unknown) => {
      if (outcomeOf(cause) !== "unknown") throw cause;
    });
  }

  /** Applies the fault to each request that has the key, until another fault is set. */
  #breakRequests(key: string, fault: "lose response" | "delay"): void {
    this.#process.onNext((body) => {
      if (body.includes(key)) queueMicrotask(() => this.#breakRequests(key, fault));
      return body.includes(key);
    }, fault);
  }

  async #call(
    value: Value,
    { id, fence }: Job,
    call: Pick<EndingCall, "kind" | "until">,
    sent: Promise<void>,
  ): Promise<void> {
    const outcome = await sent.then(() => "applied" as const, outcomeOf);
    this.#listener.onCall(value, { ...call, id, fence, outcome });
    await sent;
  }
}

function outcomeOf(cause: unknown): EndingCall["outcome"] {
  return cause instanceof BalsaError ? cause.outcome : "not-applied";
}
