/**
 * @module
 * The work queue as its users see it: its methods and its counts.
 */

import { isObject } from "../../call/response.ts";
import { checkArguments } from "../../check/arguments.ts";
import type { KeyClient } from "../../key-client.ts";
import { badRequest, formatValue, runCall, runCallSync, withCallName } from "../../support/call-error.ts";
import { warnOnce } from "../../support/warn.ts";
import { prefixOf } from "../../tasks/options.ts";
import type { TaskRuntime } from "../../tasks/runtime.ts";
import type { Task } from "../../tasks/task.ts";
import { type AddedItem, Adder } from "./adder.ts";
import type { Job } from "./attempt.ts";
import { withoutChange } from "./changes.ts";
import { countKeys } from "./count-keys.ts";
import { type DeadItem, listDead, retryItem } from "./dead-items.ts";
import { getItem, type QueueItem } from "./find.ts";
import { QueueLayout } from "./layout.ts";
import { type AddOptions, checkId, isNameAndData, type WorkOptions, workSettingsOf } from "./options.ts";
import { countsOf, despiteCompaction, listRunning, type QueueContext, type QueueCounts } from "./orphans.ts";
import { type ClearedState, cancelItem, clearItems, removeItem } from "./removal.ts";
import { oldestWaitMs } from "./wait-time.ts";
import { Worker } from "./worker.ts";

export type { AddedItem, DeadItem, QueueCounts, QueueItem };

/** Items run at least once: by priority, and then oldest first. */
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

/** A `WorkQueue` with its controls. It is a type of its own, so that implementations of `WorkQueue` stay valid. */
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

/** What `client.queue` returns. It is a type of its own, so that implementations of `ManagedQueue` stay valid. */
export interface Queue<T> extends ManagedQueue<T> {
  /**
   * Removes an item in any state, with its pending change, and returns whether there was one. A running attempt is not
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

/** For each asynchronous method, the number of its parameters, and the call that an error suggests. */
const usages = {
  add: { count: 2, hasId: false, usage: "client.queue(name).add(value, options)" },
  addMany: { count: 1, hasId: false, usage: "addMany([{ value, ...options }]), with the options in each item" },
  get: { count: 1, hasId: true, usage: "get(id)" },
  remove: { count: 1, hasId: true, usage: "remove(id)" },
  cancel: { count: 1, hasId: true, usage: "cancel(id)" },
  clear: { count: 1, hasId: true, usage: "clear(state)" },
  retry: { count: 1, hasId: true, usage: "retry(id)" },
  pause: { count: 0, hasId: false, usage: "pause(), which pauses all workers" },
  resume: { count: 0, hasId: false, usage: "resume()" },
  counts: { count: 0, hasId: false, usage: "counts()" },
  oldestWaitMs: { count: 0, hasId: false, usage: "oldestWaitMs()" },
};

export function workQueue<T>(client: KeyClient, runtime: TaskRuntime, name: string): Queue<T> {
  const layout = runCallSync("queue", name, () => new QueueLayout(prefixOf("queue", name)));
  const context = { client, runtime, clock: runtime.link.clock, layout };
  const label = `queue(${formatValue(name)})`;
  const adder = new Adder(context);
  /** A method that is called without its queue has been passed as a callback. Only an addition could lose data there. */
  const method = <Name extends keyof typeof usages>(
    name: Name,
    run: (...given: Parameters<Queue<T>[Name]>) => ReturnType<Queue<T>[Name]>,
  ) =>
    function (this: unknown, ...given: Parameters<Queue<T>[Name]>) {
      const { count, hasId, usage } = usages[name];
      return runCall(`${label}.${name}`, hasId ? given[0] : undefined, async () => {
        checkArguments(given, count, usage, count === 0 || (!name.startsWith("add") && this !== queue));
        return await run(...given);
      }) as ReturnType<Queue<T>[Name]>;
    };
  const queue: Queue<T> = {
    add: method("add", (...given) => add(adder, given)),
    addMany: method("addMany", (items) => adder.addMany(items)),
    get: method("get", (id) => getItem<T>(context, checkId(id))),
    remove: method("remove", (id) => removeItem(context, checkId(id))),
    cancel: method("cancel", (id) => cancelItem(context, checkId(id))),
    clear: method("clear", (state) => clearItems(context, state)),
    retry: method("retry", (id) => retryItem(context, checkId(id))),
    pause: method("pause", async () => void (await client.put(layout.paused, ""))),
    resume: method("resume", async () => void (await client.delete(layout.paused))),
    counts: method("counts", () => despiteCompaction(() => counts(context))),
    oldestWaitMs: method("oldestWaitMs", () => despiteCompaction(() => oldestWaitMs(context))),
    dead: (...given) => deadItems<T>(context, `${label}.dead`, given),
    work: (...given) => {
      const [run, options = {}] = given;
      const settings = runCallSync(`${label}.work`, undefined, () => {
        checkWorkArguments(given);
        return workSettingsOf(run, options);
      });
      return runtime.start(`${label}.work`, options, (task) => new Worker(context, settings, run).work(task));
    },
  };
  return queue;
}

function add(adder: Adder, given: Parameters<WorkQueue<unknown>["add"]>): Promise<string> {
  const [value, options = {}, third] = given as readonly [unknown, AddOptions?, unknown?];
  // Even empty options in the third position show that the second argument is data.
  if (typeof value === "string" && isObject(options) && isObject(third))
    throw badRequest(`an item has no name; use ${usages.add.usage}`);
  if (isNameAndData(value, options))
    warnOnce(
      "add stores only its first argument, and an item has no name; " +
        "data belongs in the first argument, as in add({ name, ...data }, options)",
    );
  return adder.add(value, options);
}

function checkWorkArguments(given: readonly unknown[]): void {
  const usage = "client.queue(name).work(run, options)";
  if (typeof given[0] !== "function" && given.some((each) => typeof each === "function"))
    throw badRequest(`run has to be the first argument; use ${usage}`);
  checkArguments(given, 2, usage);
}

/** A pending change counts as a waiting item. */
async function counts(context: QueueContext): Promise<QueueCounts> {
  const { layout } = context;
  const { revision, held, orphans } = await listRunning(context);
  const count = async (prefix: string): Promise<number> => (await countKeys(context, prefix, { revision })).count;
  const [waiting, dead, changes] = await Promise.all([count(layout.waiting), count(layout.dead), count(layout.plans)]);
  return countsOf(
    { waiting: waiting + changes, dead },
    { held, orphans: await withoutChange(context, orphans, revision) },
  );
}

async function* deadItems<T>(
  context: QueueContext,
  call: string,
  given: readonly unknown[],
): AsyncGenerator<DeadItem<T>, void, void> {
  try {
    checkArguments(given, 0, "dead()");
    yield* listDead<T>(context);
  } catch (cause) {
    throw withCallName(cause, call);
  }
}
