/**
 * @module
 * Unusual programs that work with 0.9, and have to keep working.
 */

import { AsyncLocalStorage } from "node:async_hooks";
import { expect } from "chai";
import { afterEach, describe, it } from "mocha";
import { bytesOf } from "../../../src/base/bytes.ts";
import { CompleteResponse } from "../../../src/client/transport/complete-response.ts";
import { MemoryTransport } from "../../../src/testing/memory-transport.ts";
import { queueStage } from "../../support/client/queue-stage.ts";

describe("a program of 0.9", () => {
  const stage = queueStage();
  const storage = new AsyncLocalStorage<string>();
  const emitWarning = Reflect.get(process, "emitWarning");

  afterEach(() => {
    process.emitWarning = emitWarning;
    storage.disable();
  });

  for (const [name, value] of [
    ["limit", Number.POSITIVE_INFINITY],
    ["revision", 0],
    ["delimiter", 0],
  ] as const) {
    it(`deletes a range with ${name}: ${value}, which narrows nothing`, async () => {
      process.emitWarning = () => undefined;
      const { client } = stage.cluster;
      await client.put("a/1", "");
      await client.txn({ then: [{ delete: { prefix: "a/", [name]: value } }] });
      expect(await client.get("a/1")).to.equal(undefined);
    });
  }

  it("encodes a job's result in the context of work", async () => {
    storage.run("worker", () => stage.work(() => ({ toJSON: () => storage.getStore() ?? "none" }), { keep: "1m" }));
    const id = await stage.queue.add(1);
    await stage.cluster.advance("1s");
    expect(await stage.cluster.client.queue("q").finished(id)).to.equal("worker");
  });

  it("gets the warning of a task without onError in the task's context", async () => {
    const seen: unknown[] = [];
    process.emitWarning = () => void seen.push(storage.getStore());
    storage.run("task", () =>
      stage.cluster.client.schedule("a", "* * * * *", () => Promise.reject(new Error("failed"))),
    );
    await stage.cluster.advance("61s");
    expect(seen[0]).to.equal("task");
  });

  it("runs a schedule whose token covers only state and running", async () => {
    const send = Reflect.get(MemoryTransport.prototype, "request");
    let [runs, rejections] = [0, 0];
    // The stage restores this method.
    MemoryTransport.prototype.request = function (request) {
      if (!new TextDecoder().decode(request.body).includes("schedule/a/error")) return send.call(this, request);
      rejections += 1;
      const body = bytesOf(JSON.stringify({ error: { code: "FORBIDDEN", message: "no read permission" } }));
      return Promise.resolve(new CompleteResponse(403, new Map([["content-type", "application/json"]]), body));
    };
    stage.cluster.client.schedule("a", "30 * * * * *", () => runs++, { onError: (cause) => stage.errors.push(cause) });
    await stage.cluster.advance("2m");
    expect([runs, rejections, stage.errors.slice(0, 1)]).to.deep.equal([2, 1, []]);
  });
});
