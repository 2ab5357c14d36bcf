/**
 * @module
 * `watchBatch`.
 */

import { getEventListeners } from "node:events";
import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import type { BalsaClient, BatchProgress } from "../../../../../../src/client/index.ts";
import { SharedWatch } from "../../../../../../src/client/tasks/shared-watch.ts";
import { drain, itemsOf, numbersBelow } from "../../../../../support/client/batch-stage.ts";
import { queueStage } from "../../../../../support/client/queue-stage.ts";
import { failureOf } from "../../../../../support/until.ts";
import { warningsDuring } from "../../../../../support/warnings.ts";

describe("watchBatch", () => {
  const stage = queueStage();
  const subscribe = Reflect.get(SharedWatch.prototype, "subscribe");
  const subscriptions = new Set<object>();
  let client: BalsaClient;
  const open = (signal?: AbortSignal) => client.queue("q").watchBatch("b", { signal })[Symbol.asyncIterator]();
  const processHolds = () => process.getActiveResourcesInfo().filter((kind) => kind === "Timeout").length;

  async function collect(id = "b", signal?: AbortSignal): Promise<BatchProgress[]> {
    return await Array.fromAsync(client.queue("q").watchBatch(id, { signal }));
  }

  beforeEach(async () => {
    SharedWatch.prototype.subscribe = function (target, since, subscriber) {
      const cancel = subscribe.call(this, target, since, subscriber);
      if (JSON.stringify(target).includes("/batch/")) subscriptions.add(subscriber);
      return () => (subscriptions.delete(subscriber), cancel());
    };
    subscriptions.clear();
    client = stage.cluster.connect();
    await stage.queue.addBatch("b", itemsOf(2), { keep: "1m" });
  });
  afterEach(() => {
    SharedWatch.prototype.subscribe = subscribe;
  });

  it("yields the record now and after changes, and ends after the finished one", async () => {
    const seen = collect();
    const { runs } = stage.hold();
    for (const at of [0, 1]) {
      await stage.settle();
      runs[at]?.finish();
    }
    const progress = (done: number) => ({ total: 2, added: 2, done, dead: 0, removed: 0, finished: done === 2 });
    expect(await seen).to.deep.equal([0, 1, 2].map(progress));
    expect(await collect()).to.deep.equal([progress(2)]);
    expect(subscriptions.size).to.equal(0);
  });

  it("gives a slow loop the finished record, even after it has expired", async () => {
    const watch = open();
    await watch.next();
    await drain(stage);
    await stage.cluster.advance("2m");
    expect(subscriptions.size).to.equal(0);
    expect((await watch.next()).value).to.include({ done: 2, finished: true });
    expect(await watch.next()).to.include({ done: true });
  });

  it("fails for an unknown id, and if the batch is removed", async () => {
    const unknown = await failureOf(collect("unknown"));
    expect(unknown).to.include({ code: "KEY_NOT_FOUND" });
    expect(String(unknown)).to.include('queue("q").watchBatch("unknown"): the queue has no batch with this id');
    const failure = failureOf(collect());
    await stage.settle();
    await stage.queue.removeBatch("b");
    expect(await failure).to.include({ code: "KEY_NOT_FOUND" });
    expect(subscriptions.size).to.equal(0);
  });

  /** Runs `change` while the watcher has no connection, and compacts its history. */
  async function duringOutage(change: () => Promise<unknown>): Promise<void> {
    const warnings = await warningsDuring(async () => {
      stage.cluster.disconnect(client);
      await stage.cluster.advance("2m");
      await change();
      await stage.cluster.client.compact((await stage.cluster.client.put("other", "")).revision);
      stage.cluster.reconnect(client);
      await stage.cluster.advance("20s");
    });
    for (const warning of warnings) expect(warning).to.include("watchBatch() keeps trying");
  }

  for (const isStarted of [false, true]) {
    it(`outlasts an outage and a compaction ${isStarted ? "after" : "before"} its first record`, async () => {
      const seen = collect();
      if (isStarted) await stage.settle();
      else stage.cluster.disconnect(client);
      await duringOutage(() => drain(stage));
      expect((await seen).map(({ done }) => done)).to.deep.equal(isStarted ? [0, 2] : [2]);
    });
  }

  it("does not take a later batch of the id for its own", async () => {
    const failure = failureOf(collect());
    await stage.settle();
    await duringOutage(() => stage.queue.removeBatch("b").then(() => stage.queue.addBatch("b", [])));
    expect(await failure).to.include({ code: "KEY_NOT_FOUND" });
  });

  it("shares a connection among batches, with a token that may only read", async () => {
    const ids = numbersBelow(20).map(String);
    for (const id of ids) await stage.queue.addBatch(id, itemsOf(1));
    const { token } = await stage.cluster.client.tokens.create("page", { read: ["balsa/queue/q/"] });
    client = stage.cluster.connect({ token });
    const seen = Promise.all(ids.map((id) => collect(id)));
    await stage.settle();
    const last = stage.requests.findLast((request) => request.includes("/watch"));
    expect(last?.match(/batch/g)).to.have.length(20);
    await drain(stage);
    expect((await seen).map((each) => each.at(-1)?.finished)).to.deep.equal(ids.map(() => true));
  });

  it("fails without the permission to read, also once its token is revoked", async () => {
    const { tokens } = stage.cluster.client;
    client = stage.cluster.connect({ token: (await tokens.create("none", { read: ["other/"] })).token });
    expect(await failureOf(collect())).to.include({ code: "FORBIDDEN" });
    client = stage.cluster.connect({ token: (await tokens.create("page", { read: ["balsa/"] })).token });
    const failure = failureOf(collect());
    await stage.settle();
    await tokens.revoke("page");
    await stage.cluster.advance("10s");
    expect(await failure).to.include({ code: "UNAUTHENTICATED" });
  });

  it("holds the process only while it waits, and leaves nothing after a return during that wait", async () => {
    const { signal } = new AbortController();
    const watch = open(signal);
    await watch.next();
    const idle = processHolds();
    const pending = watch.next();
    await stage.settle();
    expect([subscriptions.size, processHolds()]).to.deep.equal([1, idle + 1]);
    await watch.return?.();
    expect(await pending).to.include({ done: true });
    expect([subscriptions.size, processHolds(), getEventListeners(signal, "abort")]).to.deep.equal([0, idle, []]);
  });

  it("leaves nothing after a break", async () => {
    for await (const { finished } of client.queue("q").watchBatch("b")) if (!finished) break;
    expect(subscriptions.size).to.equal(0);
  });

  it("fails with the reason of its signal, and if the client closes", async () => {
    const reason = new Error("gone");
    expect(await failureOf(collect("b", AbortSignal.abort(reason)))).to.equal(reason);
    const controller = new AbortController();
    const [aborted, closed] = [failureOf(collect("b", controller.signal)), failureOf(collect())];
    await stage.settle();
    controller.abort(reason);
    expect(await aborted).to.equal(reason);
    client.close();
    expect(await closed).to.include({ code: "UNREACHABLE" });
    expect(await failureOf(collect())).to.include({ code: "UNREACHABLE" });
    expect(subscriptions.size).to.equal(0);
  });

  it("rejects an unknown option", async () => {
    const watch = stage.queue.watchBatch("b", { waitMs: 1 } as never);
    expect(await failureOf(watch[Symbol.asyncIterator]().next())).to.include({ code: "BAD_REQUEST" });
  });
});
