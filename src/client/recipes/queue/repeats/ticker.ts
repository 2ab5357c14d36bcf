/**
 * @module
 * The part of a worker that adds the items of repeats. It needs no slot and no lease, and ignores a pause. It sends
 * nothing until one of the worker's other requests finds a repeat, and then reads only the due part of the index.
 */

import { sleep } from "../../../../base/async/timer.ts";
import { textOf } from "../../../../base/bytes.ts";
import { BalsaError } from "../../../../base/errors/balsa-error.ts";
import { repeatEntryFolder, repeatRuleFolder } from "../../../../base/queue-format.ts";
import { countFolders } from "../../../api/count.ts";
import type { KeyHead } from "../../../api/item.ts";
import { rangeAfter } from "../../../api/listing.ts";
import { keysIn, type Operation, type OperationResult } from "../../../api/transaction.ts";
import type { KeyRange } from "../../../call/range.ts";
import { hasCode } from "../../../support/thrown.ts";
import { retryPauseMs } from "../../../tasks/requests.ts";
import type { TaskContext } from "../../../tasks/task.ts";
import { isFullDisk, type WorkerSpaceWatch } from "../monitors/space-watch.ts";
import type { FullQueueContext } from "../orphans.ts";
import { pagesOf } from "../removal.ts";
import { applyEntries, type BatchContext, batchesInFlightMax, batchRepeatsMax } from "./batch.ts";
import { never, RepeatKeys } from "./records.ts";
import type { RepeatEntry } from "./step.ts";

/** Index entries per read: the first batch, which goes alone, and four full rounds of batches. */
const pageSize = batchRepeatsMax * (1 + 4 * batchesInFlightMax);
/** The pause after a conflict. It leaves the due repeats to the other worker. */
const yieldMs = 500;
/** How often a failed repeat is tried and reported. */
const failurePeriodMs = 60_000;
/** How often the index is checked for missing entries. */
const auditPeriodMs = 3_600_000;
const repairsMax = 128;
/** The longest sleep, so that a jump of the wall clock is noticed. Waking up sends no request. */
const sleepMsMax = 30_000;

export class Ticker {
  /** A read for the worker to add to a transaction that it sends anyway. Pass its result to `onProbe`. */
  readonly probe: Operation;
  readonly #context: BatchContext;
  readonly #space: WorkerSpaceWatch;
  /** The entries of the repeats that have failed, until `#retryAt`. See `nameOf`. */
  readonly #failed = new Set<string>();
  /** The monotonic time at which the failed repeats are tried again. */
  #retryAt = never;
  /** The monotonic time of the next audit; `never` while the queue is not known to have repeats. */
  #auditAt = never;
  /** The wall time of the next index entry. */
  #wakeAt = never;
  #resume: (() => void) | undefined;
  #unsubscribe: (() => void) | undefined;
  #running: Promise<void> | undefined;

  constructor(context: FullQueueContext, task: TaskContext, space: WorkerSpaceWatch) {
    const keys = new RepeatKeys(context.layout.prefix);
    this.probe = { range: { prefix: keys.rules, limit: 1, values: false } };
    this.#space = space;
    const setAside = (entry: RepeatEntry): void => {
      this.#failed.add(nameOf(entry));
      this.#retryAt = Math.min(this.#retryAt, context.clock.monotonic() + failurePeriodMs);
    };
    // A tick never runs early by its process's clock.
    const { clock } = context.runtime.link;
    this.#context = { ...context, clock, keys, task, startedAt: clock.now(), setAside };
  }

  onProbe(result: OperationResult | undefined): void {
    if (keysIn(result).length > 0) this.onRepeat();
  }

  /** Starts the ticker. Call it when the queue is found to have a repeat. */
  onRepeat(): void {
    if (this.#auditAt !== never) return;
    this.#auditAt = 0;
    this.#wakeBy(0);
    this.#running ??= this.#run();
  }

  /** Resolves when the ticker's loop has ended. Call it after the task has stopped. */
  async ended(): Promise<void> {
    await this.#running;
  }

  async #run(): Promise<void> {
    const { clock, task } = this.#context;
    while (!task.signal.aborted) {
      try {
        this.#wakeAt = never;
        if (!(await this.#applyDue())) await task.sleep(yieldMs);
        else if (this.#auditAt <= clock.monotonic()) await this.#audit();
        else await this.#sleep();
      } catch (cause) {
        if (task.signal.aborted) break;
        if (isFullDisk(cause)) {
          task.report(new BalsaError(cause.code, `the tick of a repeat waits for space: ${cause.message}`));
          await this.#space.wait(failurePeriodMs, task.signal);
        } else {
          task.report(cause);
          await task.sleep(retryPauseMs);
        }
      }
    }
    this.#unsubscribe?.();
  }

  /** Passes once over the due entries, and sets the time of the next pass. Returns false after a conflict. */
  async #applyDue(): Promise<boolean> {
    const { runtime, clock, keys, task } = this.#context;
    const now = Math.floor(clock.now());
    if (this.#retryAt <= clock.monotonic()) {
      this.#failed.clear();
      this.#retryAt = never;
    }
    const end = keys.entry(now + 1, "");
    const later = { range: { start: end, end: keys.entry(never, ""), limit: 1, values: false } };
    for (let range: KeyRange = { start: keys.entries, end }; ;) {
      const then = [{ range: { ...range, limit: pageSize, values: false } }, later];
      const { results, revision } = await runtime.txn({ then }, { signal: task.signal });
      this.#unsubscribe ??= this.#subscribe(revision);
      const page = keysIn(results?.[0]);
      const due = this.#entriesOf(page).filter((entry) => !this.#failed.has(nameOf(entry)));
      if (!(await applyEntries(this.#context, due))) return false;
      const last = page[pageSize - 1];
      if (last !== undefined) range = rangeAfter(last.key, range, "asc");
      else {
        // Wakes at the next entry that was read. The watch reports those that this pass has written.
        const next = keysIn(results?.[1]);
        if (next.length > 0) this.#wakeBy(this.#entriesOf(next)[0]?.time ?? now + failurePeriodMs);
        return true;
      }
    }
  }

  /** Parses index keys, and leaves out those that no queue wrote. */
  #entriesOf(heads: readonly Pick<KeyHead, "key" | "modRevision">[]): RepeatEntry[] {
    const { keys } = this.#context;
    return heads.flatMap(({ key, modRevision }) => {
      const { time, id } = keys.parseEntry(textOf(key));
      return keys.entry(time, id) === textOf(key) ? [{ time, id, modRevision }] : [];
    });
  }

  #subscribe(since: number): () => void {
    const { runtime, keys, task } = this.#context;
    return runtime.subscribe({ prefix: keys.entries }, since, {
      onRevision: (_, changes) => {
        for (const { kind, key } of changes) if (kind === "put") this.#wakeBy(keys.parseEntry(textOf(key)).time);
      },
      onShortage: (error) => task.report(error),
      poll: () => this.#wakeBy(0),
      onEnd: (cause) => {
        this.#unsubscribe = undefined;
        if (!task.signal.aborted && !hasCode(cause, "COMPACTED")) task.report(cause);
        void task.sleep(retryPauseMs).then(() => this.#wakeBy(0));
      },
    });
  }

  #wakeBy(time: number): void {
    if (time >= this.#wakeAt) return;
    this.#wakeAt = time;
    this.#resume?.();
  }

  async #sleep(): Promise<void> {
    const { clock, task } = this.#context;
    while (!task.signal.aborted) {
      const choreAt = Math.min(this.#retryAt, this.#auditAt);
      const remainingMs = Math.min(this.#wakeAt - clock.now(), choreAt - clock.monotonic());
      if (remainingMs <= 0) return;
      const until = new Promise<void>((resolve) => (this.#resume = resolve));
      // A manual clock needs no limit, since it never jumps.
      const ms = clock.isManual === true ? remainingMs : Math.min(remainingMs, sleepMsMax);
      await sleep(ms, task.signal, { clock, until });
    }
  }

  /** Gives each repeat without an index entry one that is due. Lists the keys only if their numbers differ. */
  async #audit(): Promise<void> {
    const context = this.#context;
    const { runtime, clock, keys, task } = context;
    const { signal } = task;
    this.#auditAt = clock.monotonic() + auditPeriodMs;
    const folders = [repeatRuleFolder, repeatEntryFolder];
    const [rules, entries] = (await countFolders(runtime.link, context.layout.prefix, folders, { signal })).counts;
    if (rules === 0) this.#auditAt = never;
    if (rules === 0 || rules === entries) return;
    const indexed = new Set<string>();
    for await (const page of pagesOf(context, keys.entries, true, signal))
      for (const { id } of this.#entriesOf(page)) indexed.add(id);
    for await (const page of pagesOf(context, keys.rules, true, signal)) {
      const missing = page.map(({ key }) => textOf(key).slice(keys.rules.length)).filter((id) => !indexed.has(id));
      const puts = missing.map((id) => ({ put: { key: keys.entry(0, id), value: "" } }));
      while (puts.length > 0) await runtime.txn({ then: puts.splice(0, repairsMax) }, { signal });
    }
  }
}

/** Identifies a failed entry. The name changes when the repeat is stored again. */
function nameOf({ id, modRevision }: RepeatEntry): string {
  return `${modRevision}/${id}`;
}
