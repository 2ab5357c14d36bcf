/**
 * @module
 * A work queue as docs/guides/queues.md describes it, on one map. It judges each start of a run instead of predicting
 * it, because any free worker may get an item.
 */

import { expect } from "chai";

export interface Rules {
  readonly attempts: number;
  readonly backoffMs: number;
  readonly keepMs: number;
  readonly keepDeadMs: number;
  readonly concurrency: number;
  readonly globalConcurrency: number;
  readonly rate: { readonly max: number; readonly perMs: number } | undefined;
}

export interface Backoff {
  readonly ms: number;
  readonly form: "duration" | "number" | "fixed" | "exponential";
}

/** The options of an item that override the worker's. */
export interface Own {
  readonly attempts: number | undefined;
  readonly backoff: Backoff | undefined;
}

export type State = "waiting" | "running" | "dead" | "done";

export interface Addition {
  readonly own: Own;
  readonly id: string;
  readonly delayMs: number;
  readonly priority: number;
  /** How the id is given. */
  readonly mode: "id" | "replace" | "deduplication";
}

interface Item {
  state: State;
  own: Own;
  /** What `run` returned for a done item. */
  result?: number | undefined;
  value: number;
  attempts: number;
  priority: number;
  /** When a waiting item is due, or a dead or done one expires. */
  time: number;
  /** Orders items of the same time. Those of one step may come in any order. */
  step: number;
  isDelayed: boolean;
  isSuspect: boolean;
  /** Whether it has had its free attempt on a full disk. */
  hadFreeAttempt?: boolean;
  /** Whether it waits after that attempt, and so has no raised priority. */
  isMovedToEnd?: boolean;
  /** Whether it returns from a stopped or crashed worker in this step, so that others may not have seen it yet. */
  isReturning?: boolean;
  /** Whether it was a change. A busy worker notices a change late, so other items may overtake it. */
  isChange?: boolean;
  /** Until this time, workers may not know of it. */
  unnoticedUntil?: number;
  /** What takes the place of a running item when its attempt ends, in whichever way. */
  change?: Item;
  worker?: number;
}

export class ReferenceQueue {
  readonly #items = new Map<string, Item>();
  readonly #rules: Rules;
  /** By worker, the end of its pause for space. */
  readonly #pauseEnds = new Map<number, number>();
  /** The workers whose pause lasts until the disk has space. */
  readonly #starved = new Set<number>();
  #window = { end: Number.NEGATIVE_INFINITY, takes: 0 };
  #isDiskFull = false;
  #step = 0;
  now: number;
  isPaused = false;

  constructor(rules: Rules, now: number) {
    this.#rules = rules;
    this.now = now;
  }

  get isDiskFull(): boolean {
    return this.#isDiskFull;
  }

  /** A paused worker probes once a second. */
  set isDiskFull(isFull: boolean) {
    this.#isDiskFull = isFull;
    for (const [worker, end] of this.#pauseEnds) {
      if (isFull && this.now < end) this.#starved.add(worker);
      if (isFull || !this.#starved.delete(worker) || this.now < end) continue;
      this.#pauseEnds.set(worker, this.now + 1_000 - ((this.now - end) % 1_000));
    }
  }

  /** Returns whether the item is new. */
  add({ id, delayMs, priority, mode, own }: Addition, value: number): boolean {
    const state = this.get(id)?.state;
    const isNew = state === undefined || state === "done" || (state === "dead" && mode === "deduplication");
    const item = { ...this.#waiting(delayMs), value, attempts: 0, priority, own };
    if (mode === "replace" && state === "running") this.#itemOf(id).change = { ...item, isChange: true };
    else if (isNew || mode === "replace") this.#items.set(id, item);
    return isNew;
  }

  remove(id: string): boolean {
    const state = this.get(id)?.state;
    return state !== undefined && state !== "running" && this.#items.delete(id);
  }

  cancel(id: string): boolean {
    return this.get(id) !== undefined && this.#items.delete(id);
  }

  /** The change of a running item counts as waiting. */
  clear(state: Item["state"]): number {
    const ids = [...this.#items.keys()].filter((id) => this.get(id)?.state === state);
    const changed = state === "waiting" ? this.#inState("running").filter(({ change }) => change !== undefined) : [];
    for (const id of ids) this.#items.delete(id);
    for (const item of changed) delete item.change;
    return ids.length + changed.length;
  }

  /** A dead item may go once its time has come, and must go within a second while a worker runs. */
  expireDead(isGone: (id: string) => boolean, hasWorker: boolean): void {
    for (const [id, { state, time }] of this.#items)
      if (state === "dead" && time <= this.now && (isGone(id) || (hasWorker && time + 1_000 <= this.now)))
        this.#items.delete(id);
  }

  oldestWaitMs(): number {
    return Math.max(0, ...this.#inState("waiting").map(({ time }) => this.now - time));
  }

  retry(id: string): boolean {
    const item = this.#items.get(id);
    if (item?.state !== "dead") return false;
    Object.assign(item, this.#waiting(0), { attempts: 0, hadFreeAttempt: false });
    return true;
  }

  finish(id: string, result: number | undefined): void {
    if (this.#applyChange(id)) return;
    const keepMs = this.#isDiskFull ? 0 : this.#rules.keepMs;
    Object.assign(this.#itemOf(id), { state: "done", result, time: this.now + keepMs });
  }

  fail(id: string, cause: "error" | "permanent" | "crash"): void {
    if (this.#applyChange(id)) return;
    const item = this.#itemOf(id);
    const { ms, form } = item.own.backoff ?? { ms: this.#rules.backoffMs, form: "duration" };
    const delayMs = form === "number" || form === "fixed" ? ms : ms * 2 ** (item.attempts - 1);
    if (cause === "permanent" || item.attempts === this.#attemptsMaxOf(item))
      Object.assign(item, { state: "dead", time: this.now + this.#rules.keepDeadMs });
    else Object.assign(item, this.#waiting(delayMs), { isSuspect: cause === "crash", isReturning: cause === "crash" });
  }

  /** The run has met a full disk. Its worker pauses until a probe finds space. */
  lackSpace(worker: number, id: string): void {
    if (!this.#awaitsSpace(worker)) this.#pauseEnds.set(worker, this.now + 1_000);
    if (this.#isDiskFull) this.#starved.add(worker);
    const item = this.#itemOf(id);
    // A paused worker does not look for changes, and the others do so once a second.
    if (item.change !== undefined) item.change.unnoticedUntil = this.now + 1_000;
    const isFree = item.hadFreeAttempt !== true && this.#attemptsMaxOf(item) > 1;
    if (!isFree || item.change !== undefined) return this.fail(id, "error");
    const { isSuspect, attempts } = item;
    Object.assign(item, this.#waiting(1_000), { isSuspect, attempts: attempts - 1 });
    Object.assign(item, { hadFreeAttempt: true, isMovedToEnd: true });
  }

  giveBack(id: string): void {
    if (this.#applyChange(id)) return;
    const item = this.#itemOf(id);
    const { time, step, isSuspect, attempts } = item;
    Object.assign(item, this.#waiting(0), { time, step, isSuspect, attempts: attempts - 1, isReturning: true });
  }

  /** Fails unless the worker may start this item now, and no other comes first. */
  start(worker: number, id: string, run: { readonly value: unknown; readonly attempt: number }): void {
    const [item, candidates] = [this.#itemOf(id), this.#candidatesOf(worker)];
    expect(candidates, `the items that worker ${worker} may take when it starts ${id}`).to.include(item);
    const overtaken = candidates.filter(
      (other) => other.isReturning !== true && other.isChange !== true && this.#compare(other, item) < 0,
    );
    expect(overtaken, `the items before ${id}`).to.deep.equal([]);
    expect(run).to.deep.equal({ value: item.value, attempt: item.attempts + 1 });
    Object.assign(item, { state: "running", worker, attempts: run.attempt, isChange: false, isMovedToEnd: false });
    if (this.now >= this.#window.end) this.#window = { end: this.now + (this.#rules.rate?.perMs ?? 0), takes: 0 };
    this.#window.takes += 1;
  }

  /** Fails if one of these workers leaves an item waiting that it could take. */
  expectIdle(workers: readonly number[]): void {
    for (const worker of workers) {
      const left = this.#candidatesOf(worker).filter(({ unnoticedUntil = 0 }) => unnoticedUntil <= this.now);
      expect(left, `what ${worker} leaves`).to.deep.equal([]);
    }
  }

  endStep(): void {
    for (const item of this.#items.values()) item.isReturning = false;
    this.#step += 1;
  }

  get(id: string): Pick<Item, "state" | "value" | "attempts"> | undefined {
    const item = this.#items.get(id);
    if (item === undefined || (item.state === "done" && item.time <= this.now)) return undefined;
    return { state: item.state, value: item.value, attempts: item.attempts };
  }

  resultOf(id: string): number | undefined {
    return this.get(id)?.state === "done" ? this.#itemOf(id).result : undefined;
  }

  /** The ids in this state, sorted. */
  list(state: State | "delayed"): string[] {
    const isListed = (id: string): boolean =>
      state === "delayed" ? this.dueTimeOf(id) !== undefined : this.get(id)?.state === state;
    return [...this.#items.keys()].filter(isListed).sort();
  }

  /** Undefined unless the item waits, and is not due. */
  dueTimeOf(id: string): number | undefined {
    const item = this.#items.get(id);
    return item?.state === "waiting" && item.time > this.now ? item.time : undefined;
  }

  counts(): Record<"waiting" | "running" | "dead", number> {
    const count = (state: Item["state"]): number => this.#inState(state).length;
    const changes = this.#inState("running").filter(({ change }) => change !== undefined).length;
    return { waiting: count("waiting") + changes, running: count("running"), dead: count("dead") };
  }

  /** Returns whether the item had a change. */
  #applyChange(id: string): boolean {
    const { change } = this.#itemOf(id);
    if (change !== undefined) this.#items.set(id, change);
    return change !== undefined;
  }

  #awaitsSpace(worker: number): boolean {
    return this.#starved.has(worker) || this.now < (this.#pauseEnds.get(worker) ?? 0);
  }

  #attemptsMaxOf({ own }: Item): number {
    return own.attempts ?? this.#rules.attempts;
  }

  #candidatesOf(worker: number): readonly Item[] {
    if (this.#awaitsSpace(worker)) return [];
    if (this.now < this.#window.end && this.#window.takes === this.#rules.rate?.max) return [];
    const running = this.#inState("running");
    const own = running.filter((item) => item.worker === worker);
    const { concurrency, globalConcurrency } = this.#rules;
    if (this.isPaused || own.length >= concurrency || running.length >= globalConcurrency) return [];
    const hasSuspect = own.some(({ isSuspect }) => isSuspect);
    return this.#inState("waiting").filter(({ time, isSuspect }) => time <= this.now && !(isSuspect && hasSuspect));
  }

  #compare(one: Item, other: Item): number {
    const priorityOf = ({ priority, isMovedToEnd }: Item): number => {
      return isMovedToEnd === true ? Math.min(priority, 0) : priority;
    };
    return priorityOf(other) - priorityOf(one) || one.time - other.time || one.step - other.step;
  }

  #waiting(delayMs: number): Pick<Item, "state" | "time" | "step" | "isDelayed" | "isSuspect"> {
    return { state: "waiting", time: this.now + delayMs, step: this.#step, isDelayed: delayMs > 0, isSuspect: false };
  }

  #inState(state: Item["state"]): readonly Item[] {
    return [...this.#items.values()].filter((item) => item.state === state);
  }

  #itemOf(id: string): Item {
    const item = this.#items.get(id);
    if (item === undefined) throw new Error(`the reference has no item ${id}`);
    return item;
  }
}
