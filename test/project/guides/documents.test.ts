/**
 * @module
 * Runs docs/examples/documents.mjs: on a cluster in memory, and as an app that is killed.
 */

import { type MemoryCluster, memoryCluster } from "balsa/testing";
import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { Child } from "../../../scripts/stage/child.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";

const example = new URL("../../../docs/examples/documents.mjs", import.meta.url).href;
const library = import.meta.resolve("balsa");

interface Documents {
  start(id: string, tenant: string, file: readonly string[]): Promise<void>;
  approve(id: string): Promise<void>;
  cancel(id: string): Promise<void>;
}

describe("the example of a run of several steps", () => {
  describe("on a cluster in memory", () => {
    let cluster: MemoryCluster;
    let app: Documents;
    let calls: string[];
    let published: string[];
    let errors: unknown[];
    let respond: (page: string) => Response | Promise<Response>;

    const read = (page: string): Response => Response.json({ text: page.toUpperCase(), tokens: 10 });
    const stateOf = async (id: string) => (await cluster.client.getJson<{ state: string }>(`runs/${id}`))?.state;

    beforeEach(async () => {
      cluster = await memoryCluster();
      [calls, published, errors, respond] = [[], [], [], read];
      const { documents } = (await import(example)) as { documents: (...all: unknown[]) => Documents };
      const callModel = (page: string) => {
        calls.push(page);
        return respond(page);
      };
      const publish = (_id: string, text: string) => published.push(text);
      app = documents(cluster.client, { callModel, publish }, { onError: (error: unknown) => errors.push(error) });
    });

    afterEach(() => cluster.close());

    it("follows Retry-After, and publishes the pages in order once they are approved", async () => {
      const throttled = new Response(null, { status: 429, headers: { "Retry-After": "5" } });
      respond = (page) => (calls.length === 1 ? throttled : read(page));
      await app.start("may", "acme", ["a", "b"]);
      await app.start("may", "acme", ["a", "b"]);
      await cluster.advance("10s");
      expect([calls, await stateOf("may"), published]).to.eql([["a", "b", "a"], "review", []]);
      await app.approve("may");
      await cluster.advance("1s");
      expect([await stateOf("may"), published, errors]).to.eql(["published", ["A\nB"], []]);
      expect(await cluster.client.getJson("usage/acme")).to.equal(20);
    });

    it("does not pay twice for a call that outlasts the timeout", async () => {
      const slow = Promise.withResolvers<Response>();
      respond = () => slow.promise;
      await app.start("may", "acme", ["a"]);
      await cluster.advance("130s");
      slow.resolve(read("a"));
      await cluster.advance("2m");
      expect(errors[0]).to.include({ code: "TIMEOUT" });
      expect([calls, await stateOf("may"), await cluster.client.getJson("usage/acme")]).to.eql([["a"], "review", 10]);
    });

    it("calls the model for no further page of a cancelled run", async () => {
      const slow = Promise.withResolvers<void>();
      respond = (page) => slow.promise.then(() => read(page));
      await app.start("may", "acme", ["a", "b", "c", "d", "e"]);
      await cluster.advance("1s");
      await app.cancel("may");
      slow.resolve();
      await app.approve("may");
      await cluster.advance("2m");
      expect([calls, await stateOf("may"), published]).to.eql([["a", "b", "c"], "cancelled", []]);
      expect(await cluster.client.queue("pages").batch("may")).to.include({ total: 5, removed: 5 });
    });
  });

  it("pays and bills each page once through a kill -9 between the payment and the job's end", async () => {
    const directory = temporaryDirectory();
    const run = (callModel: string, rest: string) => {
      const program = `import { setTimeout as sleep } from "node:timers/promises";
        import { auto } from ${JSON.stringify(library)};
        import { documents } from ${JSON.stringify(example)};
        const { client } = await auto({ name: "documents", data: "data", log() {} });
        const pay = (page) => (console.log("paid", page), Response.json({ text: page.toUpperCase(), tokens: 10 }));
        const services = { callModel: ${callModel}, publish: (id, text) => console.log(JSON.stringify(text)) };
        const app = documents(client, services, { backoff: "100ms", ttl: "2s" });
        ${rest}`;
      return new Child(process.execPath, ["--input-type=module", "-e", program], { cwd: directory, timeoutMs: 55_000 });
    };
    const killed = await run(
      `(page) => (page === "a" ? pay(page) : new Promise(() => {}))`,
      `client.transact = () => process.kill(process.pid, "SIGKILL");
      await app.start("may", "acme", ["a", "b", "c", "d"]);`,
    ).finish();
    expect(killed).to.include({ stdout: "paid a\n", stderr: "" });
    const { stdout, stderr } = await run(
      "pay",
      `const reach = async (state) => { while ((await client.getJson("runs/may")).state !== state) await sleep(20); };
      await reach("review");
      await app.approve("may");
      await reach("published");
      console.log("billed", await client.getJson("usage/acme"));
      process.exit(0);`,
    ).finish();
    const lines = ["paid b", "paid c", "paid d", JSON.stringify("A\nB\nC\nD"), "billed 40"];
    expect(stdout.trim().split("\n"), stderr).to.have.members(lines);
  }).timeout(120_000);
});
