/**
 * @module
 * Each transition on a plain item, a line, a group and a batch: the node infers the event that the client means.
 */

import { readFileSync } from "node:fs";
import { expect } from "chai";
import { describe, it } from "mocha";
import { bytesOf, textOf } from "../../../../../src/base/bytes.ts";
import { assert } from "../../../../../src/base/errors/assert.ts";
import type { AddOptions, Item, Transaction } from "../../../../../src/client/index.ts";
import { contextOfQueue } from "../../../../../src/client/recipes/queue/adding/add-operation.ts";
import { type NewItem, newItem } from "../../../../../src/client/recipes/queue/adding/new-item.ts";
import { find } from "../../../../../src/client/recipes/queue/find.ts";
import type { Found, Reading } from "../../../../../src/client/recipes/queue/found.ts";
import { type FilledSlot, QueueLayout, uniqueName } from "../../../../../src/client/recipes/queue/layout.ts";
import * as transitions from "../../../../../src/client/recipes/queue/transitions.ts";
import { itemsOf } from "../../../../support/client/batch-stage.ts";
import { queueStage } from "../../../../support/client/queue-stage.ts";

const layout = new QueueLayout("balsa/queue/q/");
const now = Date.parse("2030-01-01");
const kept = { value: "0", result: "1", startedAt: now, doneAt: now, keepMs: 60_000 };
const reason = { error: "down" };
const optionsOf = {
  plain: {},
  line: { orderingKey: "a" },
  group: { group: { id: "a", concurrency: 1 } },
  batch: {},
} as const;

type Kind = keyof typeof optionsOf;
type Start = "waiting" | "running" | "orphan" | "backoff" | "dead" | "done" | "replaced";
type Event = "none" | "moved" | "dead" | "done" | "removed";

/** The first of two items, as it is read before the transition. A getter throws in another state. */
interface Subject {
  readonly id: string;
  readonly reading: Reading;
  readonly slot: FilledSlot;
  /** Its waiting, dead or done key. */
  readonly record: Item;
  found<State extends Found["state"]>(state: State): Found & { state: State };
  newItem(options: AddOptions): NewItem;
}

/** `event` is the last one that the node infers for the item. An item that has ended has no further one. */
type Case = readonly [name: keyof typeof transitions, from: Start, to: string, event: Event, build: Build];
type Build = (subject: Subject) => Transaction;

const { done, fail, finish, remove } = transitions;
const cases: readonly Case[] = [
  ["done", "running", "gone", "done", ({ slot }) => done(layout, slot, [])],
  ["done", "running", "done", "done", ({ slot }) => done(layout, slot, [], kept)],
  ["finish", "running", "done", "done", ({ slot }) => finish(layout, slot, kept)],
  ["fail", "running", "waiting", "moved", ({ slot }) => fail(layout, slot, reason, now)],
  ["fail", "running", "dead", "dead", ({ slot }) => fail(layout, slot, { ...reason, kind: "permanent" }, now)],
  ["postpone", "running", "waiting", "moved", ({ slot }) => transitions.postpone(layout, slot, now + 1_000, now)],
  ["giveBack", "running", "waiting", "moved", ({ slot }) => transitions.giveBack(layout, slot, now)],
  ["takeBack", "running", "waiting", "moved", ({ slot }) => transitions.takeBack(layout, slot, now)],
  ["moveToEnd", "running", "waiting", "moved", ({ slot }) => transitions.moveToEnd(layout, slot, now)],
  ["recover", "orphan", "waiting", "moved", ({ slot }) => transitions.recover(layout, slot, now)],
  ["recover", "orphan", "dead", "dead", ({ slot }) => transitions.recover(layout, asLastAttempt(slot), now)],
  ["makeDue", "backoff", "waiting", "moved", (item) => transitions.makeDue(layout, item.found("waiting"), now)],
  ["retry", "dead", "waiting", "dead", ({ id, record }) => transitions.retry(layout, id, record, now)],
  ["dateDead", "dead", "dead", "dead", ({ record }) => transitions.dateDead(record, reason, now)],
  ["replace", "dead", "waiting", "dead", (item) => replace(item, "dead", { removeOnFail: true })],
  ["remove", "waiting", "gone", "removed", ({ id, reading }) => remove(layout, id, reading)],
  ["remove", "running", "gone", "removed", ({ id, reading }) => remove(layout, id, reading)],
  ["remove", "orphan", "gone", "removed", ({ id, reading }) => remove(layout, id, reading)],
  ["remove", "dead", "gone", "dead", ({ id, reading }) => remove(layout, id, reading)],
  ["removeWaiting", "waiting", "gone", "removed", ({ id, record }) => transitions.removeWaiting(layout, id, record)],
  ["removeRunning", "running", "gone", "removed", ({ slot }) => transitions.removeRunning(layout, slot, "running")],
  ["removeRunning", "orphan", "gone", "removed", ({ slot }) => transitions.removeRunning(layout, slot, "orphan")],
  ["removeEnded", "dead", "gone", "dead", ({ record }) => transitions.removeEnded(layout, "dead", record)],
  ["removeEnded", "done", "gone", "done", ({ record }) => transitions.removeEnded(layout, "done", record)],
];

/** Only a plain item can have a pending value. */
const plainCases: readonly Case[] = [
  ["replace", "waiting", "waiting", "moved", (item) => replace(item, "waiting", { replace: true })],
  ["replace", "running", "running", "none", (item) => replace(item, "running", { replace: true })],
  ["applyPending", "replaced", "waiting", "none", ({ id, reading }) => transitions.applyPending(layout, id, reading)],
  ["removePending", "replaced", "gone", "none", ({ id, reading }) => transitions.removePending(layout, id, reading)],
];

const additions = {
  add: (item: NewItem): Transaction => ({ then: transitions.add(layout, item) }),
  addIfNew: (item: NewItem): Transaction => transitions.addIfNew(layout, item),
};

function replace(item: Subject, state: "waiting" | "running" | "dead", options: object): Transaction {
  return transitions.replace(layout, item.newItem({ id: item.id, ...options }), item.found(state));
}

function asLastAttempt(slot: FilledSlot): FilledSlot {
  return { ...slot, running: { ...slot.running, attemptsMax: 1 } };
}

/** What the event does to the second item, and to the batch. */
function effectsOf(kind: Kind, event: Event): object {
  const hasEnded = event !== "none" && event !== "moved";
  return {
    isNextBehind: (kind === "line" && !hasEnded) || (kind === "group" && event === "none"),
    counted: kind === "batch" && hasEnded ? [event] : [],
  };
}

describe("a queue's transitions", () => {
  const stage = queueStage();
  const apply = async (transaction: Transaction): Promise<void> =>
    void expect((await stage.cluster.client.txn(transaction)).succeeded).to.equal(true);

  function context() {
    const known = contextOfQueue.get(stage.queue);
    assert(known !== undefined, "every queue has a context");
    return known;
  }

  async function read(id: string): Promise<Subject> {
    const reading = await find(context(), id);
    const { found } = reading;
    const waiting = found?.state === "waiting" ? await stage.cluster.client.getItem(found.key) : undefined;
    const record = found !== undefined && "record" in found ? found.record : waiting;
    return {
      id,
      reading,
      get slot() {
        assert(found !== undefined && "slot" in found, "the item is in a slot");
        return found.slot;
      },
      get record() {
        assert(record !== undefined, "the item is waiting, dead or done");
        return record;
      },
      found<State extends Found["state"]>(state: State) {
        expect(found?.state).to.equal(state);
        return found as Found & { state: State };
      },
      newItem: (options) => newItem(context(), "add", 2, options),
    };
  }

  /** Adds two items, brings the first into a state, and returns their ids. No worker takes an item afterwards. */
  async function prepare(kind: Kind, state: Start): Promise<[string, string]> {
    if (kind === "batch") await stage.queue.addBatch("b", itemsOf(2));
    else await stage.queue.addMany(itemsOf(2, optionsOf[kind]));
    const [id = "", next = ""] = await Array.fromAsync(stage.queue.list("waiting"), (item) => item.id);
    if (state === "waiting") return [id, next];
    stage.hold({ concurrency: 1, attempts: 3, backoff: "1h" });
    await stage.settle();
    await stage.queue.pause();
    const { slot } = await read(id);
    if (state === "orphan") await stage.cluster.client.delete(layout.workerOf(slot.key));
    if (state === "replaced") await stage.queue.add(2, { id, replace: true });
    if (state === "backoff" || state === "replaced") await apply(fail(layout, slot, reason, now));
    if (state === "dead") await apply(fail(layout, asLastAttempt(slot), reason, now));
    if (state === "done") await apply(finish(layout, slot, kept));
    return [id, next];
  }

  async function isBehind(id: string): Promise<boolean> {
    return (await read(id)).found("waiting").key.startsWith(layout.behind);
  }

  async function revisions(): Promise<Map<string, number>> {
    const keys = await Array.fromAsync(stage.cluster.client.keys({ prefix: layout.prefix }));
    return new Map(keys.map(({ key, modRevision }) => [textOf(key).slice(layout.prefix.length), modRevision]));
  }

  for (const kind of ["plain", "line", "group", "batch"] as const) {
    for (const [name, from, to, event, build] of kind === "plain" ? [...cases, ...plainCases] : cases)
      it(`${kind}: ${name} leads from ${from} to ${to}, with the event ${event}`, async () => {
        const [id, next] = await prepare(kind, from);
        await apply(build(await read(id)));
        const progress = await stage.queue.batch("b");
        const counted = (["done", "dead", "removed"] as const).filter((outcome) => progress?.[outcome]);
        expect((await stage.queue.get(id))?.state ?? "gone").to.equal(to);
        expect({ isNextBehind: await isBehind(next), counted }).to.deep.equal(effectsOf(kind, event));
      });

    for (const [name, build] of Object.entries(additions))
      it(`${kind}: ${name} lets an item wait, and moves no other`, async () => {
        const [first, next] = await prepare(kind, "waiting");
        const item = newItem(context(), "add", 2, optionsOf[kind]);
        await apply(build(item));
        const waits = kind === "line" || kind === "group";
        expect(await Promise.all([first, next, item.id].map(isBehind))).to.deep.equal([false, waits, waits]);
      });
  }

  it("addTick adds its item once", async () => {
    const tick = () => transitions.addTick(layout, "tick", bytesOf("1"), { name: uniqueName(now) });
    await apply(tick());
    expect((await stage.cluster.client.txn(tick())).succeeded).to.equal(false);
    expect(await stage.queue.counts()).to.deep.equal({ waiting: 1, running: 0, dead: 0 });
  });

  it("endStopping deletes the key that the removal of a running item leaves", async () => {
    const [id] = await prepare("plain", "running");
    const { slot } = await read(id);
    const isStopping = async () => (await stage.cluster.client.get(layout.stoppingOf(slot))) !== undefined;
    await apply(transitions.removeRunning(layout, slot, "running"));
    expect(await isStopping()).to.equal(true);
    await apply(transitions.endStopping(layout, slot));
    expect(await isStopping()).to.equal(false);
  });

  it("changes the keys that its comments name when a job in a group fails", async () => {
    const [id, next] = await prepare("group", "running");
    const before = await revisions();
    await apply(fail(layout, (await read(id)).slot, reason, now));
    const after = await revisions();
    const named = (key: string): string =>
      key
        .replace(/^(index\/waiting|running|held|group)\/.*/, "$1/")
        .replace(id, "<id>")
        .replace(next, "<next>");
    const deleted = [...before.keys()].filter((key) => !after.has(key));
    const put = [...after.keys()].filter((key) => after.get(key) !== before.get(key));
    expect(deleted.map(named)).to.have.members(["running/", "held/", "index/waiting/"]);
    const ofItems = ["<id>", "<next>"].flatMap((each) => ["index/waiting/", `at/${each}`, `ticket/${each}`]);
    expect(put.map(named)).to.have.members([...ofItems, "group/"]);
  });

  it("are all tested here, and shown in the diagram", () => {
    const names = Object.keys(transitions);
    const tested = [...cases, ...plainCases].map(([name]) => name);
    expect([...new Set([...tested, ...Object.keys(additions), "addTick", "endStopping"])]).to.have.members(names);
    const page = readFileSync(new URL("../../../../../docs/architecture/queues.md", import.meta.url), "utf8");
    expect(page.split("```")[1]?.match(/\w+/g)).to.include.members(names);
  });
});
