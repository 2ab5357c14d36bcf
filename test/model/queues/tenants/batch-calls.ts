/**
 * @module
 * The random calls on batches: they are added, repeated, listed and cancelled, also by processes that die halfway.
 */

import { expect } from "chai";
import type { Random } from "../../../../scripts/stage/random.ts";
import { hasCode } from "../../../../src/client/support/thrown.ts";
import type { SimulatedProcess, SimulatedProcesses } from "../../../support/client/simulated-processes.ts";
import { sleep } from "../simulation.ts";
import {
  type Cancellation,
  cancelledKey,
  cancellingKey,
  check,
  finallyQueues,
  mainQueue,
  type Value,
} from "./guarantees.ts";
import type { NewItem, NewItems } from "./new-items.ts";
import type { Reference } from "./reference.ts";

/** Such an item is sent alone, so its batch takes several transactions. */
const padding = "x".repeat(128 * 1024);

interface Repeat {
  readonly id: string;
  readonly total: number;
  /** The items of the call that has created the batch, if they are passed again. */
  readonly same?: readonly NewItem[] | undefined;
  /** Whether the call must fail with `BAD_REQUEST`. Undefined if it may. */
  readonly isRejected: boolean | undefined;
}

export class BatchCalls {
  readonly #processes: SimulatedProcesses;
  readonly #reference: Reference;
  readonly #random: Random;
  readonly #newItems: NewItems;
  /** By call, its items. */
  readonly #sent = new Map<number, readonly NewItem[]>();
  /** The ids that `cancelBatch` was called for, until `removeBatch`. The reference learns that only later. */
  readonly #cancelled = new Set<string>();

  constructor(processes: SimulatedProcesses, reference: Reference, random: Random, newItems: NewItems) {
    this.#processes = processes;
    this.#reference = reference;
    this.#random = random;
    this.#newItems = newItems;
  }

  /** Repeats a batch, or adds a later one of the same id. Two processes may call at once. */
  async add(caller: SimulatedProcess, id: string): Promise<void> {
    const repeat = await this.#next(caller, id);
    if (this.#random.below(2) === 0) return await this.#add(caller, repeat);
    // The slower call may find the batch complete, with the other's values.
    const isRejected = repeat.same === undefined && repeat.isRejected === false ? undefined : repeat.isRejected;
    await Promise.all([caller, this.#processes.add()].map((each) => this.#add(each, { ...repeat, isRejected }, true)));
  }

  /** It has more items than `cancelBatch` reads or removes at once. */
  addLarge(caller: SimulatedProcess, id: string): Promise<void> {
    return this.#add(caller, { id, total: 600, isRejected: false });
  }

  async addAndDie(id: string): Promise<void> {
    const repeat = await this.#next(this.#processes.add(), id);
    await this.#dying(2, (adder) => this.#add(adder, repeat, true));
  }

  /** Adds the items that a dead adder has left out. */
  async complete(caller: SimulatedProcess): Promise<void> {
    for (const id of finallyQueues.keys()) {
      const repeat = this.#repeatOf(id);
      if (repeat !== undefined) await this.#add(caller, repeat);
    }
  }

  /** An earlier call may die halfway, and an adder may be at work. */
  async cancel(caller: SimulatedProcess, id: string): Promise<void> {
    const random = this.#random;
    const repeat = this.#repeatOf(id);
    this.#cancelled.add(id);
    const cancel = async ({ client }: SimulatedProcess): Promise<void> => {
      await client.put(cancellingKey, id);
      const count = await client.queue(mainQueue).cancelBatch(id).catch(expectNotFound);
      await client.putJson(cancelledKey, { id, count } satisfies Cancellation);
    };
    const cancelTwice = async (): Promise<void> => {
      if (await this.#dying(2 + random.below(4), cancel)) this.#reference.events.add("cancellation that dies");
      await sleep(this.#processes.clock, random.pick([0, 300]));
      await cancel(caller);
    };
    const adding =
      repeat && random.below(3) === 0 && this.#add(this.#processes.add(), { ...repeat, isRejected: undefined });
    await Promise.all([adding, random.below(3) === 0 ? cancelTwice() : cancel(caller)]);
  }

  /** Runs the call in a process that dies at its request number `last` with a write. Returns whether it has died. */
  async #dying(last: number, call: (process: SimulatedProcess) => Promise<void>): Promise<boolean> {
    const process = this.#processes.add({ roundsMax: 1, timeoutMs: 100 });
    let writes = 0;
    process.onNext((body) => /"(?:put|delete)"/.test(body) && ++writes === last, "outage");
    await call(process).catch((cause: unknown) => {
      if (writes < last) throw cause;
    });
    process.client.close();
    return writes === last;
  }

  /** The next call for this id. It may remove the earlier batch first. */
  async #next({ client }: SimulatedProcess, id: string): Promise<Repeat> {
    const isFinished = this.#reference.batches.get(id)?.isFinished;
    const repeat = this.#random.below(4) < (isFinished ? 1 : 3) ? this.#repeatOf(id) : undefined;
    if (repeat !== undefined) return repeat;
    await client.queue(mainQueue).removeBatch(id);
    this.#cancelled.delete(id);
    return { id, total: this.#random.pick([0, 1, 2, 3, 5, 5, 9]), isRejected: false };
  }

  #repeatOf(id: string): Repeat | undefined {
    const batch = this.#reference.batches.get(id);
    if (batch === undefined) return undefined;
    const { total, calls, isCancelled } = batch;
    const same = this.#random.below(2) === 0 ? this.#sent.get(calls[0] ?? 0) : undefined;
    // A batch that several calls have added has no values of its own, and a cancelled one only has to stay as it is.
    const isOpen = same === undefined ? isCancelled : new Set(calls).size > 1;
    return {
      id,
      total,
      same,
      isRejected: isOpen ? undefined : same === undefined && total > 0 && calls.length === total,
    };
  }

  async #add({ client }: SimulatedProcess, { id, total, same, isRejected }: Repeat, isLarge = false): Promise<void> {
    const call = { id, total, call: this.#newItems.nextSerial() };
    const groupId = this.#random.below(3) === 0 ? this.#random.pick(this.#newItems.groupIds) : undefined;
    // Only the values count.
    const items =
      same?.map((item) => ({ ...item, attempts: 1 + (item.attempts % 3) })) ??
      this.#newItems.many(total, groupId).map((item, index) => ({
        ...item,
        value: { ...item.value, batch: { ...call, index }, ...(isLarge && index === 1 && { padding }) },
      }));
    this.#sent.set(call.call, items);
    const name = finallyQueues.get(id);
    const last = name === undefined ? undefined : { queue: client.queue<Value>(name), value: { finallyOf: call } };
    let hasFailed = false;
    try {
      await client.queue<Value>(mainQueue).addBatch(id, items, { finally: last });
    } catch (cause) {
      if (hasCode(cause, "PRECONDITION_FAILED") && this.#cancelled.has(id)) return;
      if (!hasCode(cause, "BAD_REQUEST")) throw cause;
      hasFailed = true;
    }
    const detail = `a call for ${id} with ${same ? "the same" : "other"} values ${hasFailed ? "fails" : "resolves"}`;
    check("a complete batch rejects other values", hasFailed === (isRejected ?? hasFailed), detail);
    if (isRejected) this.#reference.events.add("repeat with other values");
    if (same !== undefined) this.#reference.events.add("repeat with the same values");
  }
}

export function expectNotFound(cause: unknown): undefined {
  expect(cause).to.have.property("code", "KEY_NOT_FOUND");
}
