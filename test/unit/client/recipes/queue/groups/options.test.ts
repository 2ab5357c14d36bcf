/**
 * @module
 * The option `group`, and the options beside it.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import { addOperation } from "../../../../../../src/client/index.ts";
import { contextOfQueue } from "../../../../../../src/client/recipes/queue/adding/add-operation.ts";
import { newItem, ownOf } from "../../../../../../src/client/recipes/queue/adding/new-item.ts";
import { traceFieldsOf } from "../../../../../../src/client/tasks/tracer.ts";
import { ownFieldsOf } from "../../../../../../src/kv/queue/keys.ts";
import { addGroup, inGroup, keysOfQueue } from "../../../../../support/client/queue-groups.ts";
import { queueStage } from "../../../../../support/client/queue-stage.ts";
import { failureOf } from "../../../../../support/until.ts";

const group = { id: "a", concurrency: 1 };
const rejections: readonly (readonly [object, string])[] = [
  [{ group: { id: "a" } }, "group needs concurrency, the number of its items that may run at once; use group: { id,"],
  [{ group: "a" }, 'group is "a"; use group: { id, concurrency: 3 }'],
  [{ group: { concurrency: 1 } }, "group.id is undefined"],
  [{ group: { ...group, id: "" } }, "group.id is empty"],
  [{ group: { ...group, id: "ä".repeat(129) } }, "group.id has 258 bytes"],
  [{ group: { ...group, concurrency: 0 } }, "from 1 to 100"],
  [{ group: { ...group, concurrency: 101 } }, "from 1 to 100"],
  [{ group: { ...group, priority: 1 } }, "group does not take priority"],
  [{ group: { ...group, rate: 5 } }, 'group.rate is 5, and has to be like { max: 10, per: "1s" }'],
  [{ group: { ...group, rate: { max: 0, per: "1s" } } }, "group.rate.max is 0"],
  [{ group: { ...group, rate: { max: 1, per: "366d" } } }, "group.rate.per is"],
  [{ groupConcurrency: 1 }, "use group: { id, concurrency }"],
  [{ group, orderingKey: "k" }, "group and orderingKey exclude each other"],
  [{ group, priority: 0 }, "group and priority exclude each other"],
  [{ group, id: "x", replace: true }, "group and replace exclude each other"],
  [{ group, jobKey: "x" }, "group and jobKey exclude each other"],
  [{ group, id: "x".repeat(4_076) }, "at most 4075 are allowed"],
];

describe("the option group", () => {
  const stage = queueStage();

  for (const [options, message] of rejections) {
    it(`is rejected as ${JSON.stringify(options).slice(0, 80)}`, async () => {
      const items = [{ value: 1 }, { value: 2, ...options }];
      expect(String(await failureOf(stage.queue.add(1, options)))).to.include(message);
      expect(await failureOf(stage.queue.addMany(items))).to.include({ code: "BAD_REQUEST" });
      expect(() => addOperation(stage.queue, 1, options)).to.throw(message);
      expect(stage.requests).to.deep.equal([]);
    });
  }

  it("is rejected by repeat, and by a worker with a pointer to the item's option", async () => {
    const repeat = stage.queue.repeat("r", "* * * * *", 1, { group } as never);
    expect(String(await failureOf(repeat))).to.include("does not take group");
    for (const name of ["groupConcurrency", "localGroupConcurrency", "group"])
      expect(() => stage.work(() => undefined, { [name]: 2 })).to.throw(
        "add(value, { group: { id, concurrency: 3 } })",
      );
  });

  it("means none if it is null, and allows an empty orderingKey", async () => {
    const plain = await stage.queue.add(1, { group: null as never });
    const grouped = await stage.queue.add(2, { group, orderingKey: "" });
    expect(await stage.queue.get(plain)).to.not.have.property("group");
    expect(await stage.queue.get(grouped)).to.include({ group: "a" });
  });

  it("fits into own beside the longest other fields", () => {
    const context = contextOfQueue.get(stage.queue) ?? expect.fail("the queue has no context");
    const backoff = { type: "fixed", delay: "365d" } as const;
    const options = { ...inGroup("g".repeat(256), 1), attempts: Number.MAX_SAFE_INTEGER, backoff };
    const trace = traceFieldsOf(`00-${"1".repeat(32)}-${"1".repeat(16)}-01`, "s".repeat(512));
    const own = JSON.parse(JSON.stringify(ownOf({ ...newItem(context, "add", 1, options), trace })));
    expect(own).to.include.keys("group", "tracestate");
    expect(ownFieldsOf({ id: "x", own })).to.include({ own });
  });
});

describe("the id of a group's item", () => {
  const stage = queueStage();

  it("is added once, and its repeat changes no limit", async () => {
    await stage.queue.add("first", { id: "x", group });
    await addGroup(stage, ["a", 1], 1);
    const again = await stage.queue.addMany([{ value: "again", id: "x", ...inGroup("a", 5) }]);
    const { runs } = stage.hold({ concurrency: 5 });
    await stage.settle();
    expect([again, runs.map(({ value }) => value)]).to.deep.equal([[{ id: "x", added: false }], ["first"]]);
  });

  it("cannot be replaced while the item is dead, running, behind or delayed", async () => {
    const ids = [...(await addGroup(stage, ["a", 1], 3)), await stage.queue.add("late", { group, delay: "1h" })];
    const { runs } = stage.hold({ attempts: 1 });
    await stage.settle();
    runs[0]?.fail(new Error("down"));
    await stage.settle();
    const keys = await keysOfQueue(stage);
    for (const id of ids)
      expect(String(await failureOf(stage.queue.add(0, { id, replace: true })))).to.include("cannot be replaced");
    expect(await keysOfQueue(stage)).to.deep.equal(keys);
  });

  for (const other of [undefined, "b"]) {
    it(`takes the group ${other} when its dead item gives way`, async () => {
      await stage.queue.add("old", { id: "x", group, attempts: 1 });
      await addGroup(stage, ["a", 1], 2);
      const { runs } = stage.hold({ concurrency: 5 });
      await stage.settle();
      runs[0]?.fail(new Error("down"));
      await stage.settle();
      await stage.queue.add("new", { id: "x", removeOnFail: true, ...(other && inGroup(other, 1)) } as never);
      await stage.settle();
      const started = runs.map(({ value, job }) => `${String(value)} ${job.group}`);
      expect(started).to.deep.equal(["old a", "a0 a", `new ${other}`]);
    });
  }
});
