/**
 * @module
 * The random calls that stop jobs, change limits, and pause. They leave marks, by which the reference finds them among
 * the commits.
 */

import type { Random } from "../../../../scripts/stage/random.ts";
import type { BalsaClient } from "../../../../src/client/index.ts";
import { hasCode } from "../../../../src/client/support/thrown.ts";
import type { SimulatedProcess } from "../../../support/client/simulated-processes.ts";
import type { BatchCalls } from "./batch-calls.ts";
import {
  check,
  finallyQueues,
  mainQueue,
  type PauseMark,
  pauseKey,
  type UpdateMark,
  updateKey,
  type Value,
} from "./guarantees.ts";
import { isUntouched } from "./item.ts";
import type { NewItems } from "./new-items.ts";
import { replace } from "./planted/plant.ts";
import type { Reference } from "./reference.ts";

export class ControlCalls {
  readonly #reference: Reference;
  readonly #random: Random;
  readonly #newItems: NewItems;
  readonly #batches: BatchCalls;
  #turn = 0;

  constructor(reference: Reference, random: Random, newItems: NewItems, batches: BatchCalls) {
    this.#reference = reference;
    this.#random = random;
    this.#newItems = newItems;
    this.#batches = batches;
  }

  step(caller: SimulatedProcess): Promise<unknown> {
    const calls = this.#calls(caller).flatMap(([weight, call]) => Array.from({ length: weight }, () => call));
    return this.#random.pick(calls)();
  }

  /** Makes each kind of call in turn, so that a few steps have them all. */
  next(caller: SimulatedProcess): Promise<unknown> {
    const calls = this.#calls(caller);
    for (;;) {
      const [weight = 0, call] = calls[this.#turn++ % calls.length] ?? [];
      if (weight > 0 && call !== undefined) return call();
    }
  }

  /** Gives each group, and the line, some items to hold back. */
  async topUp({ client }: SimulatedProcess): Promise<void> {
    const due = [...this.#reference.items.values().filter(isUntouched)];
    const lacking = [...this.#newItems.groupIds, undefined].filter(
      (id) => due.filter(({ value }) => value.group?.id === id).length < 2,
    );
    const items = lacking.flatMap((id) => Array.from({ length: 4 }, () => this.#newItems.one(id)));
    await client.queue<Value>(mainQueue).addMany(items);
  }

  /** Timed pauses of groups are left to end by themselves. */
  async complete({ client }: SimulatedProcess): Promise<void> {
    const endless = this.#newItems.groupIds.filter((id) => this.#reference.pauses.endsOf(id).max === Infinity);
    for (const group of [undefined, ...endless]) await this.#resume(client, group);
  }

  #calls(caller: SimulatedProcess): [weight: number, call: () => Promise<unknown>][] {
    const [random, { client, clock }] = [this.#random, caller];
    const { pauses, batches, items } = this.#reference;
    const { groupIds } = this.#newItems;
    const running = [...items].filter(([, { state }]) => state === "running");
    const fronts = running.filter(([, { value }]) => value.orderingKey !== undefined);
    const busy = running.flatMap(([, { value }]) => value.batch?.id ?? []);
    const marked = [...finallyQueues.keys()].filter((id) => batches.get(id)?.isMarked);
    const paused = [undefined, ...groupIds].filter((group) => pauses.mustHold(group, clock.now()));
    const cancel = (among: typeof running) => () => client.queue(mainQueue).cancel(random.pick(among)[0]);
    const update = () => this.#update(client, random.pick(groupIds));
    const resume = () => this.#resume(client, random.pick(paused));
    const anyLength = () => random.pick([300, 1_200, 3_000, undefined]);
    return [
      [busy.length > 0 ? 0 : 1, () => this.#batches.add(caller, random.pick([...finallyQueues.keys()]))],
      [busy.length > 0 ? 3 : 0, () => this.#batches.cancel(caller, random.pick(busy))],
      [marked.length > 0 ? 1 : 0, () => this.#addCancelled(client, random.pick(marked))],
      [fronts.length, cancel(fronts)],
      [3, update],
      [running.length > 0 ? 3 : 0, cancel(running)],
      [2, () => this.#pause(client, random.pick(groupIds), random.pick([3_000, undefined]))],
      [paused.length, () => this.#pause(client, random.pick(paused), anyLength())],
      [2 * paused.length, resume],
      [3, update],
      [1, () => this.#pause(client, undefined, anyLength())],
      [paused.includes(undefined) ? 8 : 0, () => this.#resume(client, undefined)],
      [1, () => this.#pause(client, random.pick(groupIds), random.pick([300, 1_200]))],
    ];
  }

  #pause(client: BalsaClient, group: string | undefined, forMs: number | undefined): Promise<void> {
    const [queue, options] = [client.queue(mainQueue), forMs === undefined ? undefined : { for: `${forMs}ms` }];
    return marking(client, { kind: "pause", group, forMs }, () => {
      if (group !== undefined) return queue.pauseGroup(group, options);
      return options === undefined ? queue.pause() : queue.pause(options);
    });
  }

  #resume(client: BalsaClient, group: string | undefined): Promise<void> {
    const queue = client.queue(mainQueue);
    const resume = () => (group === undefined ? queue.resume() : queue.resumeGroup(group));
    return marking(client, { kind: "resume", group }, resume);
  }

  /** A rate's window depends on the exact commit, so the mark joins the call's own transaction. */
  async #update(client: BalsaClient, id: string): Promise<void> {
    const group = this.#newItems.otherLimits(id);
    const mark = (hasRecord: boolean) => ({
      put: { key: updateKey, value: JSON.stringify({ group, hasRecord } satisfies UpdateMark) },
    });
    using _ = replace(
      client,
      "txn",
      (shipped) =>
        function ({ then = [], ...rest }, options) {
          return shipped.call(this, { ...rest, then: [...then, mark(true)], else: [mark(false)] }, options);
        },
    );
    const hasRecord = await client.queue(mainQueue).updateGroup(group);
    const marked = await client.getJson<UpdateMark>(updateKey);
    check("updateGroup changes only a record", hasRecord === marked?.hasRecord, `it resolves ${hasRecord} for ${id}`);
  }

  async #addCancelled(client: BalsaClient, id: string): Promise<void> {
    const items = Array.from({ length: this.#reference.batches.get(id)?.total ?? 0 }, () => ({ value: {} }));
    const failure: unknown = await client
      .queue(mainQueue)
      .addBatch(id, items)
      .catch((cause: unknown) => cause);
    const isRejected = hasCode(failure, "PRECONDITION_FAILED") && String(failure).includes("removeBatch");
    check("addBatch rejects a cancelled batch", isRejected, `it gives ${String(failure)} for ${id}`);
    this.#reference.events.add("addBatch of a cancelled batch");
  }
}

async function marking(
  client: BalsaClient,
  mark: Omit<PauseMark, "isResolved">,
  call: () => Promise<void>,
): Promise<void> {
  await client.putJson(pauseKey, { ...mark, isResolved: false });
  await call();
  await client.putJson(pauseKey, { ...mark, isResolved: true });
}
