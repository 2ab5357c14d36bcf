/**
 * @module
 * The work queue as its users see it. Each type extends the one before, so that implementations of that stay valid.
 */

import type { AddedOptions, WidenedParameter } from "../../support/widened.ts";
import type { Task } from "../../tasks/task.ts";
import type { AddedItem } from "./adding/adder.ts";
import type { Job } from "./attempt.ts";
import type { DeadItem } from "./dead-items.ts";
import type { QueueItem } from "./find.ts";
import type { FinishedOptions } from "./listing/finished.ts";
import type { DetailedItem, ListedState } from "./listing/states.ts";
import type { AddOptions, ItemOptions, RatedWorkOptions, WorkOptions } from "./options.ts";
import type { QueueCounts } from "./orphans.ts";
import type { ClearedState } from "./removal.ts";
import type { Repeat, RepeatOptions } from "./repeats/repeats.ts";

/**
 * A subset of a queue's methods. `client.queue` returns a `FullQueue`.
 *
 * Items run at least once: by priority, and then oldest first.
 */
export interface WorkQueue<T> {
  /**
   * Adds a JSON value, and returns its id.
   *
   * @example
   * await mails.add({ to: "ada@example.com" }, { id: "welcome/ada", delay: "10m" });
   */
  add(value: T, options?: AddOptions): Promise<string>;

  /**
   * Runs items until the task is stopped. Returning from `run` acknowledges the item, and throwing fails the attempt.
   *
   * @example
   * const worker = mails.work((mail, { signal }) => send(mail, signal), { concurrency: 4 });
   */
  work(run: (value: T, job: Job) => unknown, options?: WorkOptions): Task;

  /**
   * Counts the items at one revision.
   *
   * @example
   * const { waiting, running, dead } = await mails.counts();
   */
  counts(): Promise<QueueCounts>;

  /**
   * Lists the items whose last attempt has failed. The loop may remove or retry them.
   *
   * @example
   * for await (const { id, error } of mails.dead()) console.log(id, error);
   */
  dead(): AsyncIterable<DeadItem<T>>;

  /**
   * Lets a dead item start again at attempt 1. Fails with `KEY_NOT_FOUND` if no dead item has this id.
   *
   * @example
   * await mails.retry("welcome/ada");
   */
  retry(id: string): Promise<void>;
}

/** A subset of a queue's methods. `client.queue` returns a `FullQueue`. */
export interface ManagedQueue<T> extends WorkQueue<T> {
  /**
   * Adds any number of items, in several transactions. It checks all of them before it writes the first.
   *
   * @example
   * await mails.addMany(users.map(({ id, address }) => ({ value: { to: address }, id: `news/${id}` })));
   */
  addMany(items: Iterable<{ readonly value: T } & AddOptions>): Promise<AddedItem[]>;

  /**
   * Returns an item's state, or undefined if the queue does not have it.
   *
   * @example
   * const item = await mails.get("welcome/ada");
   */
  get(id: string): Promise<QueueItem<T> | undefined>;

  /**
   * Deletes a waiting, dead or done item. Returns false for a running or unknown one.
   *
   * @example
   * await mails.remove("welcome/ada");
   */
  remove(id: string): Promise<boolean>;

  /**
   * Stops all workers from taking items. Running items finish, and items can still be added.
   *
   * @example
   * await mails.pause();
   */
  pause(): Promise<void>;

  /**
   * Ends a pause.
   *
   * @example
   * await mails.resume();
   */
  resume(): Promise<void>;
}

/** A subset of a queue's methods. `client.queue` returns a `FullQueue`. */
export interface Queue<T> extends ManagedQueue<T> {
  /**
   * Removes an item in any state, with its pending value, and returns whether there was one. A running attempt is not
   * retried, its `done` commits nothing, and its signal fires within ten seconds.
   *
   * @example
   * await mails.cancel("welcome/ada");
   */
  cancel(id: string): Promise<boolean>;

  /**
   * Removes the items that are in this state at the call, and returns their number. It is not atomic.
   *
   * @example
   * const removed = await mails.clear("dead");
   */
  clear(state: ClearedState): Promise<number>;

  /**
   * Returns how long the item that has been due longest has waited, or 0 if none is due.
   *
   * @example
   * if ((await mails.oldestWaitMs()) > 60_000) console.warn("the workers are behind");
   */
  oldestWaitMs(): Promise<number>;
}

/**
 * `ItemOptions` for a call, and `AddOptions` for `Parameters`, which an interface may extend. A call also takes
 * `AddOptions`, since a variable's `backoff.type` is inferred as `string`. The index keeps `Own` from being inferred.
 */
type OptionsOfAdd<Own> = AddOptions | [Own][Own extends unknown ? 0 : never];

/** `RatedWorkOptions`. Earlier programs may pass a variable whose `rate` is their own. */
type OptionsOfWork = WorkOptions & {
  /** The most items that all workers start in a window, as `{ max: 10, per: "1s" }`. */
  readonly rate?: AddedOptions<Partial<RatedWorkOptions["rate"]>> | null | undefined;
};

/** An alias, so that a program's declarations can inline it. */
type OptionsOfList = {
  /** Lists in descending order of ids. Only `done` and `dead` take it. Default false. */
  readonly reverse?: boolean | undefined;
  /** Adds `finishedAt` to the done and dead items that have recorded it. Default false. */
  readonly times?: boolean | undefined;
  /** Adds `startedAt` to the done and dead items that have recorded it. Default false. */
  readonly startTimes?: boolean | undefined;
  /** Adds `stack` to the dead and waiting items whose last failure has stored one. Default false. */
  readonly stacks?: boolean | undefined;
  /** Lists only the items with this ordering key. The waiting ones are in the order of their line. */
  readonly orderingKey?: string | undefined;
};

type OptionsOfRetry = {
  /** Also ends the backoff of a waiting item that has failed. Default false. */
  readonly now?: boolean | undefined;
};

/** What `client.queue` returns. No overload depends on `T`, since that could not be called on a union of queues. */
export interface FullQueue<T> extends Queue<T> {
  /**
   * Adds a JSON value, and returns its id. Its own `attempts` and `backoff` override the worker's.
   *
   * @example
   * await mails.add({ to: "ada@example.com" }, { id: "welcome/ada", attempts: 3, backoff: "10s" });
   */
  add<Own extends AddOptions = ItemOptions>(value: T, options?: OptionsOfAdd<Own>): Promise<string>;

  /**
   * Adds any number of items, each with the options of `add`. It checks all of them before it writes the first.
   *
   * @example
   * await mails.addMany(users.map(({ address }) => ({ value: { to: address }, attempts: 3 })));
   */
  addMany<Own extends AddOptions = ItemOptions>(
    items: Iterable<{ readonly value: T } & OptionsOfAdd<Own>>,
  ): Promise<AddedItem[]>;

  /**
   * Runs items until the task is stopped. Returning from `run` acknowledges the item, and throwing fails the attempt.
   *
   * @example
   * const worker = mails.work((mail, { signal }) => send(mail, signal), { rate: { max: 10, per: "1s" } });
   */
  work(run: (value: T, job: Job) => unknown, options?: OptionsOfWork): Task;

  /**
   * Lets a dead item start again at attempt 1. With `now`, it also ends the backoff of a waiting item that has failed,
   * which keeps its attempts and its place in its line. Fails with `KEY_NOT_FOUND` for any other item.
   *
   * @example
   * await mails.retry("welcome/ada", { now: true });
   */
  retry<Call = true>(id: string, options?: WidenedParameter<Call, AddedOptions<OptionsOfRetry>>): Promise<void>;
  retry<Call = true>(id: string, options?: WidenedParameter<Call, AddedOptions<OptionsOfRetry>>): Promise<void>;

  /**
   * Lists the items in one state, a page at a time. It may miss or repeat an item that moves meanwhile. `waiting`
   * includes the delayed items.
   *
   * @example
   * for await (const { id, at } of mails.list("delayed")) console.log(id, at);
   * for await (const { finishedAt } of mails.list("done", { reverse: true, times: true })) console.log(finishedAt);
   */
  list(state: ListedState, options?: AddedOptions<OptionsOfList>): AsyncIterable<DetailedItem<T>>;

  /**
   * Counts the items in one state, at one revision. `waiting` includes the delayed items.
   *
   * @example
   * const delayed = await mails.count("delayed");
   */
  count(state: ListedState): Promise<number>;

  /**
   * Returns whether the queue is paused.
   *
   * @example
   * if (await mails.isPaused()) await mails.resume();
   */
  isPaused(): Promise<boolean>;

  /**
   * Waits until an item is done, and returns its result, so the worker needs `keep`. Fails with the item's error if it
   * is dead, with `TIMEOUT` after `waitMs`, and with `KEY_NOT_FOUND` if no record remains.
   *
   * @example
   * const receipt = await mails.finished("welcome/ada", { waitMs: 30_000 });
   */
  finished(id: string, options?: FinishedOptions): Promise<unknown>;

  /**
   * Stores a schedule in the cluster, or replaces the one of this id. The queue's workers add one item with this value
   * for each tick of the cron expression. A tick is dropped while the item of the previous one waits or runs.
   *
   * @example
   * await mails.repeat("digest/ada", "0 6 * * *", { to: "ada@example.com" }, { timezone: "Europe/Berlin" });
   */
  repeat(id: string, cron: string, value: T, options?: RepeatOptions): Promise<void>;

  /**
   * Removes a repeat, and returns whether there was one. The items that it has added stay.
   *
   * @example
   * await mails.unrepeat("digest/ada");
   */
  unrepeat(id: string): Promise<boolean>;

  /**
   * Lists the repeats by id. The loop may remove them.
   *
   * @example
   * for await (const { id, next } of mails.repeats()) console.log(id, next);
   */
  repeats(): AsyncIterable<Repeat<T>>;
}
