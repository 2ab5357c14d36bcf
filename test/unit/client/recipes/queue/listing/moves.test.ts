/**
 * @module
 * A listing has each item once that moves among the waiting keys meanwhile.
 */

import { mock } from "node:test";
import { expect } from "chai";
import { describe, it } from "mocha";
import { queueStage } from "../../../../../support/client/queue-stage.ts";

describe("a listing of items that move", () => {
  const stage = queueStage();
  const ids = Array.from({ length: 140 }, (_, at) => `m${100 + at}`);
  const addAll = (options: object) => stage.queue.addMany(ids.map((id) => ({ id, value: 0, ...options })));

  async function compact(): Promise<void> {
    const { client } = stage.cluster;
    await client.compact((await client.put("other", "")).revision);
  }

  for (const state of ["waiting", "delayed"] as const)
    for (const compacts of [false, true]) {
      const title = `${state} item once${compacts ? ", despite a compaction," : ""}`;

      it(`has each ${title} while the loop postpones it`, async () => {
        await addAll({ delay: "1m" });
        const listed: string[] = [];
        for await (const { id } of stage.queue.list(state)) {
          if (listed.push(id) > ids.length) break;
          await stage.queue.add(1, { id, replace: true, delay: "1h" });
          if (compacts && listed.length === 9) await compact();
        }
        expect(listed).to.deep.equal(ids);
      });

      it(`has a ${title} that moves to a page that was read`, async () => {
        await addAll({ delay: "1h" });
        await stage.queue.add("old", { id: "last", delay: "2h" });
        const listed: [string, unknown][] = [];
        for await (const { id, value } of stage.queue.list(state)) {
          if (listed.push([id, value]) > 1) continue;
          await stage.queue.add("new", { id: "last", replace: true, delay: "1m" });
          if (compacts) await compact();
        }
        expect(listed).to.have.deep.members([...ids.map((id) => [id, 0]), ["last", "new"]]);
      });
    }

  for (const selection of [{}, { group: "g" }, { orderingKey: "k" }])
    it(`has each item of ${JSON.stringify(selection)} once if the history keeps no revision between two reads`, async () => {
      const { client } = stage.cluster;
      const options = { ...selection, group: selection.group && { id: selection.group, concurrency: 1 } };
      await stage.queue.addMany(ids.map((id) => ({ id: `other-${id}`, value: 0 })));
      await addAll(options);
      const listPage = client.listPage.bind(client);
      mock.method(client, "listPage", (...given: Parameters<typeof listPage>) => listPage(...given).finally(compact));
      const listed = await Array.fromAsync(stage.queue.list("waiting", selection), ({ id }) => id);
      expect(listed).to.deep.equal(
        Object.keys(selection).length > 0 ? ids : [...ids.map((id) => `other-${id}`), ...ids],
      );
    });

  it("has a line's item that becomes its front after a compaction, and none of another line", async () => {
    await addAll({ orderingKey: "k" });
    const listed: string[] = [];
    for await (const { id } of stage.queue.list("waiting", { orderingKey: "k" })) {
      listed.push(id);
      if (id !== ids[1]) continue;
      for (const earlier of ids.slice(0, -1)) await stage.queue.remove(earlier);
      await stage.queue.add(0, { id: "other", orderingKey: "l" });
      await compact();
    }
    expect(listed).to.deep.equal([...ids.slice(0, listed.length - 1), ids.at(-1)]);
  });

  it("has the items that a take moves to the lane of their priority", async () => {
    await addAll({ delay: "1m", priority: 5 });
    stage.hold();
    const listed: string[] = [];
    for await (const { id } of stage.queue.list("waiting"))
      if (listed.push(id) === 1) await stage.cluster.advance("1m");
    expect(listed).to.deep.equal(ids);
  });

  it("omits the items that a worker has taken, and does not search for them", async () => {
    await addAll({});
    const listed: string[] = [];
    for await (const { id } of stage.queue.list("waiting")) {
      if (listed.push(id) > 1) continue;
      stage.hold({ concurrency: ids.length });
      await stage.settle();
      stage.requests.length = 0;
    }
    expect(listed).not.to.include(ids.at(-1));
    expect(stage.requests.filter((request) => request.includes("running"))).to.deep.equal([]);
  });
});
