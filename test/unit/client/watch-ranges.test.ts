import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { Replacements } from "../../../src/auto/reload/replacements.ts";
import { BalsaClient, type Change, textOf, type Watch, type Watched, watchRanges } from "../../../src/client/index.ts";
import { internalsOf } from "../../../src/client/internals.ts";
import { setClaimSource } from "../../../src/client/support/claims.ts";
import { type MemoryCluster, memoryCluster } from "../../../src/testing/index.ts";
import { startFakeNode } from "../../support/client/fake-node.ts";
import { failureOf, untilTrue } from "../../support/until.ts";

async function take(changes: Watch, count: number): Promise<Change[]> {
  const taken: Change[] = [];
  while (taken.length < count) taken.push((await changes.next()).value as Change);
  return taken;
}

async function nextKeys(changes: Watch, count: number): Promise<string[]> {
  return (await take(changes, count)).map(({ key }) => textOf(key));
}

function keysOf(count: number, length = 0, padding = "k"): { key: string }[] {
  return Array.from({ length: count }, (_, at) => ({ key: `/${at}`.padStart(length, padding) }));
}

describe("watchRanges", () => {
  let cluster: MemoryCluster;
  let client: BalsaClient;

  beforeEach(async () => {
    cluster = await memoryCluster();
    client = cluster.client;
  });

  afterEach(() => cluster.close());

  async function expectRejected(ranges: unknown, message: RegExp): Promise<void> {
    const changes = watchRanges(client, ranges as Watched[]);
    const error = await failureOf(changes.next());
    expect(error).to.include({ code: "BAD_REQUEST" });
    expect(String(error)).to.contain("watchRanges: ").and.to.match(message);
    expect(await failureOf(changes.started)).to.equal(error);
  }

  it("yields each change once and in order, although ranges overlap", async () => {
    const ranges = [{ key: "z" }, { prefix: "a/" }, { key: "a/1" }, { key: "a/1" }, { start: "a/0", end: "c" }];
    const live = watchRanges(client, ranges);
    for (const key of ["z", "a/1", "c", "b", "zz"]) await client.put(key, "1");
    await client.deleteRange({ prefix: "" });
    await client.put("a/2", "1");
    const expected = ["z", "a/1", "b", "a/1", "b", "z", "a/2"];
    expect(await nextKeys(live, 7)).to.deep.equal(expected);
    expect(await nextKeys(watchRanges(client, ranges, { since: await live.started }), 7)).to.deep.equal(expected);
  });

  it("takes every form of range that watch takes", async () => {
    const key = Uint8Array.of(0xff, 0);
    const forms = [{ key }, { prefix: "" }, { prefix: key }, { start: key }, { end: Uint8Array.of(0xff, 1) }];
    const watches = forms.map((range) => watchRanges(client, [range]));
    await client.put(key, "1");
    for (const changes of watches) expect((await take(changes, 1))[0]?.key).to.deep.equal(key);
  });

  it("resumes after a broken connection, with the ranges as they were at the call", async () => {
    const other = cluster.connect();
    const bytes = Buffer.from("a");
    const range = { prefix: "b/" };
    const ranges = [{ key: bytes }, range, { key: "b/1" }];
    const connections: boolean[] = [];
    const changes = watchRanges(other, ranges, { onConnection: (isOpen) => connections.push(isOpen) });
    bytes.write("x");
    range.prefix = "x";
    ranges.push({ key: "x" });
    await changes.started;
    await client.putAll({ a: "1", x: "1" });
    expect(await nextKeys(changes, 1)).to.deep.equal(["a"]);
    cluster.disconnect(other);
    for (const key of ["b/1", "x", "a", "b/2"]) await client.put(key, "2");
    cluster.reconnect(other);
    await cluster.advance("5s");
    expect(await nextKeys(changes, 3)).to.deep.equal(["b/1", "a", "b/2"]);
    expect(connections).to.deep.equal([true, false, true]);
  });

  it("continues with other ranges after a change in the middle of a revision", async () => {
    const first = watchRanges(client, [{ key: "b" }, { key: "d" }]);
    await client.putAll({ a: "1", b: "1", c: "1", d: "1" });
    const since = (await take(first, 1))[0]?.id;
    const second = watchRanges(client, [{ key: "a" }, { key: "b" }, { key: "c" }, { key: "d" }], { since });
    expect(await nextKeys(second, 2)).to.deep.equal(["c", "d"]);
  });

  it("takes the options of watch", async () => {
    await client.put("a", "old");
    const cancellation = new AbortController();
    const changes = watchRanges(client, [{ key: "a" }], { previous: true, signal: cancellation.signal });
    await client.delete("a");
    expect((await take(changes, 1))[0]?.previous?.value).to.deep.equal(new TextEncoder().encode("old"));
    cancellation.abort();
    expect(await failureOf(changes.next())).to.equal(cancellation.signal.reason);
    for (const options of [{ since: "x" }, { maxAgeMs: 1 }, null as never])
      expect(await failureOf(watchRanges(client, [{ key: "a" }], options).next())).to.include({ code: "BAD_REQUEST" });
  });

  it("needs read permission for every range", async () => {
    const narrow = cluster.connect({ token: (await client.tokens.create("narrow", { read: ["a/", "b/"] })).token });
    await watchRanges(narrow, [{ prefix: "a/" }, { key: "b/1" }]).started;
    const changes = watchRanges(narrow, [{ prefix: "a/" }, { key: "c/1" }]);
    expect(await failureOf(changes.next())).to.include({ code: "FORBIDDEN" });
  });

  it("rejects bad ranges, and names their position", async () => {
    for (const ranges of [undefined, "a", { key: "a" }, new Set()]) await expectRejected(ranges, /have to be an array/);
    const bad = ["a", null, {}, { key: "" }, { key: 1 }, { key: "a", prefix: "a" }, { start: "b", end: "a" }];
    for (const range of bad) await expectRejected([{ key: "a" }, range], /ranges\[1\]: /);
    await expectRejected(Array(1), /ranges\[0\]: /);
    await expectRejected([{ start: "a", end: "a" }], /the range is empty/);
  });

  it("throws for a wrong client or an extra argument", () => {
    const call = watchRanges as (...given: unknown[]) => Watch;
    expect(() => call([{ key: "a" }])).to.throw(/^watchRanges: the client is an array/);
    expect(() => call(client, [{ key: "a" }], {}, () => undefined)).to.throw(/^watchRanges: argument 4 is a callback/);
  });

  it("takes 1 to 1000 ranges with 256 KiB of keys", async () => {
    await expectRejected([], /0 ranges, and a watch takes 1 to 1000/);
    await expectRejected(keysOf(1_001), /1001 ranges, and a watch takes 1 to 1000/);
    for (const length of [262, 4_096]) await expectRejected(keysOf(1_000, length), /262144/);
    await watchRanges(client, keysOf(1_000, 261)).started;
  });

  it("stays within a node's limit for bodies if JSON would escape every byte", async () => {
    const ranges = keysOf(1_000, 260, "\u0001").map(({ key }) => ({ start: key, end: `${key}!` }));
    const key = ranges[999]?.start ?? "";
    const changes = watchRanges(client, ranges);
    await client.put(key, "1");
    expect(await nextKeys(changes, 1)).to.deep.equal([key]);
  });

  it("is replaced in a reload only by a watch of the same ranges", async () => {
    const replacements = new Replacements();
    // A named claim replaces every earlier one with its label, whatever code has made it.
    setClaimSource(internalsOf(client).link, (_, label) => replacements.claim("named", label));
    const connections: boolean[] = [];
    await watchRanges(client, [{ key: "a" }], { onConnection: (isOpen) => connections.push(isOpen) }).started;
    const others = watchRanges(client, [{ key: "b" }]);
    const successor = watchRanges(client, [{ key: "a" }]);
    await untilTrue("the earlier watch has ended", () => connections.includes(false));
    await client.putAll({ a: "1", b: "1" });
    expect([await nextKeys(successor, 1), await nextKeys(others, 1)]).to.deep.equal([["a"], ["b"]]);
  });

  it("sends its ranges again after a redirect", async () => {
    const target = await startFakeNode((_, response) => {
      response.writeHead(200, { "content-type": "text/event-stream", "balsa-revision": "5" }).flushHeaders();
    });
    const proxy = await startFakeNode(({ path }, response) => {
      response.writeHead(307, { location: target.endpoint + path }).end();
    });
    try {
      await using redirected = new BalsaClient({ endpoints: [proxy.endpoint, target.endpoint] });
      const ranges = [{ key: "a" }, { prefix: "b/" }];
      expect(await watchRanges(redirected, ranges).started).to.equal(5);
      const sent = [...proxy.requests, ...target.requests].map(({ method, body }) => `${method} ${textOf(body)}`);
      expect(sent).to.deep.equal(Array(2).fill(`POST ${JSON.stringify({ ranges })}`));
    } finally {
      await Promise.all([proxy.close(), target.close()]);
    }
  });
});
