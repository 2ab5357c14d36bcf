/**
 * @module
 * Random calls and runs on a queue with lines, for the experiment `lines` and the model test. Callers and workers record
 * what they do below `ledger/`, so the store's history is enough to judge a run.
 */

import { addOperation, type BalsaClient, type Job, type Task } from "../../../../src/client/index.ts";
import { loadQueue, retryAll } from "../../../../src/client/inspect/queues.ts";
import { namedOf } from "../../../../src/client/inspect/scan.ts";
import type { Random } from "../../../stage/random.ts";
import { isEmpty, lastingKeys, unlessNotFound } from "../queue-calls.ts";

export interface Value {
  /** Undefined for a plain item. */
  readonly line: string | undefined;
  /** Unique, and ascending over the calls. Undefined for an item that a `done` has added. */
  readonly number?: number;
}

export interface WorkerSpec {
  readonly name: string;
  readonly random: Random;
  readonly sleep: (ms: number) => Promise<unknown>;
  /** Called as an item of a line starts its first attempt. A crash at this point leaves a front to recover. */
  readonly onFront: () => void;
  readonly keep?: string | undefined;
}

export const queueName = "lines";
export const queuePrefix: string = `balsa/queue/${queueName}/`;
export const ledgerPrefix = "ledger/";
export const hourMs = 3_600_000;

const lines = [undefined, "a", "a", "a", "aa", "b", "b", "ü/.", "x".repeat(256)];
/** More than one transaction holds. */
const manyItems = 24;
/** Callers add no items beyond this backlog, so that lines also become empty. */
const backlogMax = 30;

/** A run fails, returns, or calls `done`, which may add an item. Half of the runs ignore their signal. */
export function startWorker(client: BalsaClient, spec: WorkerSpec): Task {
  const { name, random, sleep, onFront, keep } = spec;
  const queue = client.queue<Value>(queueName);
  const run = async (value: Value, job: Job): Promise<void> => {
    const { line } = value;
    if (line !== undefined && job.attempt === 1 && !isCancellable(value)) onFront();
    const record = (kind: string) => ({
      put: { key: `${ledgerPrefix}${kind}/${job.id}`, value: `${name} ${job.fence}` },
    });
    await sleep(random.pick([0, 5, 30, isCancellable(value) ? 600 : 100]));
    if (random.below(2) === 0) job.signal.throwIfAborted();
    const ending = random.pick(["fail", "fail", "return", "return", "done", "add"]);
    if (ending === "fail") throw new Error("a planned failure");
    if (ending === "return") {
      await client.txn({ then: [record("returned")] });
      return;
    }
    const next = random.pick([line, random.pick(lines)]);
    const additions = ending === "add" ? [addOperation(queue, { line: next }, { orderingKey: next })] : [];
    await job.done([record("done"), ...additions]);
    await client.txn({ then: [record("confirmed")] });
  };
  return queue.work(run, { concurrency: 2, attempts: 2, backoff: "20ms", ttl: "2s", keep, onError: () => undefined });
}

/** Makes one call at a time. */
export class Caller {
  /** The numbers of the items whose addition was acknowledged. */
  readonly added: number[] = [];
  readonly #random: Random;
  #numbers = 0;

  constructor(random: Random) {
    this.#random = random;
  }

  async step(client: BalsaClient): Promise<void> {
    const random = this.#random;
    const queue = client.queue<Value>(queueName);
    if (random.below(25) === 0)
      return await removing(client, "clear", "*", () => queue.clear(random.pick(["waiting", "waiting", "dead"])));
    if (random.below(4) === 0) return await random.pick([retryDead, removeListed])(client, random);
    if (random.below(2) === 0) await retryNow(client);
    const call = random.pick(["add", "add", "add", "cancel", "remove", "retry"] as const);
    if (call === "add") return (await queue.count("waiting")) < backlogMax ? await this.#add(client) : undefined;
    const states = { cancel: "running", remove: "waiting", retry: "dead" } as const;
    const ids: string[] = [];
    for await (const { id, value } of queue.list(states[call]))
      if (call !== "cancel" || isCancellable(value)) ids.push(id);
    if (ids.length === 0) return;
    const id = random.pick(ids);
    if (call !== "retry") return await removing(client, call, id, () => queue[call](id));
    await queue.retry(id).catch(unlessNotFound);
  }

  async #add(client: BalsaClient): Promise<void> {
    const random = this.#random;
    const queue = client.queue<Value>(queueName);
    const call = random.pick(["add", "add", "add", "txn", "txn", "failing txn", "addMany"]);
    const items = Array.from({ length: call === "addMany" ? manyItems : 1 + random.below(3) }, () => {
      const value = { line: random.pick(lines), number: ++this.#numbers };
      // A long backoff leaves time for a retry with `now`.
      const backoff = random.pick([undefined, undefined, 500]);
      return { value, orderingKey: value.line, backoff, id: random.pick([undefined, `é/${value.number}`]) };
    });
    const operations = () => items.map(({ value, ...options }) => addOperation(queue, value, options));
    if (call === "failing txn") {
      const never = { key: `${ledgerPrefix}absent`, target: "version", op: ">", operand: 0 } as const;
      await client.txn({ if: [never], then: operations() });
      return;
    }
    if (call === "txn") await client.txn({ then: operations() });
    else if (call === "addMany") await queue.addMany(items);
    else for (const { value, ...options } of items) await queue.add(value, options);
    this.added.push(...items.map(({ value }) => value.number));
  }
}

function retryDead(client: BalsaClient): Promise<void> {
  const reader = { client, identity: { read: [new Uint8Array()] }, signal: new AbortController().signal };
  return during(client, "retry all", "", async () => {
    await retryAll(reader, await loadQueue(reader, namedOf("queue", queueName)), "", () => undefined);
  });
}

async function retryNow(client: BalsaClient): Promise<void> {
  const queue = client.queue<Value>(queueName);
  for await (const { id, attempts } of queue.list("waiting"))
    if (attempts > 0) await during(client, `now/${id}`, "", () => queue.retry(id, { now: true }).catch(unlessNotFound));
}

/** Lists all waiting items, or those of one line, and removes the first few of that line meanwhile. */
async function removeListed(client: BalsaClient, random: Random): Promise<void> {
  const queue = client.queue<Value>(queueName);
  const line = random.pick(lines);
  const orderingKey = random.pick([undefined, line]);
  const ids: string[] = [];
  let removals = 3;
  await client.put(`${ledgerPrefix}listing`, orderingKey ?? "");
  for await (const { id, value } of queue.list("waiting", { orderingKey })) {
    ids.push(id);
    if (value.line === line && removals-- > 0) await removing(client, "remove", id, () => queue.remove(id));
  }
  await client.put(`${ledgerPrefix}listed`, JSON.stringify(ids));
}

/** If all items were, those of a lost worker would be gone before its lease ends. */
function isCancellable({ number = 1 }: Value): boolean {
  return number % 3 === 0;
}

/** Records the time in which the item may vanish without a run. The id `*` stands for any item. */
function removing(client: BalsaClient, call: string, id: string, remove: () => Promise<unknown>): Promise<void> {
  return during(client, `removing/${id}`, call, remove);
}

/** Keeps a key in the ledger while `call` runs. */
async function during(client: BalsaClient, name: string, value: string, call: () => Promise<unknown>): Promise<void> {
  await client.put(ledgerPrefix + name, value);
  await call();
  await client.delete(ledgerPrefix + name);
}

export function isDrained(client: BalsaClient): Promise<boolean> {
  return isEmpty(client.queue(queueName), ["waiting", "running"]);
}

/** Clears the dead and done items, and returns the queue's other keys, except those that expire. */
export async function keysLeft(client: BalsaClient): Promise<string[]> {
  for (const state of ["dead", "done"] as const)
    await removing(client, "the last clear", "*", () => client.queue(queueName).clear(state));
  return await lastingKeys(client, queuePrefix);
}
