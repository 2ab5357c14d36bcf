/**
 * @module
 * The ordering keys of a queue's rows, and the pages of its running items.
 */

import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { bytesOf } from "../../../../src/base/bytes.ts";
import { loadItem } from "../../../../src/client/inspect/item.ts";
import { addDoneFields, doneFieldsBytes, loadQueue, loadRunning } from "../../../../src/client/inspect/queues.ts";
import { namedOf, type Reader } from "../../../../src/client/inspect/scan.ts";
import { ValueStarts } from "../../../../src/client/inspect/value-starts.ts";
import { queueStage } from "../../../support/client/queue-stage.ts";

describe("the rows of a queue's items", () => {
  const stage = queueStage();
  const named = namedOf("queue", "q");
  const queue = () => stage.cluster.client.queue(named.name);
  const reader = (): Reader => ({
    client: stage.cluster.client,
    identity: { read: [] },
    signal: new AbortController().signal,
  });

  it("have the longest ordering key of a done item, and take none from a result", async () => {
    const orderingKey = "ü".repeat(128);
    await queue().addMany([
      { id: "a", value: 1, orderingKey },
      { id: "b", value: 2 },
    ]);
    stage.work(() => ({ doneAt: 1, attempts: 1, line: "YWJj", text: "ü".repeat(1_000) }), { keep: "1m" });
    await stage.settle();
    const records = new ValueStarts(named, doneFieldsBytes, "doneRecord");
    const rows = await addDoneFields(reader(), records, [{ id: "a" }, { id: "b" }]);
    assert.deepEqual(
      rows.map((row) => row.orderingKey),
      [orderingKey, undefined],
    );
  });

  it("keep the ordering key of an item whose worker has died", async () => {
    await queue().addMany([1, 2].map((attempts) => ({ value: 1, attempts, orderingKey: `key ${attempts}` })));
    const other = stage.cluster.connect();
    const { runs } = stage.hold({ concurrency: 2, ttl: "1s" }, other);
    await stage.settle();
    stage.cluster.disconnect(other);
    await stage.cluster.advance("3s");
    const { abandoned, unqueued } = await loadQueue(reader(), named);
    assert.deepEqual([abandoned[0]?.orderingKey, unqueued[0]?.orderingKey], ["key 1", "key 2"]);
    for (const run of runs) run.finish();
  });

  it("lead to a result as it is stored", async () => {
    await queue().add(1, { id: "a" });
    stage.work(() => 1, { keep: "1m" });
    await stage.settle();
    const result = '{"result":12345678901234567890}';
    await stage.cluster.client.put(`${named.prefix}done/a`, `{"doneAt":1,"attempts":1,"result":${result}}`, {
      expires: new Date("2031-01-01"),
    });
    assert.deepEqual((await loadItem(reader(), named, "a"))?.result, bytesOf(result));
  });

  it("lead to both values of a running item that was replaced", async () => {
    await queue().add(1, { id: "a" });
    const { runs } = stage.hold({});
    await stage.settle();
    await queue().add(2, { id: "a", replace: true });
    const item = await loadItem(reader(), named, "a");
    assert.deepEqual([item?.state, item?.value, item?.pendingValue], ["running", bytesOf("1"), bytesOf("2")]);
    for (const run of runs) run.finish();
  });

  it("page through the running items that match, by id", async () => {
    await queue().addMany(["b3", "a", "b1", "b2"].map((id) => ({ id, value: 1 })));
    const { runs } = stage.hold({ concurrency: 4 });
    await stage.settle();
    const first = await loadRunning(reader(), named, { filter: "b", from: undefined, size: 2 });
    const last = await loadRunning(reader(), named, { filter: "b", from: first.next, size: 2 });
    assert.deepEqual(
      [first, last].map(({ rows }) => rows.map(({ id }) => id).join()),
      ["b1,b2", "b3"],
    );
    assert.equal(last.next, undefined);
    for (const run of runs) run.finish();
  });
});
