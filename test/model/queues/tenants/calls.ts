/**
 * @module
 * The random calls of an app that uses groups and batches.
 */

import type { Random } from "../../../../scripts/stage/random.ts";
import { delayedPosition, isDelayed } from "../../../../src/base/queue-format.ts";
import { addOperation, type Operation } from "../../../../src/client/index.ts";
import { internalsOf } from "../../../../src/client/internals.ts";
import { findSettled } from "../../../../src/client/recipes/queue/find.ts";
import { comparesAsFound } from "../../../../src/client/recipes/queue/found.ts";
import { QueueLayout, uniqueName } from "../../../../src/client/recipes/queue/layout.ts";
import type { SimulatedProcess, SimulatedProcesses } from "../../../support/client/simulated-processes.ts";
import { sleep } from "../simulation.ts";
import { BatchCalls, expectNotFound } from "./batch-calls.ts";
import { ControlCalls } from "./control-calls.ts";
import { check, finallyQueues, mainQueue, type Value } from "./guarantees.ts";
import { NewItems } from "./new-items.ts";
import type { Reference } from "./reference.ts";
import type { Run } from "./run.ts";

const repeatId = "each second";

export class Calls {
  /** Checks what the last call has promised, once the reference has seen its commits. */
  verify: (() => void) | undefined;
  readonly batches: BatchCalls;
  readonly controls: ControlCalls;
  readonly #reference: Reference;
  readonly #random: Random;
  readonly #run: Run;
  readonly #newItems: NewItems;

  constructor(processes: SimulatedProcesses, reference: Reference, random: Random, run: Run) {
    this.#reference = reference;
    this.#random = random;
    this.#run = run;
    this.#newItems = new NewItems(processes.clock, random, run);
    this.batches = new BatchCalls(processes, reference, random, this.#newItems);
    this.controls = new ControlCalls(reference, random, this.#newItems, this.batches);
  }

  get groupIds(): readonly string[] {
    return this.#newItems.groupIds;
  }

  step(caller: SimulatedProcess): Promise<unknown> {
    const random = this.#random;
    const queue = caller.client.queue<Value>(mainQueue);
    const batchId = random.pick([...finallyQueues.keys()]);
    const isCrowded = this.#reference.items.size > 30;
    const { hasOldClient, hasSkewedClocks, hasControls } = this.#run;
    const { isPaused } = this.#reference;
    const calls: [weight: number, call: () => Promise<unknown>][] = [
      [isCrowded ? 1 : 6, () => this.#add(caller)],
      [isCrowded ? 0 : 3, () => queue.addMany(this.#newItems.many(8, random.pick(this.#newItems.groupIds)))],
      [isCrowded ? 0 : 2, () => queue.addMany(Array.from({ length: 4 }, () => this.#newItems.one(undefined)))],
      [isCrowded ? 1 : 4, () => this.#addBatch(caller, batchId)],
      [isCrowded ? 0 : 2, () => this.batches.addAndDie(batchId)],
      [hasOldClient ? 0 : 3, () => this.batches.cancel(caller, this.#unfinishedBatch() ?? batchId)],
      [hasOldClient ? 0 : 2, () => this.#replace(caller)],
      [hasOldClient || hasSkewedClocks ? 0 : 1, () => this.#changeRepeat(caller)],
      [1, () => queue.removeBatch(batchId)],
      [2, () => queue.remove(this.#idIn(random.pick(["waiting", "waiting", "dead"])))],
      [2, () => queue.cancel(this.#idIn(random.pick(["running", "running", "orphan", "waiting"])))],
      [2, () => queue.retry(this.#idIn(random.pick(["dead", "dead", "waiting"])), { now: true }).catch(expectNotFound)],
      [isCrowded ? 3 : 1, () => (random.below(3) === 0 ? queue.clear("dead") : this.#clearWaiting(caller))],
      [hasControls ? 0 : isPaused ? 10 : 1, () => (isPaused ? queue.resume() : queue.pause())],
      [hasControls ? 24 : 0, () => this.controls.step(caller)],
      [hasOldClient ? 5 : 0, () => this.#replaceAsOldClient(caller)],
    ];
    this.verify = undefined;
    return random.pick(calls.flatMap(([weight, call]) => Array.from({ length: weight }, () => call)))();
  }

  /** Adds more items to one group than a take skips, and more that become due together than it lets join. */
  async flood({ client, clock }: SimulatedProcess): Promise<void> {
    const { groupIds } = this.#newItems;
    const at = clock.now() + 300;
    const delayed = this.#newItems.many(400, groupIds[1]).map((item) => ({
      ...item,
      value: { ...item.value, at },
      at: new Date(at),
    }));
    await client.queue<Value>(mainQueue).addMany([...this.#newItems.many(1_400, groupIds[0]), ...delayed]);
  }

  /** Adds a few items to each group, and some to none. */
  async fill({ client }: SimulatedProcess): Promise<void> {
    const items = [...this.#newItems.groupIds, undefined].flatMap((id) => this.#newItems.many(6, id));
    await client.queue<Value>(mainQueue).addMany(items);
  }

  /** Leaves nothing that would keep the queue from draining. */
  async complete(caller: SimulatedProcess): Promise<void> {
    await caller.client.queue(mainQueue).unrepeat(repeatId);
    await this.batches.complete(caller);
    if (this.#run.hasControls) await this.controls.complete(caller);
  }

  /** Ids recur, so an item may take the place of a dead or done one of another group. */
  async #add({ client }: SimulatedProcess): Promise<unknown> {
    const random = this.#random;
    const queue = client.queue<Value>(mainQueue);
    const { groupIds } = this.#newItems;
    const { value, ...options } = this.#newItems.one(random.pick([...groupIds, ...groupIds, undefined]));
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

  async #addBatch(caller: SimulatedProcess, id: string): Promise<void> {
    await this.batches.add(caller, id);
    this.verify = () => this.#reference.batches.checkAdded(id);
  }

  /** The second value is pending if the first has started meanwhile. */
  async #replace({ client, clock }: SimulatedProcess): Promise<void> {
    for (let count = 0; count < 2; count++) {
      const value = { serial: this.#newItems.nextSerial() };
      await client.queue<Value>(mainQueue).add(value, { id: "draft", replace: true, backoff: "0ms" });
      await sleep(clock, 50);
    }
  }

  #changeRepeat({ client }: SimulatedProcess): Promise<unknown> {
    const queue = client.queue<Value>(mainQueue);
    if (this.#random.below(3) === 0) return queue.unrepeat(repeatId);
    return queue.repeat(repeatId, "* * * * * *", { isTick: true }, { attempts: 2 });
  }

  #unfinishedBatch(): string | undefined {
    const ids = [...finallyQueues.keys()].filter((id) => this.#reference.batches.get(id)?.isFinished === false);
    return this.#random.pick([...ids, ...ids, undefined]);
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
    const position = plan.isDelayed ? delayedPosition(plan.name) : plan.name;
    const deleted = [layout.dead + id, layout.done + id, layout.kept + id];
    if (found.state === "waiting") {
      deleted.push(found.key);
      if (isDelayed(found.key)) deleted.push(layout.timers + found.key.slice(layout.waiting.length));
    }
    const then =
      found.state === "running"
        ? [put(layout.next + id, json), put(layout.plans + id, JSON.stringify(plan)), put(layout.changed, "")]
        : [
            ...deleted.map((key) => ({ delete: { key } })),
            put(layout.items + id, json),
            put(layout.waiting + position, JSON.stringify({ id, attempts: 0 })),
            put(layout.pointers + id, position),
          ];
    await client.txn({ if: comparesAsFound(layout, id, found), then });
  }
}
