/**
 * @module
 * Runs each tick of a cron expression in at most one process.
 *
 * A claim is one transaction. It advances the last tick in the key `state`, so that no tick runs twice, and creates the
 * key `running` with a lease, so that no runs overlap. `state` is marked until the run has ended, so that a run that
 * ends its process leaves a trace. Between its ticks a schedule holds nothing but a timer.
 */

import { joinSignals, onAbort } from "../../../base/async/abort.ts";
import type { Clock } from "../../../base/async/clock.ts";
import { BalsaError } from "../../../base/errors/balsa-error.ts";
import { formatValue } from "../../../base/errors/format-value.ts";
import type { Item } from "../../api/item.ts";
import { type Compare, parseTransactionResult, type Transaction, transactionRequest } from "../../api/transaction.ts";
import { expectJson } from "../../call/cluster-link.ts";
import { badRequest, runCallSync } from "../../support/call-error.ts";
import { hasCode } from "../../support/thrown.ts";
import { isAbortOf } from "../../tasks/abort-error.ts";
import { recipePrefixOf } from "../../tasks/options.ts";
import type { TaskRuntime } from "../../tasks/runtime.ts";
import type { LeaseShare } from "../../tasks/shared-lease.ts";
import type { Failure, Task, TaskContext, Turn } from "../../tasks/task.ts";
import type { TracedOperation } from "../../tasks/tracer.ts";
import { heldCompare } from "../lock/held-key.ts";
import { describeStoredTick, isTooFarAhead, readWithTime, type TimedRead, tooFarAhead } from "./cluster-time.ts";
import { rejectMisleadingZone, rejectSplitStep } from "./expression.ts";
import { isFailing, unfinishedRunOf } from "./failing.ts";
import { parseScheduleOptions, type ScheduleOptions, type ScheduleSettings } from "./options.ts";
import {
  decodeScheduleRecord,
  encodeFailedRun,
  encodeRecord,
  errorKeptMs,
  floorOf,
  isSameExpression,
  type ScheduleRecord,
  scheduleKeysOf,
  type Times,
  withoutFailing,
} from "./record.ts";
import { Ticks } from "./ticks.ts";

export type { ScheduleOptions };

export interface ScheduledTurn extends Turn {
  /** The time for which this run was scheduled. */
  readonly tick: Date;
}

interface Config extends ScheduleSettings {
  readonly name: string;
  readonly prefix: string;
  readonly ticks: Ticks;
  readonly run: (turn: ScheduledTurn) => unknown;
}

/** The schedule's keys at one revision. */
interface View {
  readonly record: ScheduleRecord | undefined;
  /** True while `state` is as it was read. */
  readonly unchanged: Compare;
  readonly state: Item | undefined;
  readonly running: Item | undefined;
  readonly error: Item | undefined;
  readonly clusterMs: number;
}

interface Claimant {
  /** The value of the key `running`. */
  readonly id: string;
  readonly lease: LeaseShare;
  readonly signal: AbortSignal;
}

interface Claim {
  readonly tick: number;
  readonly fence: number;
  /** Whether the request waited out an outage, after which the tick is too old or no longer the newest. */
  readonly isStale: boolean;
  /** Whether the last finished run failed. */
  readonly failing: boolean;
  /** Removes the claim's mark from `state`, unless that has changed. */
  readonly finish: Transaction;
}

/** How long timers and requests may take before a tick counts as missed. */
const onTimeMs = 1_000;
/** A run watches its key only after this time. Most are shorter, and each new key reopens the shared watch. */
const unwatchedMs = 1_000;
/** How soon a jump of the wall clock is noticed: within the default of `catchUp`. */
const sleepMsMax = 30_000;

export function schedule(
  runtime: TaskRuntime,
  name: string,
  cron: string,
  run: Config["run"],
  options: ScheduleOptions,
): Task {
  return runCallSync("schedule", name, () => {
    const prefix = recipePrefixOf("schedule", name);
    const settings = parseScheduleOptions(run, options);
    rejectSplitStep(cron);
    const ticks = new Ticks(cron, settings.timezone, runtime.link.clock.now());
    rejectMisleadingZone(ticks.timezone);
    const runner = new Runner(runtime, { ...settings, name, prefix, ticks, run });
    return runtime.start(`schedule(${formatValue(name)})`, options, (task) => runner.attempt(task));
  });
}

/** One process's part in a schedule. It outlasts failed attempts. */
class Runner {
  readonly #runtime: TaskRuntime;
  readonly #clock: Clock;
  readonly #config: Config;
  readonly #stateKey: string;
  readonly #runningKey: string;
  readonly #errorKey: string;
  /** A token for only `state` and `running` is enough to run the schedule. */
  #mayReadError = true;
  /** When `schedule` was called; undefined once the cluster has had this expression. */
  #startedAt: number | undefined;
  /**
   * The last tick that ran here. It does not run again even if `state` is deleted, or restored from a backup. One that
   * is too far ahead is forgotten, so that a reset of `state` needs no restart.
   */
  #lastRun = 0;
  /** The tick that the timer waited for. It is not missed if it is slightly late, whatever `catchUp` is. */
  #awaited = 0;
  /** Whether the stored tick was too far ahead at the last read. */
  #awaitsReset = false;

  constructor(runtime: TaskRuntime, config: Config) {
    this.#runtime = runtime;
    this.#clock = runtime.link.clock;
    this.#config = config;
    const keys = scheduleKeysOf(config.prefix);
    this.#stateKey = keys.state;
    this.#runningKey = keys.running;
    this.#errorKey = keys.error;
    this.#startedAt = this.#clock.now();
  }

  async attempt(task: TaskContext): Promise<void> {
    while (!task.signal.aborted) {
      const view = await this.#read(task.signal);
      const { record, running, clusterMs } = view;
      if (record === undefined || (this.#startedAt !== undefined && !this.#isOwn(record))) {
        await this.#define(task, view);
        continue;
      }
      this.#startedAt = undefined;
      const now = this.#clock.now();
      this.#checkStoredTick(task, floorOf(record), now, clusterMs);
      const tick = this.#dueTick(record, now);
      if (tick === undefined) await this.#sleepUntilTick(task, now);
      else if (isTooFarAhead(tick, clusterMs)) {
        task.report(badRequest(tooFarAhead));
        await this.#sleepUntilTick(task, now);
      } else if (running !== undefined) {
        this.#awaited = 0;
        await this.#untilDeleted(task, running.createRevision, task.signal);
      } else if (await this.#claimAndRun(task, view, record)) {
        await this.#sleepUnlessDue(task, record);
      }
    }
  }

  async #read(signal: AbortSignal): Promise<View> {
    const key = this.#stateKey;
    const { items, clusterMs } = await this.#readKeys(signal);
    const [state, running, error] = items;
    const unchanged: Compare = { key, target: "modRevision", op: "=", operand: state?.modRevision ?? 0 };
    return { record: state && decodeScheduleRecord(state), unchanged, state, running, error, clusterMs };
  }

  async #readKeys(signal: AbortSignal): Promise<TimedRead> {
    const runtime = this.#runtime;
    const keys = [this.#stateKey, this.#runningKey, ...(this.#mayReadError ? [this.#errorKey] : [])];
    try {
      return await readWithTime(keys, (request) =>
        runtime.limit(() => runtime.send({ ...request, signal }, "read"), signal),
      );
    } catch (cause) {
      if (!(this.#mayReadError && cause instanceof BalsaError && cause.code === "FORBIDDEN")) throw cause;
      this.#mayReadError = false;
      return await this.#readKeys(signal);
    }
  }

  /** Reports the awaited tick as missed if the stored one is too far ahead. */
  #checkStoredTick(task: TaskContext, storedMs: number, now: number, clusterMs: number): void {
    if (isTooFarAhead(this.#lastRun, now)) this.#lastRun = 0;
    this.#awaitsReset = isTooFarAhead(storedMs, now);
    if (this.#awaitsReset && this.#isAwaitedDue(now))
      task.report(badRequest(describeStoredTick(this.#stateKey, storedMs, clusterMs)));
  }

  #isAwaitedDue(now: number): boolean {
    return this.#awaited > 0 && this.#awaited <= now;
  }

  #isOwn(record: ScheduleRecord): boolean {
    return [record, record.started].some((expression) => isSameExpression(this.#config.ticks, expression));
  }

  /** Stores a new or changed expression. Does nothing if another process was faster. */
  async #define(task: TaskContext, { record, unchanged, running, clusterMs }: View): Promise<void> {
    const now = this.#clock.now();
    // The tick at which a reset is noticed has run nowhere.
    const startedAt = this.#startedAt ?? (this.#awaitsReset && this.#isAwaitedDue(now) ? this.#awaited - 1 : now);
    const since = isTooFarAhead(startedAt, clusterMs) ? clusterMs : startedAt;
    const { ticks } = this.#config;
    const times = { since: record ? ticks.startAfter(record, floorOf(record), since) : since, last: record?.last };
    // A run in progress could not remove its mark from a changed record.
    const marks = { failing: record?.failing, unfinished: running === undefined && record?.unfinished };
    const put = { key: this.#stateKey, value: encodeRecord(ticks, { ...times, ...marks }) };
    const { succeeded } = await this.#runtime.txn({ if: [unchanged], then: [{ put }] }, { signal: task.signal });
    if (!succeeded) return;
    this.#startedAt = undefined;
    await this.#sleepUnlessDue(task, times);
  }

  /** The newest tick up to `now`, unless it is claimed or too old. */
  #dueTick(record: Times, now: number): number | undefined {
    const { ticks, catchUpMs } = this.#config;
    const tooOld = now - Math.max(catchUpMs, onTimeMs) - 1;
    const tick = ticks.newest(Math.max(floorOf(record), this.#lastRun, tooOld), now);
    return tick !== undefined && (now - tick <= catchUpMs || tick === this.#awaited) ? tick : undefined;
  }

  /** Spares the read after a write, unless a tick was missed meanwhile. */
  async #sleepUnlessDue(task: TaskContext, record: Times): Promise<void> {
    const now = this.#clock.now();
    if (this.#dueTick(record, now) === undefined) await this.#sleepUntilTick(task, now);
  }

  /**
   * Timers follow the monotonic clock, so it sleeps in steps: the wall clock may jump, or the machine be suspended.
   * Returns early if the clock was set back.
   */
  async #sleepUntilTick(task: TaskContext, from: number): Promise<void> {
    const { ticks } = this.#config;
    this.#awaited = ticks.after(from);
    for (let before = from, sleptMs = 0; !task.signal.aborted;) {
      const now = this.#clock.now();
      if (now < before) {
        this.#awaited = ticks.after(now - sleptMs);
        return;
      }
      const remainingMs = this.#awaited - now;
      if (remainingMs <= 0) return;
      before = now;
      // A manual clock never jumps.
      sleptMs = this.#clock.isManual === true ? remainingMs : Math.min(remainingMs, sleepMsMax);
      await task.sleep(sleptMs);
    }
  }

  /** Resolves when the key `running` that was created at `fence` no longer exists. */
  #untilDeleted(task: TaskContext, fence: number, signal: AbortSignal): Promise<void> {
    return this.#runtime.untilKey(task, this.#runningKey, (item) => item?.createRevision !== fence, signal);
  }

  /** Returns whether a tick ran. If the claim's outcome is unknown, it throws, and the tick does not run here. */
  async #claimAndRun(task: TaskContext, view: View, record: ScheduleRecord): Promise<boolean> {
    const { signal } = task;
    const lease = await this.#runtime.lease(this.#config.ttlMs, signal);
    // Tasks of one client share the lease, so the lease does not identify a claim.
    const id = `${lease.id}-${Math.random().toString(36).slice(2)}${this.#runtime.link.holderTag}`;
    let cleanup: Transaction | undefined = this.#cleanupOf(view, id);
    let claim: Claim | undefined;
    try {
      // The claim replaces the only trace of such a run.
      const lost = unfinishedRunOf(record, view.error, false);
      if (lost !== undefined)
        await this.#storeError(task, lease, view.unchanged, { tick: lost.tick, cause: lost.error });
      const send = () => this.#claim(view, record, { id, lease, signal });
      claim = await lease.write(() => this.#runtime.limit(send, signal));
      // A disk below its floor rejects a transaction with a put in either branch.
      cleanup = claim && { ...cleanup, else: [] };
      if (claim === undefined || claim.isStale || signal.aborted || lease.lost.aborted) return false;
      await this.#run(task, claim, lease);
      return true;
    } finally {
      const release = (): Promise<void> => lease.release(cleanup, { stopsLateWrite: true });
      // The two steps share one limit on the wait.
      await (claim ? this.#runtime.awaitUnlessOutage(this.#finish(claim, lease).then(release)) : release());
    }
  }

  /** Precedes the deletion of `running`. It also works for a stopped task, and goes on through an outage. */
  #finish({ finish }: Claim, { cluster }: LeaseShare): Promise<void> {
    return this.#runtime.awaitUnlessOutage(this.#runtime.cleanUp({ ...transactionRequest(finish), cluster }));
  }

  /** Claims the tick that is due now, since the waits for the lease and the request's slot may have been long. */
  async #claim(view: View, record: ScheduleRecord, { id, lease, signal }: Claimant): Promise<Claim | undefined> {
    const tick = this.#dueTick(record, this.#clock.now());
    if (tick === undefined || isTooFarAhead(tick, view.clusterMs)) return undefined;
    const key = this.#runningKey;
    const failing = isFailing(record, view.error, false);
    const stateOf = (unfinished: boolean): string =>
      encodeRecord(this.#config.ticks, { ...record, last: tick, failing, unfinished }, record.started ?? record);
    const state = stateOf(true);
    const request = transactionRequest({
      if: [view.unchanged, { key, target: "version", op: "=", operand: 0 }],
      then: [{ put: { key: this.#stateKey, value: state } }, { put: { key, value: id, lease: lease.id } }],
    });
    const sentAt = this.#clock.monotonic();
    const response = await this.#runtime.send({ ...request, signal, cluster: lease.cluster }, "write");
    const { succeeded, revision: fence } = parseTransactionResult(expectJson(response));
    // A prompt claim runs even if the next tick has come, or a busy process might never run a frequent schedule.
    const isStale = this.#clock.monotonic() - sentAt > onTimeMs && this.#dueTick(record, this.#clock.now()) !== tick;
    const finish: Transaction = {
      if: [{ key: this.#stateKey, target: "value", op: "=", operand: state }],
      then: [{ put: { key: this.#stateKey, value: stateOf(false) } }],
    };
    return succeeded ? { tick, fence, isStale, failing, finish } : undefined;
  }

  /**
   * Ends a claim. One with an unknown outcome may still be on its way, and would then block the schedule for as long as
   * the shared lease lives. Putting `state` again makes it fail.
   */
  #cleanupOf({ unchanged, state }: View, id: string): Transaction {
    const key = this.#runningKey;
    return {
      if: [{ key, target: "value", op: "=", operand: id }],
      then: [{ delete: { key } }],
      else: [{ txn: { if: [unchanged], then: [{ put: { key: this.#stateKey, value: state?.value ?? "" } }] } }],
    };
  }

  async #run(task: TaskContext, { tick, fence, failing }: Claim, lease: LeaseShare): Promise<void> {
    this.#lastRun = tick;
    const key = this.#runningKey;
    const turn = task.turn(lease);
    const ended = new AbortController();
    const onDeleted = (): void =>
      turn.abort(new BalsaError("LEASE_NOT_FOUND", `the key ${key} was deleted: another process may have taken over`));
    // If the watch fails, the lease still counts.
    const onFailure = (cause: unknown): void => {
      if (!ended.signal.aborted && !task.signal.aborted) task.report(cause);
    };
    const watch = (): void => void this.#untilDeleted(task, fence, ended.signal).then(onDeleted, onFailure);
    const timer = this.#clock.setTimer(unwatchedMs, watch);
    const { run, ticks, timeoutMs } = this.#config;
    const given = { signal: turn.signal, fence, held: heldCompare({ key, fence }), tick: new Date(tick) };
    const name = `the run of ${given.tick.toISOString()}`;
    const blocksInMs = Math.max(0, ticks.after(tick) - this.#clock.now());
    const hang = task.reportHang(`${name} has blocked later ticks`, blocksInMs);
    let traced: TracedOperation | undefined;
    const failure = await new Promise<Failure | undefined>((resolve) => {
      const onTimeout = (): void => {
        const cause = new BalsaError("TIMEOUT", `${name} exceeded its timeout of ${timeoutMs} ms`);
        task.report(cause);
        resolve({ cause });
      };
      const start = (): unknown => {
        const limit = timeoutMs === undefined ? undefined : this.#clock.setTimer(timeoutMs, onTimeout).unref();
        onAbort(ended.signal, () => limit?.cancel());
        traced = this.#runtime.tracer?.tick(this.#config.name, given.tick);
        return traced ? traced.run(() => run(given)) : run(given);
      };
      void task.runPaced(start, turn.signal, { subject: `tick ${given.tick.toISOString()}` }).then(resolve);
    });
    timer.cancel();
    hang.cancel();
    ended.abort();
    const isAborted = failure !== undefined && isAbortOf(turn.signal, failure.cause);
    traced?.end(isAborted && task.signal.aborted ? undefined : failure);
    if (failure === undefined) {
      turn.release();
      if (failing) await this.#storeRecovery(task, lease, given.held);
      return;
    }
    turn.abort(failure.cause);
    if (!isAborted) await this.#storeError(task, lease, given.held, { tick, ...failure });
  }

  /** Reads `state` again, since a deploy may have changed it. If this fails, the next successful run repeats it. */
  async #storeRecovery(task: TaskContext, lease: LeaseShare, held: Compare): Promise<void> {
    const ended = joinSignals([task.signal, lease.lost]);
    const { signal } = ended;
    const store = ({ state, unchanged }: View): unknown => {
      const then = state === undefined ? [] : [{ put: { key: state.key, value: withoutFailing(state.value) } }];
      return this.#runtime.txn({ if: [held, unchanged], then }, { signal, cluster: lease.cluster });
    };
    await this.#read(signal)
      .then(store)
      .catch(() => undefined);
    ended.release();
  }

  /** For the console and the metrics. The error is already reported, so the schedule goes on if this fails. */
  async #storeError(
    task: TaskContext,
    lease: LeaseShare,
    guard: Compare,
    { tick, cause }: Failure & { readonly tick: number },
  ): Promise<void> {
    const key = this.#errorKey;
    const expires = new Date(this.#runtime.link.clusterClock.now() + errorKeptMs);
    const ended = joinSignals([task.signal, lease.lost]);
    const store = (isShort: boolean): Promise<unknown> => {
      const put = { key, value: encodeFailedRun(tick, cause, isShort), expires };
      return this.#runtime.txn({ if: [guard], then: [{ put }] }, { signal: ended.signal, cluster: lease.cluster });
    };
    await store(false)
      .catch((error: unknown) => hasCode(error, "STORAGE_FULL") && store(true))
      .catch(() => undefined);
    ended.release();
  }
}
