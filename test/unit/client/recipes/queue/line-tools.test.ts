/**
 * @module
 * Listing and retrying the items of lines.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import { BalsaError } from "../../../../../src/base/errors/balsa-error.ts";
import { loadQueue, retryAll } from "../../../../../src/client/inspect/queues.ts";
import { namedOf } from "../../../../../src/client/inspect/scan.ts";
import { type QueueStage, queueStage } from "../../../../support/client/queue-stage.ts";
import { collect } from "../../../../support/streams.ts";
import { failureOf } from "../../../../support/until.ts";

const queueOf = (stage: QueueStage) => stage.cluster.client.queue<string>("q");

/** Returns the ids, which sort in another order. Each value is the ordering key. */
async function addLine(stage: QueueStage, orderingKey: string, length: number): Promise<string[]> {
  const ids = Array.from({ length }, (_, at) => `${orderingKey} ${length - at}`);
  await queueOf(stage).addMany(ids.map((id) => ({ id, value: orderingKey, orderingKey })));
  return ids;
}

async function idsOf(items: AsyncIterable<{ readonly id: string }>): Promise<string[]> {
  return (await collect(items)).map(({ id }) => id);
}

async function killAll(stage: QueueStage): Promise<void> {
  const task = stage.work(() => Promise.reject(new Error("down")), { attempts: 1 });
  await stage.settle();
  await task.stop();
}

describe("a listing of lines", () => {
  const stage = queueStage();

  for (const orderingKey of [undefined, "a"]) {
    it(`shows each item once and in order while the loop removes them, with orderingKey ${orderingKey}`, async () => {
      const ids = await addLine(stage, "a", 140);
      const listed: string[] = [];
      for await (const { id } of queueOf(stage).list("waiting", { orderingKey })) {
        listed.push(id);
        await queueOf(stage).remove(id);
      }
      expect(listed).to.deep.equal(ids);
    });
  }

  // The name of the line "ab>" is that of "ab" and a "-", so their keys sort differently in the two folders.
  for (const removedAt of [0, 128]) {
    it(`keeps the items that reach the front after ${removedAt} others were listed`, async () => {
      const lines = [await addLine(stage, "ab>", 140), await addLine(stage, "ab", 2), await addLine(stage, "b", 3)];
      const listed: string[] = [];
      for await (const { id } of queueOf(stage).list("waiting"))
        if (listed.push(id) === removedAt + 1) for (const [front = ""] of lines) await queueOf(stage).remove(front);
      expect(listed).to.deep.equal([...lines.map(([front]) => front), ...lines.flatMap((ids) => ids.slice(1))]);
    });
  }

  it("does not repeat an item whose new position it has yet to read", async () => {
    const ids = await addLine(stage, "a", 3);
    await queueOf(stage).addMany(Array.from({ length: 130 }, () => ({ value: "plain" })));
    const listed: string[] = [];
    for await (const { id, value } of queueOf(stage).list("waiting"))
      if (value === "a" && listed.push(id) === 1) await queueOf(stage).remove(id);
    expect(listed).to.deep.equal(ids);
  });

  it("shows only the items of the given orderingKey, and rejects a key that stands for none", async () => {
    const [ids] = [await addLine(stage, "ab", 3), await addLine(stage, "abc", 2), await queueOf(stage).add("plain")];
    expect(await idsOf(queueOf(stage).list("waiting", { orderingKey: "ab" }))).to.deep.equal(ids);
    expect(await idsOf(queueOf(stage).list("waiting", { orderingKey: "a" }))).to.deep.equal([]);
    await killAll(stage);
    expect(await idsOf(queueOf(stage).list("dead", { orderingKey: "ab", reverse: true }))).to.deep.equal(ids);
    for (const orderingKey of ["", null, 7] as never[])
      expect(await failureOf(collect(queueOf(stage).list("dead", { orderingKey })))).to.include({
        code: "BAD_REQUEST",
      });
  });
});

describe("retrying all items of lines", () => {
  const stage = queueStage();
  const waiting = (orderingKey: string) => idsOf(queueOf(stage).list("waiting", { orderingKey }));

  async function retry(): Promise<void> {
    const { client } = stage.cluster;
    const reader = { client, identity: { read: [new Uint8Array()] }, signal: new AbortController().signal };
    await retryAll(reader, await loadQueue(reader, namedOf("queue", "q")), "", () => undefined);
  }

  it("keeps the order in which they died, also across a failed retry", async () => {
    const [a, b] = [await addLine(stage, "a", 12), await addLine(stage, "b", 12)];
    await killAll(stage);
    const { client } = stage.cluster;
    const txn = client.txn.bind(client);
    const error = new BalsaError("STORAGE_FULL", "no space");
    client.txn = (sent, options) =>
      JSON.stringify(sent).includes(`dead/${a[4]}"`) ? Promise.reject(error) : txn(sent, options);
    expect(await failureOf(retry())).to.include({ code: "STORAGE_FULL" });
    expect(await waiting("a")).to.deep.equal(a.slice(0, 4));
    client.txn = txn;
    await retry();
    expect([await waiting("a"), await waiting("b")]).to.deep.equal([a, b]);
  });
});

describe("another queue's option for a line", () => {
  const stage = queueStage();

  it("is rejected with an error that names orderingKey", async () => {
    const options = { queueName: "a" } as never;
    expect(String(await failureOf(stage.queue.add("text", options)))).to.include("use orderingKey");
    expect(await queueOf(stage).count("waiting")).to.equal(0);
  });
});
