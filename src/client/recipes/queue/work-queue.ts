/**
 * @module
 * The work queue as its users see it: adding, counting, and the dead items.
 */

import { BalsaError } from "../../../base/errors/balsa-error.ts";
import type { KeyClient } from "../../key-client.ts";
import { textOf } from "../../support/bytes.ts";
import { formatValue, runCall, withCallName } from "../../support/call-error.ts";
import { decodeJson, encodeJson } from "../../support/json-value.ts";
import { prefixOf } from "../../tasks/options.ts";
import type { TaskRuntime } from "../../tasks/runtime.ts";
import type { Task } from "../../tasks/task.ts";
import type { Job } from "./attempt.ts";
import { errorOf, exists, isAbsent, isLastAttempt, QueueLayout, randomName } from "./layout.ts";
import { type AddOptions, checkAddOptions, checkId, type WorkOptions, workSettingsOf } from "./options.ts";
import { countsOf, listRunning, type QueueContext, type QueueCounts, recover, silenceError } from "./orphans.ts";
import { Worker } from "./worker.ts";

export type { QueueCounts };

export interface DeadItem<T> {
  readonly id: string;
  readonly value: T;
  /** The message of the last attempt's error. */
  readonly error: string;
}

/** Items run at least once, roughly oldest first. */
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
   * Counts the items at one revision. It lists their keys, so its cost grows with the queue.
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

export function workQueue<T>(client: KeyClient, runtime: TaskRuntime, name: string): WorkQueue<T> {
  const layout = named("queue", name, () => new QueueLayout(prefixOf("queue", name)));
  const context = { client, runtime, layout };
  const label = `queue(${formatValue(name)})`;
  return {
    add: (value, options = {}) => runCall(`${label}.add`, undefined, () => add(context, value, options)),
    work: (run, options = {}) => {
      const settings = named(`${label}.work`, undefined, () => workSettingsOf(run, options));
      return runtime.start(`${label}.work`, options, (task) => new Worker(context, settings, run).work(task));
    },
    counts: () => runCall(`${label}.counts`, undefined, () => counts(context)),
    dead: () => deadItems<T>(context, `${label}.dead`),
    retry: (id) => runCall(`${label}.retry`, id, () => retry(context, id)),
  };
}

/** Like `runCall`, for synchronous work. */
function named<R>(call: string, given: unknown, work: () => R): R {
  try {
    return work();
  } catch (cause) {
    throw withCallName(cause, call, given);
  }
}

async function add({ client, runtime, layout }: QueueContext, value: unknown, options: AddOptions): Promise<string> {
  const delayMs = checkAddOptions(options);
  const { id = randomName() } = options;
  const key = layout.items + id;
  const enqueue = layout.enqueue({ id, attempts: 0 }, runtime.link.clock.now(), delayMs);
  await client.txn({ if: [isAbsent(key)], then: [{ put: { key, value: encodeJson(value) } }, enqueue] });
  return id;
}

async function counts(context: QueueContext): Promise<QueueCounts> {
  const { client, layout } = context;
  const { revision, ...running } = await listRunning(context);
  const count = async (prefix: string): Promise<number> => {
    let keys = 0;
    for await (const _ of client.keys({ prefix }, { revision })) keys += 1;
    return keys;
  };
  const [waiting, dead] = await Promise.all([count(layout.waiting), count(layout.dead)]);
  return countsOf({ waiting, dead }, running);
}

async function* deadItems<T>(context: QueueContext, call: string): AsyncGenerator<DeadItem<T>, void, void> {
  const { client, layout } = context;
  try {
    const { revision, orphans } = await listRunning(context);
    const withValue = async (id: string, error: string): Promise<DeadItem<T>[]> => {
      const item = await client.get(layout.items + id, { revision });
      return item === undefined ? [] : [{ id, value: decodeJson<T>(item.value), error }];
    };
    for await (const { key, value } of client.list({ prefix: layout.dead }, { revision }))
      yield* await withValue(textOf(key).slice(layout.dead.length), errorOf(value));
    for (const { running } of orphans) if (isLastAttempt(running)) yield* await withValue(running.id, silenceError);
  } catch (cause) {
    throw withCallName(cause, call);
  }
}

async function retry(context: QueueContext, id: string): Promise<void> {
  checkId(id);
  const { client, runtime, layout } = context;
  const key = layout.dead + id;
  const revive = async (): Promise<boolean> => {
    const enqueue = layout.enqueue({ id, attempts: 0 }, runtime.link.clock.now());
    return (await client.txn({ if: [exists(key)], then: [{ delete: { key } }, enqueue] })).succeeded;
  };
  if (await revive()) return;
  // The item may have died with its worker while no other worker was there to record it.
  await recover(context, (await listRunning(context)).orphans);
  if (!(await revive())) throw new BalsaError("KEY_NOT_FOUND", "the queue has no dead item with this id");
}
