/**
 * @module
 * What a failed job tells: stacks and start times in listings, and the value in `onError`.
 */

import { inspect } from "node:util";
import { expect } from "chai";
import { describe, it } from "mocha";
import { textOf } from "../../../../../src/base/bytes.ts";
import type { FailedAttempt, ListedItem, ListedState } from "../../../../../src/client/index.ts";
import { queueStage } from "../../../../support/client/queue-stage.ts";
import { failureOf } from "../../../../support/until.ts";

describe("the details of a queue's items", () => {
  const stage = queueStage();
  const both = { stacks: true, startTimes: true };

  async function list(state: ListedState, options?: object): Promise<ListedItem<unknown>[]> {
    return await Array.fromAsync(stage.cluster.client.queue("q").list(state, options));
  }

  function importArchive(): never {
    throw new Error("no such archive");
  }

  /** Makes the items of these ids dead by a crash, and returns what another worker's `onError` receives. */
  async function crash(before: () => unknown = () => undefined): Promise<FailedAttempt[]> {
    const crashing = stage.cluster.connect();
    stage.hold({ attempts: 1, ttl: "2s", concurrency: 30 }, crashing);
    await stage.settle();
    stage.cluster.disconnect(crashing);
    await before();
    const failed: FailedAttempt[] = [];
    stage.work(() => undefined, { onError: (_, attempt) => attempt && failed.push(attempt) });
    await stage.cluster.advance("30s");
    return failed;
  }

  it("include the stack of a delayed, waiting or dead item, and only on request", async () => {
    await stage.queue.add(1, { id: "a" });
    expect(await list("waiting", both)).to.deep.equal([{ id: "a", state: "waiting", value: 1, attempts: 0 }]);
    stage.work(importArchive, { attempts: 2, backoff: "10s" });
    await stage.settle();
    for (const state of ["delayed", "waiting", "dead"] as const) {
      if (state === "dead") await stage.cluster.advance("10s");
      const [{ stack, ...plain } = expect.fail(state)] = await list(state, { stacks: true });
      expect(stack, state).to.include("no such archive").and.include("importArchive");
      expect(await list(state)).to.deep.equal([plain]);
      expect({ id: "a", ...(await stage.queue.get("a")) }).to.deep.equal(plain);
    }
  });

  it("include the start of the last attempt of a done or dead item, and only on request", async () => {
    for (const id of ["done", "acknowledged", "dead"]) await stage.queue.add(id, { id });
    const { runs } = stage.hold({ attempts: 2, backoff: "10s", keep: "1h", concurrency: 3 });
    await stage.settle();
    for (const run of runs.splice(0)) run.fail(new Error("first"));
    await stage.cluster.advance("10s");
    const startedAt = stage.cluster.now;
    await stage.cluster.advance("5s");
    expect(await list("running", both)).to.deep.equal(await list("running"));
    for (const { value, job, finish, fail } of runs) {
      if (value === "acknowledged") await job.done();
      if (value === "dead") fail(new Error("last"));
      else finish();
    }
    await stage.settle();
    for (const [state, count] of [
      ["done", 2],
      ["dead", 1],
    ] as const) {
      const plain = await list(state, { times: true });
      expect(plain.map(({ finishedAt }) => finishedAt)).to.deep.equal(Array(count).fill(stage.cluster.now));
      expect(plain.filter((item) => "startedAt" in item)).to.deep.equal([]);
      expect(await list(state, { times: true, startTimes: true })).to.deep.equal(
        plain.map((item) => ({ ...item, startedAt })),
      );
    }
  });

  it("keep the start behind the fields that earlier releases read by their order", async () => {
    await stage.cluster.client.queue("q").add(1, { id: "a", orderingKey: "k" });
    stage.work(() => 2, { keep: "1h" });
    await stage.settle();
    const record = textOf((await stage.cluster.client.get("balsa/queue/q/done/a"))?.value ?? new Uint8Array());
    expect(record).to.match(/^\{"doneAt":\d+,"attempts":1,"line":"[^"]+","startedAt":\d+,"result":2\}$/);
  });

  it("lack both after a crash, and for fields that no worker wrote", async () => {
    await stage.queue.add(1, { id: "a" });
    await crash();
    expect((await list("dead", both))[0]).to.have.all.keys("id", "state", "value", "attempts", "error");
    await stage.cluster.client.putJson("balsa/queue/q/dead/a", { error: "", stack: 5, startedAt: 1e30 });
    expect(await list("dead", both)).to.deep.equal(await list("dead"));
  });

  it("reject a name that resembles one of their options, and a value that is no boolean", async () => {
    expect(String(await failureOf(list("dead", { times: true, stack: true })))).to.include("did you mean stacks?");
    expect(String(await failureOf(list("dead", { stacks: 1 })))).to.include("stacks is 1");
  });

  it("give onError the stored value, which is hidden from logs and comparisons", async () => {
    await stage.queue.add({ password: "secret" }, { id: "a" });
    const failed: FailedAttempt[] = [];
    const run = (value: unknown): never => {
      Object.assign(value as object, { password: "changed" });
      return importArchive();
    };
    stage.work(run, { attempts: 2, onError: (_, attempt) => attempt && failed.push(attempt) });
    await stage.cluster.advance("5s");
    expect(failed.map(({ value }) => value)).to.deep.equal([{ password: "secret" }, { password: "secret" }]);
    expect(failed[0]?.value).to.equal(failed[0]?.value);
    expect(failed.map((attempt) => ({ ...attempt }))).to.deep.equal([
      { id: "a", attempt: 1, dead: false },
      { id: "a", attempt: 2, dead: true },
    ]);
    expect(inspect(failed, { showHidden: true }) + JSON.stringify(failed)).not.to.include("secret");
    // A program of an earlier release may add a field of this name.
    expect({ ...Object.assign(failed[0] ?? {}, { value: "own" }) }).to.include({ value: "own" });
  });

  it("give onError no value if the stored one is not JSON", async () => {
    await stage.queue.add(1, { id: "a" });
    await stage.cluster.client.put("balsa/queue/q/item/a", "{");
    const values: unknown[] = [];
    stage.work(() => undefined, { attempts: 1, onError: (_, attempt) => values.push([attempt?.id, attempt?.value]) });
    await stage.settle();
    expect(values).to.deep.equal([["a", undefined]]);
  });

  it("give onError the values of items that a crash has made dead, however large", async () => {
    const values = Array.from({ length: 20 }, (_, at) => String(at).padEnd(500_000));
    for (const [at, value] of values.entries()) await stage.queue.add(value, { id: String(at) });
    const failed = await crash();
    expect(failed).to.have.length(20);
    expect(failed.every(({ id, dead, value }) => dead && value === values[Number(id)])).to.equal(true);
  });

  it("report each death without a value if those cannot be read, and read only one", async () => {
    for (const id of ["a", "b", "c"]) await stage.queue.add(id, { id });
    const isRead = (request: string): boolean => /^GET .*item(%2F|\/)/.test(request);
    const failed = await crash(() => (stage.losesRequest = isRead));
    expect(failed.map(({ value }) => value)).to.deep.equal([undefined, undefined, undefined]);
    expect(new Set(stage.requests.filter(isRead)).size).to.equal(1);
  });
});
