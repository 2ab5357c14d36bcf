/**
 * @module
 * Follows each commit, and derives the items' states from the keys that plain queues have too. It reads neither the
 * tickets nor the counters and windows by which the state machine keeps groups and batches.
 */

import { behindPrefix, isDelayed, parsePositionTime } from "../../../../src/base/queue-format.ts";
import type { Running } from "../../../../src/client/recipes/queue/layout.ts";
import { AttemptReference } from "./attempt-reference.ts";
import { BatchReference, type Stored } from "./batch-reference.ts";
import { CancelReference } from "./cancel-reference.ts";
import type { Commit } from "./commit.ts";
import { GroupReference } from "./group-reference.ts";
import {
  check,
  mainQueue,
  otherQueue,
  type PauseMark,
  pauseKey,
  type Rate,
  type UpdateMark,
  updateKey,
  type Value,
} from "./guarantees.ts";
import { type Item, type Shortfall, shortfallOf } from "./item.ts";
import { PauseReference } from "./pause-reference.ts";
import { RateReference } from "./rate-reference.ts";
import { StopReference } from "./stop-reference.ts";

interface Conditions {
  /** The rate of all workers. */
  readonly queueRate: Rate | undefined;
  readonly globalConcurrency: number | undefined;
  readonly hasEqualClocks: boolean;
}

export class Reference {
  /** The kinds of events so far. A run that lacks some proves little. */
  readonly events: Set<string> = new Set();
  /** The main queue's items, by id, in the order of their commits. */
  readonly items: Map<string, Item> = new Map();
  /** The keys of all queues, after `balsa/queue/`. */
  readonly keys: Set<string> = new Set();
  readonly groups: GroupReference;
  readonly batches: BatchReference = new BatchReference(this.events);
  readonly attempts: AttemptReference = new AttemptReference(this.events);
  readonly pauses: PauseReference = new PauseReference(this.events);
  readonly stops: StopReference = new StopReference(this.events);
  /** That of the last commit. */
  revision = 0;
  readonly #runningMax: number;
  readonly #cancellations = new CancelReference(this.items, this.batches, this.events);
  readonly #queueRate: RateReference;
  /** By slot, the id of its item. */
  readonly #running = new Map<string, string>();
  /** By slot, the revision of its take. */
  readonly #fences = new Map<string, number>();
  /** The items that wait for a place, or behind the front of their line. */
  readonly #behind = new WeakSet<Item>();
  #lastTick = "";

  constructor({ queueRate, globalConcurrency = Infinity, hasEqualClocks }: Conditions) {
    this.groups = new GroupReference(this.items, this.events, this.pauses, hasEqualClocks);
    this.#runningMax = globalConcurrency;
    this.#queueRate = new RateReference("the queue", this.events, queueRate);
  }

  get isPaused(): boolean {
    return this.keys.has(`${mainQueue}/index/paused`);
  }

  /** Whether a cancelled attempt may still hold items back. */
  get hasStopping(): boolean {
    return this.keys.values().some((key) => key.startsWith(`${mainQueue}/index/stopping/`));
  }

  /** The times at which an item may start without a commit before it. */
  get wakeTimes(): number[] {
    const ends = [this.#queueRate, ...this.groups.rates].flatMap((rate) => rate.ends);
    return [...ends, ...this.items.values().map(({ dueAt }) => dueAt)];
  }

  /** Throws a `Violation`. */
  apply(commit: Commit): void {
    this.revision = commit.revision;
    this.attempts.apply(commit);
    this.#cancellations.applyMarks(commit);
    for (const json of commit.below(pauseKey).puts.values())
      this.pauses.apply(JSON.parse(json) as PauseMark, commit.now);
    this.#applyRecords(commit);
    const returned = this.#applyEnds(commit);
    this.groups.reopen(commit.now);
    for (const json of commit.below(updateKey).puts.values())
      this.groups.update(JSON.parse(json) as UpdateMark, commit.now);
    this.#applyAdditions(commit);
    this.#applyPositions(commit, returned);
    if (this.hasStopping) for (const item of this.items.values()) item.overtaken = undefined;
    this.#applyTakes(commit);
    this.batches.endCommit([mainQueue, otherQueue].flatMap((queue) => addedIn(commit, queue)));
    const { puts, deletes } = commit.below("balsa/queue/");
    for (const key of deletes) this.keys.delete(key);
    for (const key of puts.keys()) this.keys.add(key);
    this.groups.endCommit(this.keys, commit.now);
  }

  /** An item that has to start, if a worker has a free slot. */
  shortfall(now: number): Shortfall | undefined {
    const attempts = this.stops.mayHold(now);
    const stopping = attempts.map(({ value }) => value);
    const shortfalls = this.groups.shortfalls(
      attempts.map(({ group }) => group),
      now,
    );
    if (this.isPaused && !this.pauses.hasQueueResumed(now)) return undefined;
    if (this.#running.size + stopping.length >= this.#runningMax)
      return void this.events.add("wait for globalConcurrency");
    if (this.#queueRate.mayBeFull(now)) return void this.events.add("wait for the queue's rate");
    const mayWait = ({ orderingKey, finallyOf }: Value): boolean =>
      stopping.some(
        (other) =>
          (orderingKey && other.orderingKey === orderingKey) || (finallyOf && other.batch?.id === finallyOf.id),
      );
    const isPlain = (item: Item): boolean =>
      (item.value.group ?? item.formerGroup) === undefined && this.#frontOf(item) === item && !mayWait(item.value);
    const detail = shortfallOf([...this.items.values().filter(isPlain)], Infinity, this.items, now);
    if (detail !== undefined) shortfalls.push({ guarantee: "an item starts when it is due", detail });
    const other = shortfalls.find(({ guarantee }) => guarantee !== "the rate is reached");
    if (other === undefined || !this.groups.rates.some((rate) => rate.mayBeFull(now))) return shortfalls[0];
    return { ...other, guarantee: "a wait for a rate costs others nothing" };
  }

  /** Notes an event for each feature of the item. */
  note(value: Value, event: string): void {
    if (value.group !== undefined) this.events.add(`${event} in a group`);
    if (value.batch !== undefined) this.events.add(`${event} in a batch`);
    if (value.orderingKey !== undefined) this.events.add(`${event} in a line`);
    if (value.finallyOf !== undefined) this.events.add(`${event} of a finally`);
    if (value.isTick) this.events.add(`${event} of a tick`);
  }

  #applyRecords(commit: Commit): void {
    const { puts, deletes } = commit.folder("batch/");
    const idOf = (name: string): string => Buffer.from(name.split("/")[0] ?? "", "base64url").toString();
    for (const name of deletes) if (name.endsWith("/counts")) this.batches.remove(idOf(name));
    for (const [name, json] of puts)
      if (name.endsWith("/counts")) this.batches.ensure(idOf(name), JSON.parse(json) as Stored);
  }

  /** Returns the ids of the items whose attempt has ended. */
  #applyEnds(commit: Commit): ReadonlySet<string> {
    const [running, dead, items] = [commit.folder("running/"), commit.folder("dead/"), commit.folder("item/")];
    const [ended, acknowledged] = [new Set<string>(), new Set<string>()];
    for (const slot of [...running.deletes, ...running.puts.keys()]) {
      const id = this.#running.get(slot) ?? "";
      const item = this.items.get(id);
      this.#running.delete(slot);
      if (item === undefined) continue;
      if (commit.folder("cancelled/").puts.has(slot)) this.#cancel(`${this.#fences.get(slot)}/${id}`, item, commit.now);
      else if (item.state === "running") acknowledged.add(id);
      ended.add(id);
      item.mayBeSuspect ||= item.state === "orphan";
      item.state = "waiting";
    }
    for (const id of commit.folder("plan/").puts.keys()) {
      const value = this.items.get(id)?.value;
      if (value !== undefined) this.batches.replace(value, value);
    }
    for (const slot of commit.folder("held/").deletes) this.#move(this.#running.get(slot) ?? "", "orphan", "crash");
    for (const id of dead.puts.keys()) this.batches.end(this.#move(id, "dead", "death")?.value, "dead");
    for (const id of items.deletes) this.#delete(id, acknowledged.has(id) ? "done" : "removed", commit);
    for (const id of dead.deletes) {
      const item = items.puts.has(id) ? undefined : this.#move(id, "waiting", "retry");
      if (item !== undefined) this.#putLast(id, item);
    }
    return ended;
  }

  #cancel(name: string, { value, state, formerGroup }: Item, at: number): void {
    this.note(value, "cancel");
    this.stops.cancel({
      name,
      value,
      group: value.group?.id ?? formerGroup,
      at,
      isOrphan: state === "orphan",
      batchCall: this.batches.awaiting(value)?.calls[0],
    });
  }

  #delete(id: string, end: "done" | "removed", commit: Commit): void {
    const item = this.items.get(id);
    if (item === undefined) return;
    this.note(item.value, item.state === "dead" ? "removal after death" : end);
    // The recovery of an orphan deletes its value if another is pending.
    if (end === "removed" && !this.keys.has(`${mainQueue}/plan/${id}`)) this.#cancellations.remove(item, commit);
    this.batches.end(item.value, end);
    this.items.delete(id);
  }

  #applyAdditions(commit: Commit): void {
    for (const { id, value } of addedIn(commit, mainQueue)) {
      const replaced = this.items.get(id);
      const { at, group } = value;
      const options = { limits: group ? [group.concurrency] : (replaced?.limits ?? []), rates: new Set([group?.rate]) };
      const item: Item = { value, state: "waiting", dueAt: at ?? 0, isFresh: at === undefined, starts: 0, ...options };
      if (replaced !== undefined && value.isReplacement) {
        this.note(replaced.value, "replacement");
        item.formerGroup = replaced.value.group?.id ?? replaced.formerGroup;
        this.batches.replace(replaced.value, value);
      }
      if (group !== undefined) this.groups.add(item, group, commit.now);
      if (value.batch !== undefined) this.batches.add(value, value.batch);
      if (value.isTick) this.#tick(id);
      if (at !== undefined) this.note(value, "delay");
      this.#putLast(id, item);
    }
  }

  #tick(id: string): void {
    const { state = "dead" } = this.items.get(this.#lastTick) ?? {};
    check("a repeat's item blocks later ticks", state === "dead", `${id} is added while ${this.#lastTick} is ${state}`);
    this.#lastTick = id;
  }

  /** Only the end of an attempt delays an item again. One that waits for a place or a rate stays due. */
  #applyPositions(commit: Commit, returned: ReadonlySet<string>): void {
    for (const [position, json] of commit.folder("index/waiting/").puts) {
      const { id } = JSON.parse(json) as { id: string };
      const item = this.items.get(id);
      if (item === undefined) continue;
      if (position.startsWith(behindPrefix)) this.#behind.add(item);
      else if (!isDelayed(position)) {
        if (this.#behind.delete(item)) this.#cancellations.advance(item, commit);
        item.dueAt = 0;
      } else if (returned.has(id)) {
        item.dueAt = parsePositionTime(position);
        this.note(item.value, "backoff");
      }
    }
  }

  #applyTakes(commit: Commit): void {
    const taken: Item[] = [];
    for (const [slot, json] of commit.folder("running/").puts) {
      const { id, attempt, attemptsMax } = JSON.parse(json) as Running;
      const item = this.#move(id, "running", "take");
      this.#running.set(slot, id);
      this.#fences.set(slot, commit.revision);
      if (item === undefined) continue;
      const isPaused = [undefined, item.value.group?.id].some((group) => this.pauses.mustHold(group, commit.now));
      check("no item is taken in a pause", !isPaused, `${id} starts`);
      this.stops.checkLine(item.value, commit.now);
      check("an item starts when it is due", item.dueAt <= commit.now, `${id} starts before ${item.dueAt}`);
      check("the front of a line stays its front", this.#frontOf(item) === item, `${id} is not the front`);
      this.#cancellations.start(item);
      this.#queueRate.start(commit.now);
      this.#behind.delete(item);
      taken.push(Object.assign(item, { isLastAttempt: attempt >= attemptsMax }));
    }
    if (taken.length === 0) return;
    const stopping = this.stops.holding(commit.now).map(({ group }) => group);
    const all = stopping.length + [...this.items.values()].filter(({ state }) => state === "running").length;
    check("a cancelled job counts in globalConcurrency", all <= this.#runningMax, `${all} jobs run`);
    this.groups.start(taken, stopping, commit.now);
    for (const item of taken) Object.assign(item, { dueAt: 0, isFresh: false, starts: item.starts + 1 });
  }

  /** The item itself if it is in no line. */
  #frontOf(item: Item): Item | undefined {
    const { orderingKey } = item.value;
    if (orderingKey === undefined) return item;
    return this.items.values().find(({ value, state }) => value.orderingKey === orderingKey && state !== "dead");
  }

  #putLast(id: string, item: Item): void {
    this.items.delete(id);
    this.items.set(id, item);
  }

  #move(id: string, state: Item["state"], event: string): Item | undefined {
    const item = this.items.get(id);
    if (item !== undefined) this.note(Object.assign(item, { state }).value, event);
    return item;
  }
}

function addedIn(commit: Commit, queue: string): { queue: string; id: string; value: Value }[] {
  return [...commit.folder("item/", queue).puts]
    .map(([id, json]) => ({ queue, id, value: JSON.parse(json) as Value }))
    .sort((one, other) => (one.value.serial ?? 0) - (other.value.serial ?? 0));
}
