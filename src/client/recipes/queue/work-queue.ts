/**
 * @module
 * The work queue as its users see it: its methods, its counts, and its dead items.
 */

import { BalsaError } from "../../../base/errors/balsa-error.ts";
import { isObject } from "../../call/response.ts";
import { checkArguments } from "../../check/arguments.ts";
import type { KeyClient } from "../../key-client.ts";
import { textOf } from "../../support/bytes.ts";
import { badRequest, formatValue, runCall, runCallSync, withCallName } from "../../support/call-error.ts";
import { decodeJson } from "../../support/json-value.ts";
import { warnOnce } from "../../support/warn.ts";
import { prefixOf } from "../../tasks/options.ts";
import type { TaskRuntime } from "../../tasks/runtime.ts";
import type { Task } from "../../tasks/task.ts";
import { type AddedItem, Adder } from "./adder.ts";
import type { Job } from "./attempt.ts";
import { listChanges } from "./changes.ts";
import { countKeys } from "./count-keys.ts";
import { getItem, type QueueItem, removeItem } from "./find.ts";
import { deadOf, errorOf, isLastAttempt, QueueLayout, uniqueName, writtenAt } from "./layout.ts";
import { type AddOptions, checkId, isNameAndData, type WorkOptions, workSettingsOf } from "./options.ts";
import {
  countsOf,
  listRunning,
  type Orphan,
  type QueueContext,
  type QueueCounts,
  recover,
  silenceError,
} from "./orphans.ts";
import { Worker } from "./worker.ts";

export type { AddedItem, QueueCounts, QueueItem };

export interface DeadItem<T> {
  readonly id: string;
  readonly value: T;
  /** The message of the last attempt's error, followed by those of its causes. */
  readonly error: string;
}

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
   * Lists the items whose last attempt has failed.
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

/** What `client.queue` returns. It is a type of its own, so that implementations of `WorkQueue` stay valid. */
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

/** For each asynchronous method, the number of its parameters, and the call that an error suggests. */
const usages = {
  add: { count: 2, hasId: false, usage: "client.queue(name).add(value, options)" },
  addMany: { count: 1, hasId: false, usage: "addMany([{ value, ...options }]), with the options in each item" },
  get: { count: 1, hasId: true, usage: "get(id)" },
  remove: { count: 1, hasId: true, usage: "remove(id)" },
  retry: { count: 1, hasId: true, usage: "retry(id)" },
  pause: { count: 0, hasId: false, usage: "pause(), which pauses all workers" },
  resume: { count: 0, hasId: false, usage: "resume()" },
  counts: { count: 0, hasId: false, usage: "counts()" },
};

export function workQueue<T>(client: KeyClient, runtime: TaskRuntime, name: string): ManagedQueue<T> {
  const layout = runCallSync("queue", name, () => new QueueLayout(prefixOf("queue", name)));
  const context = { client, runtime, clock: runtime.link.clock, layout };
  const label = `queue(${formatValue(name)})`;
  const adder = new Adder(context);
  const call = <R>(method: keyof typeof usages, given: readonly unknown[], run: () => Promise<R>): Promise<R> =>
    runCall(`${label}.${method}`, usages[method].hasId ? given[0] : undefined, () => {
      checkArguments(given, usages[method].count, usages[method].usage);
      return run();
    });
  return {
    add: (...given) => call("add", given, () => add(adder, given)),
    addMany: (...given) => call("addMany", given, () => adder.addMany(given[0])),
    get: (...given) => call("get", given, () => getItem<T>(context, checkId(given[0]))),
    remove: (...given) => call("remove", given, () => removeItem(context, checkId(given[0]))),
    retry: (...given) => call("retry", given, () => retry(context, given[0])),
    pause: (...given) => call("pause", given, async () => void (await client.put(layout.paused, ""))),
    resume: (...given) => call("resume", given, async () => void (await client.delete(layout.paused))),
    counts: (...given) => call("counts", given, () => counts(context)),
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

/** The recovery of an orphan that has a change leaves only the change. */
async function withoutChange(context: QueueContext, orphans: readonly Orphan[], revision: number): Promise<Orphan[]> {
  if (orphans.length === 0) return [];
  const changes = await listChanges(context, { revision });
  return orphans.filter(({ running }) => !changes.has(running.id));
}

async function* deadItems<T>(
  context: QueueContext,
  call: string,
  given: readonly unknown[],
): AsyncGenerator<DeadItem<T>, void, void> {
  const { client, layout } = context;
  try {
    checkArguments(given, 0, "dead()");
    const { revision, orphans } = await listRunning(context);
    const withValue = async (id: string, error: string): Promise<DeadItem<T>[]> => {
      const item = await client.get(layout.items + id, { revision });
      return item === undefined ? [] : [{ id, value: decodeJson<T>(item.value), error }];
    };
    for await (const { key, value } of client.list({ prefix: layout.dead }, { revision }))
      yield* await withValue(textOf(key).slice(layout.dead.length), errorOf(value));
    for (const { running } of await withoutChange(context, orphans, revision))
      if (isLastAttempt(running)) yield* await withValue(running.id, silenceError);
  } catch (cause) {
    throw withCallName(cause, call);
  }
}

async function retry(context: QueueContext, id: string): Promise<void> {
  checkId(id);
  const { client, clock, layout } = context;
  const key = layout.dead + id;
  const revive = async (): Promise<boolean> => {
    for (let dead = await client.getItem(key); dead !== undefined; dead = await client.getItem(key)) {
      const waiting = { id, attempts: 0, priority: deadOf(dead.value).priority };
      const then = [{ delete: { key } }, ...layout.enqueue(waiting, { name: uniqueName(clock.now()) })];
      if ((await client.txn({ if: [writtenAt(key, dead.modRevision)], then })).succeeded) return true;
    }
    return false;
  };
  if (await revive()) return;
  // The item may have died with its worker while no other worker was there to record it.
  await recover(context, (await listRunning(context)).orphans);
  if (!(await revive())) throw new BalsaError("KEY_NOT_FOUND", "the queue has no dead item with this id");
}
