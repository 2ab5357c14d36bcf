/**
 * @module
 * The random calls of an app that uses groups and batches.
 */

import { expect } from "chai";
import type { Random } from "../../../../scripts/stage/random.ts";
import { addOperation, type Operation } from "../../../../src/client/index.ts";
import { internalsOf } from "../../../../src/client/internals.ts";
import { findSettled, unchanged } from "../../../../src/client/recipes/queue/find.ts";
import { QueueLayout, uniqueName } from "../../../../src/client/recipes/queue/layout.ts";
import type { SimulatedProcess, SimulatedProcesses } from "../../../support/client/simulated-processes.ts";
import { check, finallyQueues, mainQueue, type Value } from "./guarantees.ts";
import type { Reference } from "./reference.ts";

const groupIds = ["tenant/a", "tenant/é", "a third tenant"];
/** Such an item is sent alone, so its batch takes several transactions. */
const padding = "x".repeat(128 * 1024);

export class Calls {
  /** Checks what the last call has promised, once the reference has seen its commits. */
  verify: (() => void) | undefined;
  readonly #processes: SimulatedProcesses;
  readonly #reference: Reference;
  readonly #random: Random;
  readonly #hasOldClient: boolean;
  readonly #limits = new Map(groupIds.map((id, at) => [id, at + 1]));
  #serial = 0;

  constructor(processes: SimulatedProcesses, reference: Reference, random: Random, hasOldClient: boolean) {
    this.#processes = processes;
    this.#reference = reference;
    this.#random = random;
    this.#hasOldClient = hasOldClient;
  }

  step(caller: SimulatedProcess): Promise<unknown> {
    const random = this.#random;
    const queue = caller.client.queue<Value>(mainQueue);
    const batchId = random.pick([...finallyQueues.keys()]);
    const isCrowded = this.#reference.items.size > 30;
    const calls: [weight: number, call: () => Promise<unknown>][] = [
      [isCrowded ? 1 : 6, () => this.#add(caller)],
      [isCrowded ? 0 : 1, () => queue.addMany(this.#items(8, random.pick(groupIds)))],
      [isCrowded ? 1 : 4, () => this.#addBatches(caller, batchId)],
      [isCrowded ? 0 : 2, () => this.#addAndDie(batchId)],
      [1, () => queue.removeBatch(batchId)],
      [2, () => queue.remove(this.#idIn(random.pick(["waiting", "waiting", "dead"])))],
      [2, () => queue.cancel(this.#idIn(random.pick(["running", "running", "orphan", "waiting"])))],
      [2, () => queue.retry(this.#idIn(random.pick(["dead", "dead", "waiting"])), { now: true }).catch(expectNotFound)],
      [isCrowded ? 3 : 1, () => (random.below(3) === 0 ? queue.clear("dead") : this.#clearWaiting(caller))],
      [this.#reference.isPaused ? 10 : 1, () => (this.#reference.isPaused ? queue.resume() : queue.pause())],
      [this.#hasOldClient ? 5 : 0, () => this.#replaceAsOldClient(caller)],
    ];
    this.verify = undefined;
    return random.pick(calls.flatMap(([weight, call]) => Array.from({ length: weight }, () => call)))();
  }

  /** Adds more items to one group than a take skips, and more that become due together than it lets join. */
  async flood({ client, clock }: SimulatedProcess): Promise<void> {
    const at = clock.now() + 300;
    const delayed = this.#items(400, groupIds[1]).map((item) => ({
      ...item,
      value: { ...item.value, at },
      at: new Date(at),
    }));
    await client.queue<Value>(mainQueue).addMany([...this.#items(1_400, groupIds[0]), ...delayed]);
  }

  /** Adds the items that a dead adder has left out. */
  async complete(caller: SimulatedProcess): Promise<void> {
    for (const id of finallyQueues.keys()) {
      const total = this.#reference.batches.get(id)?.total;
      if (total !== undefined) await this.#addBatch(caller, id, total);
    }
  }

  /** Ids recur, so an item may take the place of a dead or done one of another group. */
  async #add({ client }: SimulatedProcess): Promise<unknown> {
    const random = this.#random;
    const queue = client.queue<Value>(mainQueue);
    const { value, ...options } = this.#item(random.pick([...groupIds, ...groupIds, undefined]));
    const id = random.pick([undefined, "x", "y", "é/z"]);
    if (random.below(3) === 0) return await client.txn({ then: [addOperation(queue, value, { ...options, id })] });
    return await queue.add(value, { ...options, id, ...(id !== undefined && { removeOnFail: true }) });
  }

  async #clearWaiting({ client }: SimulatedProcess): Promise<void> {
    const { items } = this.#reference;
    // A replacement of 0.13 does not name its group, so `clear` takes it for a new item if it moves meanwhile.
    const waiting = [...items].flatMap(([id, item]) =>
      item.state === "waiting" && item.formerGroup === undefined ? [{ id, ...item }] : [],
    );
    await client.queue(mainQueue).clear("waiting");
    this.verify = () => {
      const left = waiting.find(
        ({ id, value, starts }) => items.get(id)?.value === value && items.get(id)?.starts === starts,
      );
      check("clear removes the items that wait", left === undefined, `${left?.id} stays`);
    };
  }

  /** Repeats a batch, or adds a later one of the same id. Two processes may call at once. */
  async #addBatches(caller: SimulatedProcess, id: string): Promise<void> {
    const total = await this.#totalOf(caller, id);
    const callers = this.#random.below(2) === 0 ? [caller, this.#processes.add()] : [caller];
    await Promise.all(callers.map((each) => this.#addBatch(each, id, total, callers.length > 1)));
    this.verify = () => this.#reference.batches.checkAdded(id);
  }

  async #addAndDie(id: string): Promise<void> {
    const adder = this.#processes.add({ roundsMax: 1, timeoutMs: 100 });
    const total = await this.#totalOf(adder, id);
    let writes = 0;
    adder.onNext((body) => body.includes('"put"') && ++writes === 2, "outage");
    await this.#addBatch(adder, id, total, true).catch((cause: unknown) => expect(writes, String(cause)).to.equal(2));
    adder.client.close();
  }

  /** The length of the next call for this id. It may remove the earlier batch first. */
  async #totalOf({ client }: SimulatedProcess, id: string): Promise<number> {
    const earlier = this.#reference.batches.get(id);
    if (earlier !== undefined && this.#random.below(4) < (earlier.isFinished ? 1 : 3)) return earlier.total;
    await client.queue(mainQueue).removeBatch(id);
    return this.#random.pick([0, 1, 2, 3, 5, 5]);
  }

  #addBatch({ client }: SimulatedProcess, id: string, total: number, isLarge = false): Promise<unknown> {
    const call = { id, total, call: ++this.#serial };
    const items = this.#items(total).map((item, index) => ({
      ...item,
      ...(item.group === undefined && item.at === undefined && { orderingKey: this.#random.pick(["", "line"]) }),
      value: { ...item.value, batch: { ...call, index }, ...(isLarge && index === 1 && { padding }) },
    }));
    const name = finallyQueues.get(id);
    const last = name === undefined ? undefined : { queue: client.queue<Value>(name), value: { finallyOf: call } };
    return client.queue<Value>(mainQueue).addBatch(id, items, { finally: last });
  }

  #items(length: number, groupId?: string) {
    return Array.from({ length }, () => this.#item(groupId ?? this.#random.pick([...groupIds, undefined, undefined])));
  }

  #item(groupId: string | undefined) {
    const random = this.#random;
    if (groupId !== undefined && random.below(8) === 0) this.#limits.set(groupId, 1 + random.below(3));
    const group = groupId === undefined ? undefined : { id: groupId, concurrency: this.#limits.get(groupId) ?? 1 };
    const at = random.below(6) === 0 ? this.#processes.clock.now() + random.pick([300, 4_000]) : undefined;
    const value: Value = { serial: ++this.#serial, group, at };
    const [attempts, backoff] = [random.pick([1, 2, 3]), random.pick(["0ms", "200ms", "3s"])];
    return { value, group, attempts, backoff, at: at === undefined ? undefined : new Date(at) };
  }

  #idIn(state: string): string {
    const ids = [...this.#reference.items].flatMap(([id, item]) => (item.state === state ? [id] : []));
    return ids.length === 0 ? "x" : this.#random.pick(ids);
  }

  /** Writes what `replace` writes in release 0.13, which knows no tickets. */
  async #replaceAsOldClient({ client, clock }: SimulatedProcess): Promise<void> {
    const id = this.#idIn(this.#random.pick(["waiting", "waiting", "running", "dead"]));
    const layout = new QueueLayout(`balsa/queue/${mainQueue}/`);
    const found = await findSettled({ client, clock, layout, runtime: internalsOf(client).runtime }, id);
    if (found?.state !== "waiting" && found?.state !== "running" && found?.state !== "dead") return;
    const own = found.state === "waiting" ? found.waiting.own : found.state === "running" && found.slot.running.own;
    if (own && own.line !== undefined) return;
    const at = this.#random.pick([undefined, clock.now() + 20_000]);
    const json = JSON.stringify({ isReplacement: true, at } satisfies Value);
    const plan = { name: uniqueName(at ?? clock.now()), isDelayed: at !== undefined };
    const put = (key: string, value: string): Operation => ({ put: { key, value } });
    const then =
      found.state === "running"
        ? [put(layout.next + id, json), put(layout.plans + id, JSON.stringify(plan)), put(layout.changed, "")]
        : [
            { delete: { key: layout.dead + id } },
            ...layout.forget(id),
            ...(found.state === "waiting" ? layout.dequeue(found.key) : []),
            put(layout.items + id, json),
            ...layout.enqueue({ id, attempts: 0 }, plan),
          ];
    await client.txn({ if: unchanged(layout, id, found), then });
  }
}

function expectNotFound(cause: unknown): void {
  expect(cause).to.have.property("code", "KEY_NOT_FOUND");
}
