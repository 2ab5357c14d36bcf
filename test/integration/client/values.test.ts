/**
 * @module
 * JSON values, `update` and `increment` on a real node, through both clients, HTTP and the command line.
 */

import { expect } from "chai";
import { after, before, describe, it } from "mocha";
import { textOf } from "../../../src/base/bytes.ts";
import { BalsaError } from "../../../src/base/errors/balsa-error.ts";
import { BalsaClient } from "../../../src/client/balsa-client.ts";
import { BalsaClient as FetchClient } from "../../../src/client/fetch-client.ts";
import type { StoreClient } from "../../../src/client/store-client.ts";
import { type Cluster, startCluster } from "../../../src/index.ts";
import { callCli } from "../../support/cluster/call-cli.ts";

const failureOf = (call: Promise<unknown>): Promise<unknown> => call.catch((cause: unknown) => cause);
const badRequest = { code: "BAD_REQUEST", outcome: "not-applied" };
const addOne = (count = 0): number => count + 1;

describe("values", function () {
  this.timeout(60_000);
  let cluster: Cluster;
  let httpUrl: string;
  let client: StoreClient;
  let other: StoreClient;

  before(async () => {
    cluster = await startCluster({ nodes: 1 });
    httpUrl = String((await cluster.leader()).httpUrl);
    client = new BalsaClient({ endpoints: [httpUrl], timeoutMs: 30_000 });
    other = new FetchClient({ endpoints: [httpUrl], timeoutMs: 30_000 });
  });

  after(async () => {
    client.close();
    other.close();
    await cluster.close();
  });

  it("counts from 0 in decimal text, in both clients, and shows each step in watches and history", async () => {
    await using watch = client.watch({ key: "a/../n" });
    expect(await client.increment("a/../n")).to.equal(1);
    const { revision } = client;
    expect(await other.increment("a/../n", -(2 ** 40))).to.equal(1 - 2 ** 40);
    expect(await client.getText("a/../n", { revision })).to.equal("1");
    const seen: string[] = [];
    for await (const change of watch) if (change.kind === "put" && seen.push(textOf(change.item.value)) === 2) break;
    expect(seen).to.deep.equal(["1", String(1 - 2 ** 40)]);
  });

  it("gives concurrent increments distinct sums, and applies a repeated idempotency key once", async () => {
    const sums = await Promise.all(Array.from({ length: 64 }, () => client.increment("many")));
    expect(sums).to.have.members(Array.from({ length: 64 }, (_, at) => at + 1));
    for (const each of [client, other]) expect(await each.increment("many", 6, { idempotencyKey: "i" })).to.equal(70);
    const mismatch = await failureOf(client.increment("many", 7, { idempotencyKey: "i" }));
    expect(mismatch).to.include({ code: "IDEMPOTENCY_MISMATCH" });
  });

  it("increments only safe integers", async () => {
    for (const value of ["", "1.5", "07", " 1", "1\n", "1e3", '"1"', "9007199254740992", "9007199254740991"]) {
      await client.put("odd", value);
      expect(await failureOf(client.increment("odd")), value).to.include(badRequest);
      expect(await client.getText("odd")).to.equal(value);
    }
    for (const by of [0.5, Number.NaN, 2 ** 53])
      expect(await failureOf(client.increment("x", by))).to.include(badRequest);
  });

  it("grants one lease for a counter's ttl, which increments and updates keep", async () => {
    await client.increment("window", 1, { ttl: "1h" });
    const lease = (await client.getItem("window"))?.lease;
    const leases = async (): Promise<unknown> => {
      const { leases: listed } = (await (await fetch(`${httpUrl}/lease`)).json()) as { leases: { id: string }[] };
      return listed.map(({ id }) => id);
    };
    await client.increment("window", 1, { ttl: "2h" });
    await client.increment("window");
    expect(await client.update("window", addOne)).to.equal(4);
    expect(await client.getItem("window")).to.include({ lease });
    await client.put("lasting", "1");
    await client.increment("lasting", 1, { ttl: "1h" });
    expect(await leases()).to.deep.equal([lease]);
    await client.update("window", addOne, { ttl: "3h" });
    expect((await client.getItem("window"))?.lease)
      .to.be.a("string")
      .and.not.equal(lease);
  });

  it("keeps the time at which a counter expires", async () => {
    const expires = new Date("2100-01-01");
    await client.increment("dated", 1, { expires });
    await client.increment("dated", 1, { expires: new Date("2101-01-01") });
    expect(await client.update("dated", addOne)).to.equal(3);
    expect(await client.getItem("dated")).to.deep.include({ expires, lease: null });
  });

  it("keeps a key on a lease that the token may not use", async () => {
    await using guarded = await startCluster({ nodes: 1, tokens: "required" });
    const { id: lease } = await guarded.client.leases.grant("1h");
    for (const key of ["mine/count", "theirs"]) await guarded.client.put(key, "1", { lease });
    const { token } = await guarded.client.tokens.create("narrow", { read: ["mine/"], write: ["mine/"] });
    await using narrow = new BalsaClient({ endpoints: guarded.nodes.map((node) => node.httpUrl), token });
    expect(await failureOf(narrow.increment("mine/new", 1, { lease }))).to.include({ code: "FORBIDDEN" });
    await narrow.increment("mine/count");
    expect(await narrow.update("mine/count", addOne)).to.equal(3);
    expect(await narrow.getItem("mine/count")).to.include({ lease });
  });

  it("stores JSON, and rejects what is none", async () => {
    await other.putJson("json", { a: [null] });
    expect(await client.getJson("json")).to.deep.equal({ a: [null] });
    expect(await client.getJson("missing")).to.equal(undefined);
    for (const value of [undefined, addOne, 1n, Number.NaN]) {
      expect(await failureOf(client.putJson("json", value))).to.include(badRequest);
      expect(await failureOf(client.update<unknown>("json", () => value))).to.include(badRequest);
    }
    expect(await client.getItem("json")).to.include({ version: 1 });
    for (const value of ["text", "", Uint8Array.of(34, 255, 34)]) {
      await client.put("json", value);
      expect(await failureOf(client.getJson("json"))).to.include(badRequest);
      expect(await failureOf(client.update("json", addOne))).to.include(badRequest);
    }
  });

  it("finishes contended updates, with few attempts for each", async () => {
    let runs = 0;
    const change = (count = 0): number => {
      runs++;
      return count + 1;
    };
    const updates = Array.from({ length: 40 }, (_, at) => (at % 2 === 0 ? client : other).update("contended", change));
    expect(await Promise.all(updates)).to.have.members(Array.from({ length: 40 }, (_, at) => at + 1));
    // Each has one attempt outside its queue, and then loses only to a write of the other client.
    expect(runs).to.be.at.most(120);
  });

  it("runs an update again after another one came between, even from within its change", async () => {
    const nested = async (count?: number): Promise<number> => (count ?? (await client.update("nest", addOne))) + 10;
    expect(await client.update("nest", nested)).to.equal(11);
    expect(await client.getItem("nest")).to.include({ version: 2 });
  });

  it("writes nothing if change throws, the condition fails, the signal fires or the time is up", async () => {
    const thrown = new BalsaError("PRECONDITION_FAILED", "the caller's own");
    expect(await failureOf(client.update("none", () => Promise.reject(thrown)))).to.equal(thrown);
    const failed = await failureOf(client.update("none", addOne, { condition: "present" }));
    expect(failed).to.include({ code: "PRECONDITION_FAILED" });
    const controller = new AbortController();
    const abort = (): Promise<number> => new Promise(() => controller.abort(thrown));
    expect(await failureOf(client.update("none", abort, { signal: controller.signal }))).to.equal(thrown);
    const late = await failureOf(client.update("none", () => new Promise(() => undefined), { timeoutMs: 100 }));
    expect(late).to.include({ code: "TIMEOUT", outcome: "not-applied" });
    expect(await client.get("none")).to.equal(undefined);
  });

  it("increments over HTTP and from the command line", async () => {
    const response = await fetch(`${httpUrl}/increment/plain`, { method: "POST" });
    expect(await response.json()).to.deep.equal({ value: 1, revision: Number(response.headers.get("balsa-revision")) });
    for (const [query, body] of [["by=1.5"], ["by="], ["ttl=5s&lease=128"], ["by=1", "5"]]) {
      const rejected = await fetch(`${httpUrl}/increment/plain?${query}`, { method: "POST", body: body ?? null });
      expect(await rejected.json(), query).to.include(badRequest);
    }
    const { stdout, stderr } = await callCli(["increment", "plain", "-5", "--endpoints", httpUrl]);
    expect(String(stdout), String(stderr)).to.equal("-4\n");
  });
});
