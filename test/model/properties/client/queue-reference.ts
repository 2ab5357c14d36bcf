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
  /** Below cluster version 10, a delayed item has no priority. */
  readonly isOldCluster: boolean;
}

export interface Addition {
  readonly id: string;
  readonly delayMs: number;
  readonly priority: number;
  /** How the id is given. */
  readonly mode: "id" | "replace" | "deduplication";
}

interface Item {
  state: "waiting" | "running" | "dead" | "done";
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
  wasPostponed?: boolean;
  /** Whether it waits after that attempt, and so has no raised priority. */
  isPostponed?: boolean;
  /** Whether a stopping worker returns it in this step, so that others may not have seen it yet. */
  isReturning?: boolean;
  /** Whether it was a change. A busy worker notices a change late, so other items may overtake it. */
  isChange?: boolean;
  /** What takes the place of a running item when its attempt ends, in whichever way. */
  change?: Item;
  worker?: number;
}

export class ReferenceQueue {
  readonly #items = new Map<string, Item>();
  readonly #rules: Rules;
  /** By worker, the end of its pause for space. */
  readonly #pauseEnds = new Map<number, number>();
  #step = 0;
  now: number;
  isPaused = false;

  constructor(rules: Rules, now: number) {
    this.#rules = rules;
    this.now = now;
  }

  /** Returns whether the item is new. */
  add({ id, delayMs, priority, mode }: Addition, value: number): boolean {
    const state = this.get(id)?.state;
    const isNew = state === undefined || state === "done" || (state === "dead" && mode === "deduplication");
    const item = { ...this.#waiting(delayMs), value, attempts: 0, priority };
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
    Object.assign(item, this.#waiting(0), { attempts: 0, wasPostponed: false });
    return true;
  }

  finish(id: string): void {
    if (this.#applyChange(id)) return;
    Object.assign(this.#itemOf(id), { state: "done", time: this.now + this.#rules.keepMs });
  }

  fail(id: string, cause: "error" | "permanent" | "crash"): void {
    if (this.#applyChange(id)) return;
    const item = this.#itemOf(id);
    const delayMs = this.#rules.backoffMs * 2 ** (item.attempts - 1);
    if (cause === "permanent" || item.attempts === this.#rules.attempts)
      Object.assign(item, { state: "dead", time: this.now + this.#rules.keepDeadMs });
    else Object.assign(item, this.#waiting(delayMs), { isSuspect: cause === "crash" });
  }

  /** The run has met a full disk. There is space again, which its worker notices within a second. */
  lackSpace(worker: number, id: string): void {
    if (!this.#awaitsSpace(worker)) this.#pauseEnds.set(worker, this.now + 1_000);
    const item = this.#itemOf(id);
    if (item.wasPostponed === true || item.change !== undefined) return this.fail(id, "error");
    const { isSuspect, attempts } = item;
    Object.assign(item, this.#waiting(1_000), { isSuspect, attempts: attempts - 1 });
    Object.assign(item, { wasPostponed: true, isPostponed: true });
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
    Object.assign(item, { state: "running", worker, attempts: item.attempts + 1, isChange: false, isPostponed: false });
    expect(run).to.deep.equal({ value: item.value, attempt: item.attempts });
  }

  /** Fails if one of these workers leaves an item waiting that it could take. */
  endStep(workers: readonly number[]): void {
    for (const worker of workers) expect(this.#candidatesOf(worker), `what ${worker} leaves`).to.deep.equal([]);
    for (const item of this.#items.values()) item.isReturning = false;
    this.#step += 1;
  }

  get(id: string): Pick<Item, "state" | "value" | "attempts"> | undefined {
    const item = this.#items.get(id);
    if (item === undefined || (item.state === "done" && item.time <= this.now)) return undefined;
    return { state: item.state, value: item.value, attempts: item.attempts };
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
    return this.now < (this.#pauseEnds.get(worker) ?? 0);
  }

  #candidatesOf(worker: number): readonly Item[] {
    if (this.#awaitsSpace(worker)) return [];
    const running = this.#inState("running");
    const own = running.filter((item) => item.worker === worker);
    const { concurrency, globalConcurrency } = this.#rules;
    if (this.isPaused || own.length >= concurrency || running.length >= globalConcurrency) return [];
    const hasSuspect = own.some(({ isSuspect }) => isSuspect);
    return this.#inState("waiting").filter(({ time, isSuspect }) => time <= this.now && !(isSuspect && hasSuspect));
  }

  #compare(one: Item, other: Item): number {
    const priorityOf = ({ priority, isDelayed, isPostponed }: Item): number => {
      if (isDelayed && this.#rules.isOldCluster) return 0;
      return isPostponed === true ? Math.min(priority, 0) : priority;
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
