/**
 * @module
 * `finished` of a work queue.
 */

import { getEventListeners } from "node:events";
import { expect } from "chai";
import { describe, it } from "mocha";
import { BalsaError } from "../../../../../src/base/errors/balsa-error.ts";
import { codeOf } from "../../../../../src/base/errors/caught.ts";
import type { FinishedOptions } from "../../../../../src/client/index.ts";
import { internalsOf } from "../../../../../src/client/internals.ts";
import { QueueLayout } from "../../../../../src/client/recipes/queue/layout.ts";
import { finished } from "../../../../../src/client/recipes/queue/listing/finished.ts";
import { memoryCluster } from "../../../../../src/testing/index.ts";
import { queueStage } from "../../../../support/client/queue-stage.ts";
import { suppressedError } from "../../../../support/client/suppressed-error.ts";
import { warningsDuring } from "../../../../support/warnings.ts";

const isWatch = (request: string): boolean => /^\w+ \/watch/.test(request);

describe("waiting for an item of a work queue", () => {
  const stage = queueStage();
  const queue = () => stage.cluster.client.queue("q");

  /** Starts a wait. The outcome is empty while it lasts. */
  async function wait(id: string, options?: FinishedOptions, client = stage.cluster.client) {
    const outcome: { result?: unknown; error?: unknown } = {};
    client
      .queue("q")
      .finished(id, options)
      .then(
        (result) => (outcome.result = result),
        (error: unknown) => (outcome.error = error),
      );
    await stage.settle();
    return outcome;
  }

  it("gives the result of an item that is or becomes done, also after a failed attempt", async () => {
    await queue().addMany([
      { id: "a", value: 1 },
      { id: "b", value: null },
    ]);
    const outcomes = [await wait("a"), await wait("b")];
    stage.work((value, { attempt }) => (attempt === 1 ? Promise.reject(new Error("no")) : (value ?? undefined)), {
      keep: "1h",
    });
    await stage.settle();
    expect(outcomes).to.deep.equal([{}, {}]);
    await stage.cluster.advance("1s");
    expect(outcomes).to.deep.equal([{ result: 1 }, { result: undefined }]);
    stage.requests.length = 0;
    expect([await wait("a"), await wait("b"), await wait("a", { waitMs: 0 })]).to.deep.equal([
      ...outcomes,
      { result: 1 },
    ]);
    expect(stage.requests.filter(isWatch)).to.deep.equal([]);
  });

  it("gives its rejection the failure's name, if that was an Error", async () => {
    const thrown = [
      new TypeError("no"),
      new RangeError("RangeError: no"),
      Object.assign(new Error(), { name: "CardDeclined" }),
      suppressedError(new SyntaxError("no"), new Error("rollback")),
      "Label: no",
    ];
    const added = await queue().addMany(thrown.map((_, value) => ({ value })));
    const waitForAll = (options?: FinishedOptions) => Promise.all(added.map(({ id }) => wait(id, options)));
    const early = await waitForAll();
    stage.work((at) => Promise.reject(thrown[Number(at)]), { attempts: 1 });
    await stage.cluster.advance("1s");
    const names = ["TypeError", "RangeError", "CardDeclined", "SyntaxError", "Error"];
    for (const outcomes of [early, await waitForAll(), await waitForAll({ waitMs: 0 })])
      expect(outcomes.map(({ error }) => (error as Error).name)).to.deep.equal(names);
  });

  it("leaves a job its attempts if it has waited for an item that died of an UnrecoverableError", async () => {
    await queue().addMany(["child", "parent"].map((id) => ({ id, value: 1 })));
    const unrecoverable = Object.assign(new Error("no"), { name: "UnrecoverableError" });
    stage.work((_, { id }) => (id === "child" ? Promise.reject(unrecoverable) : queue().finished("child")), {
      attempts: 2,
    });
    await stage.cluster.advance("1m");
    expect(await queue().get("child")).to.include({ state: "dead", attempts: 1 });
    expect(await queue().get("parent")).to.include({ state: "dead", attempts: 2 });
  });

  it("rejects with the error of an item that is or becomes dead", async () => {
    await queue().add(1, { id: "a" });
    const early = await wait("a");
    stage.work(() => Promise.reject(new Error("no mailbox")), { attempts: 1 });
    await stage.settle();
    for (const { error } of [early, await wait("a")])
      expect(error).to.be.instanceOf(Error).with.property("message", "no mailbox");
  });

  it("sees a death that was undone before the waiter could read", async () => {
    await queue().add(1, { id: "a" });
    const other = stage.cluster.connect();
    const outcome = await wait("a", {}, other);
    stage.cluster.disconnect(other);
    const task = stage.work(() => Promise.reject(new Error("no mailbox")), { attempts: 1 });
    await stage.settle();
    await task.stop();
    await queue().retry("a");
    stage.cluster.reconnect(other);
    await stage.cluster.advance("5s");
    expect(outcome.error).to.include({ message: "no mailbox" });
  });

  it("says that an item without a record may have succeeded", async () => {
    await queue().addMany(["removed", "cancelled", "unkept"].map((id) => ({ id, value: id })));
    const outcomes = [await wait("unknown"), await wait("removed"), await wait("cancelled"), await wait("unkept")];
    await queue().remove("removed");
    const { runs } = stage.hold({ concurrency: 2 });
    await stage.settle();
    expect(outcomes.slice(2)).to.deep.equal([{}, {}]);
    await queue().cancel("cancelled");
    runs[1]?.finish();
    await stage.settle();
    for (const { error } of outcomes) {
      expect(error).to.include({ code: "KEY_NOT_FOUND" });
      expect(String(error)).to.contain("may have succeeded");
    }
  });

  for (const hasWatch of [true, false]) {
    it(`notices a crashed last attempt that no worker records, ${hasWatch ? "with" : "without"} a watch`, async () => {
      await queue().add(1, { id: "a" });
      const crashing = stage.cluster.connect();
      stage.hold({ attempts: 1, ttl: "2s" }, crashing);
      await stage.settle();
      stage.losesRequest = (request) => !hasWatch && isWatch(request);
      const outcome = await wait("a");
      stage.cluster.disconnect(crashing);
      crashing.close();
      await stage.cluster.advance("6s");
      expect(outcome.error).to.include({ message: (await queue().get("a"))?.error });
    });
  }

  it("waits for the run of a pending replace", async () => {
    await queue().add("draft", { id: "a" });
    const outcome = await wait("a");
    const run = async (value: unknown): Promise<unknown> => {
      if (value === "draft") await queue().add("final", { id: "a", replace: true, delay: "1s" });
      return value;
    };
    stage.work(run, { keep: "1h" });
    await stage.settle();
    expect(outcome).to.deep.equal({});
    await stage.cluster.advance("1s");
    expect(outcome).to.deep.equal({ result: "final" });
  });

  it("ends after waitMs, which has no limit by default", async () => {
    await queue().add(1, { id: "a" });
    const [short, long, endless] = [
      await wait("a", { waitMs: 500 }),
      await wait("a", { waitMs: 2 ** 40 }),
      await wait("a"),
    ];
    expect((await wait("a", { waitMs: 0 })).error).to.include({ code: "TIMEOUT" });
    await stage.cluster.advance(499);
    expect(short).to.deep.equal({});
    await stage.cluster.advance(1);
    expect(short.error).to.include({ code: "TIMEOUT" });
    stage.requests.length = 0;
    await stage.cluster.advance("1h");
    expect([long, endless, stage.requests]).to.deep.equal([{}, {}, []]);
  });

  it("ends with its signal or its client, and leaves nothing behind", async () => {
    await queue().add(1, { id: "a" });
    const [aborting, idle] = [new AbortController(), new AbortController()];
    const other = stage.cluster.connect();
    const aborted = await wait("a", { signal: aborting.signal }, other);
    const closed = await wait("a", { signal: idle.signal }, other);
    aborting.abort("enough");
    await stage.settle();
    expect([aborted, closed, await wait("a", { signal: aborting.signal })]).to.deep.equal([
      { error: "enough" },
      {},
      aborted,
    ]);
    other.close();
    await stage.settle();
    for (const { error } of [closed, await wait("a", {}, other)])
      expect(String(error)).to.contain("this client is closed");
    expect(getEventListeners(idle.signal, "abort")).to.deep.equal([]);
  });

  for (const count of [20, 1_000]) {
    it(`shares one watch among ${count} waiters with a token that may only read${count > 20 ? " @slow" : ""}`, async () => {
      const values = Array.from({ length: count }, (_, at) => at);
      await queue().addMany(values.map((value) => ({ id: `i${value}`, value })));
      const { token } = await stage.cluster.client.tokens.create("page", { read: ["balsa/queue/q/"] });
      const reading = stage.cluster.connect({ token });
      stage.requests.length = 0;
      const results = Promise.all(values.map((value) => reading.queue("q").finished(`i${value}`)));
      await stage.settle();
      stage.work((value) => value, { keep: "1h", concurrency: 100 });
      expect(await results).to.deep.equal(values);
      expect(stage.requests.filter((request) => isWatch(request) && request.includes("q/done/"))).to.have.length(1);
    });
  }

  it("misses no item that ends during the first read", async () => {
    await queue().add(0, { id: "later", delay: "1h" });
    await wait("later");
    await queue().add(1, { id: "a" });
    const release = stage.holdNextResponse("POST /txn");
    const outcome = await wait("a");
    await queue().remove("a");
    await stage.settle();
    expect(outcome).to.deep.equal({});
    release();
    await stage.settle();
    expect(outcome.error).to.include({ code: "KEY_NOT_FOUND" });
  });

  it("ignores the revision of a read that a new cluster has overtaken", async () => {
    const successor = await memoryCluster();
    try {
      for (let writes = 0; writes < 10; writes++) await stage.cluster.client.put("other", "");
      for (const { client } of [stage.cluster, successor]) await client.queue("q").add(1, { id: "a" });
      const { runtime, link } = internalsOf(stage.cluster.client);
      const layout = new QueueLayout("balsa/queue/q/");
      const context = { client: stage.cluster.client, runtime, clock: link.clock, layout };
      let endWatch = (): void => undefined;
      runtime.subscribe = (target, since, listener) => {
        if (context.client === successor.client)
          return internalsOf(successor.client).runtime.subscribe(target, since, listener);
        endWatch = () => listener.onEnd(new BalsaError("COMPACTED", "the cluster was replaced"));
        return () => undefined;
      };
      const errors: unknown[] = [];
      const start = async (): Promise<void> => {
        finished(context, "a").catch((error: unknown) => errors.push(error));
        await stage.settle();
      };
      await start();
      const release = stage.holdNextResponse("GET /key/");
      await start();

      context.client = successor.client;
      endWatch();
      release();
      await stage.settle();
      await successor.advance(0);
      expect(errors).to.deep.equal([]);
      await successor.client.queue("q").remove("a");
      await successor.advance(0);
      expect(errors.map(codeOf)).to.deep.equal(["KEY_NOT_FOUND", "KEY_NOT_FOUND"]);
    } finally {
      await successor.close();
    }
  });

  it("polls in batches and warns when it gets no watch", async () => {
    stage.losesRequest = isWatch;
    const ids = (await queue().addMany(Array.from({ length: 200 }, (_, value) => ({ value })))).map(({ id }) => id);
    const results = Promise.all(ids.map((id) => queue().finished(id)));
    await stage.settle();
    stage.requests.length = 0;
    const warnings = await warningsDuring(() => stage.cluster.advance("15s"));
    expect(warnings).to.have.length(1);
    expect(warnings.join()).to.contain("finished(): there is no watch");
    expect(stage.requests.filter((request) => !isWatch(request)).length).to.be.within(1, 30);
    stage.work((value) => value, { keep: "1h", concurrency: 200 });
    await stage.cluster.advance("2s");
    expect(await results).to.deep.equal(ids.map((_, at) => at));
  });

  it("outlasts an outage and a compaction", async () => {
    const { client } = stage.cluster;
    await queue().addMany([
      { id: "a", value: 1 },
      { id: "b", value: 2, delay: "2m" },
    ]);
    const other = stage.cluster.connect();
    const outcomes = [await wait("a", {}, other)];
    stage.cluster.disconnect(other);
    const warnings = await warningsDuring(async () => {
      outcomes.push(await wait("b", {}, other));
      stage.work((value) => value, { keep: "1h" });
      await stage.cluster.advance("1m");
      await client.compact((await client.put("other", "")).revision);
      stage.cluster.reconnect(other);
      await stage.cluster.advance("30s");
    });
    expect(warnings.join()).to.contain("finished(): there is no watch");
    expect(outcomes).to.deep.equal([{ result: 1 }, {}]);
    await stage.cluster.advance("30s");
    expect(outcomes).to.deep.equal([{ result: 1 }, { result: 2 }]);
  });

  it("rejects bad input with its cause", async () => {
    const mistakes = [
      [undefined, {}, "id"],
      ["a", 5_000, "have to be an object"],
      ["a", { waitMs: "5s" }, 'waitMs is "5s"'],
      ["a", { waitMs: Number.NaN }, "waitMs is NaN"],
      ["a", new Map([["waitMs", 5]]), "are a Map"],
      ["a", { timeoutMs: 5 }, "use waitMs"],
      ["a", { signal: new AbortController() }, "has to be an AbortSignal"],
    ] as const;
    for (const [id, options, cause] of mistakes) {
      const { error } = await wait(id as never, options as never);
      expect(error).to.include({ code: "BAD_REQUEST" });
      expect(String(error)).to.contain(cause);
    }
  });
});
