/**
 * @module
 * A group goes on after keys of its items were deleted by hand.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import { addGroup, inGroup } from "../../../../../support/client/queue-groups.ts";
import { queueStage } from "../../../../../support/client/queue-stage.ts";
import { failureOf } from "../../../../../support/until.ts";

describe("a group whose item has lost keys", () => {
  const stage = queueStage();
  const prefix = "balsa/queue/q/";

  async function runningAfterAdd(concurrency: number): Promise<unknown[]> {
    await stage.queue.add("new", inGroup("a", concurrency));
    const { runs } = stage.hold({ concurrency: 9 });
    await stage.settle();
    return runs.map(({ value }) => value);
  }

  for (const folders of [["index/waiting"], ["item"], ["index/waiting", "item"], ["ticket", "item", "index/waiting"]])
    for (const concurrency of [1, 2])
      it(`reaches its limit of ${concurrency} without ${folders.join(", ")}`, async () => {
        const [id] = await addGroup(stage, ["a", concurrency], 4);
        for (const folder of folders)
          expect(await stage.cluster.client.delete(`${prefix}${folder}/${id}`)).to.include({ deleted: 1 });
        expect(await runningAfterAdd(concurrency)).to.deep.equal(["a1", "a2"].slice(0, concurrency));
      });

  it("reaches its limit after deletions with conditions, which still hold", async () => {
    const { client } = stage.cluster;
    const [first = "", second = ""] = (await addGroup(stage, ["a", 2], 5)).map((id) => `${prefix}index/waiting/${id}`);
    const modRevision = (await client.getItem(first))?.modRevision ?? 0;
    const failed = { code: "PRECONDITION_FAILED" };
    expect(await failureOf(client.delete(first, { condition: { modRevision: modRevision + 1 } }))).to.include(failed);
    await client.delete(first, { condition: { modRevision } });
    await client.delete(second, { condition: "present" });
    for (const condition of ["present", { modRevision }] as const)
      expect(await failureOf(client.delete(first, { condition }))).to.include(failed);
    expect(await client.delete(first)).to.include({ deleted: 0 });
    expect(await runningAfterAdd(2)).to.deep.equal(["a2", "a3"]);
  });

  const deleteAsRange = (name: string) => stage.cluster.client.deleteRange({ prefix: prefix + name });

  it("regains a place that a range deletion has taken, at its next add", async () => {
    const [id] = await addGroup(stage, ["a", 3], 9);
    await deleteAsRange(`index/waiting/${id}`);
    const { runs } = stage.hold({ concurrency: 9 });
    await stage.settle();
    await stage.queue.add("new", inGroup("a", 3));
    await stage.settle();
    expect(runs.map(({ value }) => value)).to.deep.equal(["a1", "a2", "a3"]);
  });

  for (const limits of [{ concurrency: 1 }, { concurrency: 2, rate: { max: 1, per: "1s" } }] as const)
    it(`goes on with ${JSON.stringify(limits)} after a range deletion of an earlier item`, async () => {
      const [first, second = ""] = await addGroup(stage, ["a", 2], 2);
      await deleteAsRange(`index/waiting/${first}`);
      await stage.queue.remove(second);
      await stage.queue.add("new", { group: { id: "a", ...limits } });
      const { runs } = stage.hold();
      await stage.settle();
      expect(runs.map(({ value }) => value)).to.deep.equal(["new"]);
    });

  it("regains the places of running items that a range deletion has taken", async () => {
    await addGroup(stage, ["a", 2], 2);
    const client = stage.cluster.connect();
    stage.hold({ concurrency: 2 }, client);
    await stage.settle();
    stage.cluster.disconnect(client);
    await deleteAsRange("running/");
    expect(await runningAfterAdd(2)).to.deep.equal(["new"]);
  });

  it("keeps its limit if an item is removed whose place it has regained", async () => {
    const [id = ""] = await addGroup(stage, ["a", 2], 1);
    await deleteAsRange(`index/waiting/${id}`);
    await addGroup(stage, ["a", 2], 4);
    const { runs } = stage.hold({ concurrency: 9 });
    await stage.settle();
    await stage.queue.remove(id);
    await stage.settle();
    expect([runs.length, await stage.cluster.client.get(`${prefix}item/${id}`)]).to.deep.equal([2, undefined]);
  });

  for (const concurrency of [1, 2])
    it(`reaches its limit of ${concurrency} once an item without its waiting key is removed`, async () => {
      const [id = ""] = await addGroup(stage, ["a", concurrency], 4);
      await deleteAsRange(`index/waiting/${id}`);
      const { runs } = stage.hold({ concurrency: 9 });
      await stage.settle();
      await stage.queue.remove(id);
      await stage.settle();
      expect(runs.map(({ value }) => value)).to.deep.equal(["a1", "a2"].slice(0, concurrency));
    });

  it("frees the place of a running item whose value is deleted", async () => {
    const [id] = await addGroup(stage, ["a", 1], 2);
    const { runs } = stage.hold({ concurrency: 9 });
    await stage.settle();
    await stage.cluster.client.delete(`${prefix}item/${id}`);
    await stage.settle();
    expect(runs.map(({ value }) => value)).to.deep.equal(["a0", "a1"]);
  });

  it("goes on at its next add after a deletion of all waiting keys", async () => {
    await addGroup(stage, ["a", 2], 4);
    await stage.cluster.client.deleteRange({ prefix: `${prefix}index/waiting/` });
    await stage.queue.add("first", inGroup("a", 2));
    expect(await runningAfterAdd(2)).to.deep.equal(["first", "new"]);
  });
});
