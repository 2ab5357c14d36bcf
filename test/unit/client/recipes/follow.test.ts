/**
 * @module
 * Followed maps and the service registry, on the in-memory cluster.
 */

import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import type { BalsaClient, Followed } from "../../../../src/client/index.ts";
import { type MemoryCluster, memoryCluster } from "../../../../src/testing/index.ts";
import { failureOf } from "../../../support/until.ts";
import { warningsDuring } from "../../../support/warnings.ts";

const contentOf = (map: Followed<unknown>): object => Object.fromEntries(map);

describe("followed maps", () => {
  let cluster: MemoryCluster;
  let client: BalsaClient;
  let other: BalsaClient;

  beforeEach(async () => {
    cluster = await memoryCluster();
    client = cluster.client;
    other = cluster.connect();
  });

  afterEach(() => cluster.close());

  it("are loaded and connected at first, and show a whole transaction before any listener is called", async () => {
    const { revision } = await client.putAll({ "f/a": "1", "f/b": "null", g: "3" });
    const map = await other.follow("f/");
    expect([contentOf(map), map.revision, map.connected]).to.deep.equal([{ a: 1, b: null }, revision, true]);
    const seen: unknown[] = [];
    const unsubscribe = map.onChange((key, value) => seen.push([key, value, contentOf(map), map.revision]));
    const next = await client.txn({ then: [{ delete: { key: "f/a" } }, { put: { key: "f/c", value: "[]" } }] });
    await cluster.advance(0);
    const after = { b: null, c: [] };
    expect(seen).to.have.deep.members([
      ["a", undefined, after, next.revision],
      ["c", [], after, next.revision],
    ]);
    unsubscribe();
    await client.put("f/b", "2");
    await cluster.advance(0);
    map.close();
    await client.put("f/b", "3");
    await cluster.advance(0);
    expect([seen.length, map.get("b"), map.connected]).to.deep.equal([2, 2, false]);
  });

  it("load more than a page", async () => {
    for (const part of ["a", "b"])
      await client.putAll(Object.fromEntries(Array.from({ length: 5_050 }, (_, at) => [`f/${part}${at}`, "1"])));
    expect((await other.follow("f/")).size).to.equal(10_100);
  });

  it("keep the last value in place of what is not JSON, and warn about that and about a listener that throws", async () => {
    await client.put("f/a", "1");
    const map = await other.follow("f/");
    const seen: unknown[] = [];
    map.onChange(() => {
      throw new Error("broken");
    });
    map.onChange((key, value) => seen.push([key, value]));
    const warnings = await warningsDuring(async () => {
      await client.put("f/a", "{");
      await client.put("f/a", "{{");
      await cluster.advance(0);
      expect([map.get("a"), seen]).to.deep.equal([1, []]);
      await client.delete("f/a");
      await cluster.advance(0);
    });
    expect([map.size, seen]).to.deep.equal([0, [["a", undefined]]]);
    expect(warnings.join()).to.match(
      /^[^,]*"f\/a" is not JSON, so the map keeps its last value,[^,]*listener failed: broken$/,
    );
  });

  it("keep their content in an outage, and report only the differences after compaction", async () => {
    await client.putAll({ "f/same": "1", "f/changed": "1", "f/gone": "1", "f/again": "1" });
    const [map, neighbour] = [await other.follow("f/"), await other.follow("g/")];
    const seen: unknown[] = [];
    map.onChange((key, value) => seen.push([key, value]));
    cluster.disconnect(other);
    await client.putAll({ "f/changed": "2", "f/again": "2", "g/new": "1" });
    await client.putAll({ "f/again": "1" });
    await client.compact((await client.delete("f/gone")).revision);
    const warnings = await warningsDuring(() => cluster.advance("1m"));
    expect(warnings).to.have.length(2);
    expect(warnings[0]).to.match(/follow\("[fg]\/"\): there is no watch.*disconnected/);
    expect([map.connected, map.size, seen]).to.deep.equal([false, 4, []]);
    cluster.reconnect(other);
    await cluster.advance("3s");
    expect(seen).to.have.deep.members([
      ["changed", 2],
      ["gone", undefined],
    ]);
    expect([map.connected, map.revision, neighbour.get("new")]).to.deep.equal([true, client.revision, 1]);
  });

  it("stay connected, and miss nothing, while others open and close", async () => {
    const map = await other.follow<number>("f/");
    const seen: unknown[] = [];
    map.onChange((_, value) => seen.push(map.connected && value));
    for (let at = 0; at < 10; at++) {
      const [overlapping] = await Promise.all([other.follow(at % 2 === 0 ? "f" : "f/"), client.putJson("f/n", at)]);
      if (at % 3 > 0) overlapping.close();
    }
    await cluster.advance("1m");
    expect(seen).to.deep.equal([0, 1, 2, 3, 4, 5, 6, 7, 8, 9]);
    other.close();
    expect(map.connected).to.equal(false);
  });

  it("list a registration under one id, also after an outage or a deletion, until it stops", async () => {
    const errors: unknown[] = [];
    const instances = await client.discover("a/b");
    const task = await other.register("a/b", { port: 1 }, { onError: (error) => errors.push(error) });
    await cluster.advance("1m");
    const listed = contentOf(instances);
    expect([Object.values(listed), errors]).to.deep.equal([[{ port: 1 }], []]);
    cluster.disconnect(other);
    await cluster.advance("12s");
    expect([instances.size, errors.length > 0]).to.deep.equal([0, true]);
    cluster.reconnect(other);
    await cluster.advance("5s");
    expect(contentOf(instances)).to.deep.equal(listed);
    expect((await client.deleteRange({ prefix: "balsa/service/a%2Fb/" })).deleted).to.equal(1);
    await cluster.advance("2s");
    expect(contentOf(instances)).to.deep.equal(listed);
    await task.stop();
    await cluster.advance(0);
    expect(instances.size).to.equal(0);
  });

  it("list a registration whose token may only write, with a single put", async () => {
    const { token } = await client.tokens.create("writer", { write: ["balsa/service/api/"] });
    await cluster.connect({ token }).register("api", 1);
    await cluster.advance("30s");
    const { items } = await client.keysPage({ prefix: "balsa/service/api/" });
    expect(items.map(({ version }) => version)).to.deep.equal([1]);
  });

  it("reject bad arguments and missing permissions, and leave nothing behind", async () => {
    const calls = [
      client.follow(1 as never),
      client.discover(""),
      client.register("a", undefined),
      client.register("a", 1, { ttl: "1ms" }),
      client.register("a", 1, { tll: "1s" } as never),
    ];
    for (const failure of await Promise.all(calls.map(failureOf))) expect(failure).to.include({ code: "BAD_REQUEST" });
    const { token } = await client.tokens.create("narrow", { read: ["a/"], write: ["a/"] });
    const narrow = cluster.connect({ token });
    expect(await failureOf(narrow.follow("b/"))).to.include({ code: "FORBIDDEN" });
    expect(await failureOf(narrow.register("b", 1))).to.include({ code: "FORBIDDEN" });
    await cluster.advance("2s");
    expect((await client.leases.list().next()).done).to.equal(true);
  });
});

describe("a followed map with parse", () => {
  let cluster: MemoryCluster;
  let client: BalsaClient;

  beforeEach(async () => {
    cluster = await memoryCluster();
    client = cluster.client;
  });

  afterEach(() => cluster.close());

  async function put(key: string, value: string): Promise<void> {
    await client.put(key, value);
    await cluster.advance(0);
  }

  function parsePort(text: string): number {
    if (!/^\d+$/.test(text)) throw new Error(`${text} is no port`);
    return Number(text);
  }

  it("follows plain text, and passes each name", async () => {
    await client.putAll({ "f/host": "db1.example", "f/empty": "" });
    const texts: Followed<string> = await client.follow("f/", { parse: String });
    const named = await client.follow("f/", { parse: (text, name) => (text === "" ? undefined : `${name}=${text}`) });
    await put("f/db/user", "ada");
    expect(contentOf(texts)).to.deep.equal({ host: "db1.example", empty: "", "db/user": "ada" });
    expect(contentOf(named)).to.deep.equal({ host: "host=db1.example", "db/user": "db/user=ada" });
  });

  it("passes the same text from a listing as from the watch, and sees no change in an equal value", async () => {
    const text = '\ufeff"grün" \u{1f333}\n';
    await client.put("f/größe", text);
    await client.put("f/binary", Uint8Array.of(0xff));
    const seen: unknown[] = [];
    const warnings = await warningsDuring(async () => {
      const map = await client.follow("f/", { parse: String });
      map.onChange((key) => seen.push(key));
      await put("f/größe", text);
      await put("f/later", text);
      expect(contentOf(map)).to.deep.equal({ größe: text, later: text });
    });
    expect(seen).to.deep.equal(["later"]);
    expect(warnings.join()).to.match(/"f\/binary", so it counts as absent/);
  });

  it("keeps the last value if parse throws, which a new map lacks, and warns without the value", async () => {
    await put("f/port", "80");
    const map = await client.follow("f/", { parse: parsePort });
    const seen: unknown[] = [];
    map.onChange((_, value) => seen.push(value));
    const warnings = await warningsDuring(async () => {
      for (const value of ["secret", "secret too"]) await put("f/port", value);
      const later = await client.follow("f/", { parse: parsePort });
      expect([contentOf(map), contentOf(later)]).to.deep.equal([{ port: 80 }, {}]);
    });
    expect(warnings).to.have.length(2);
    expect(warnings[0]).to.contain('parse threw for the value of "f/port", so the map keeps its last value');
    expect(warnings[1]).to.contain("so it counts as absent");
    for (const warning of warnings) expect(warning).to.match(/: … is no port$/);
    expect(warnings.join()).not.to.contain("secret");
    await client.delete("f/port");
    await cluster.advance(0);
    await put("f/port", "81");
    expect(seen).to.deep.equal([undefined, 81]);
  });

  it("masks the strings of a JSON value in the error of parse, and what JSON.parse quotes", async () => {
    await client.putAll({
      "f/a": '{"port":"secret"}',
      "f/b": '{"user":"ada","password":secret,"host":"db1.example"}',
      "f/c": JSON.stringify({ port: "secret".repeat(500) }),
    });
    const parse = (text: string): number => {
      try {
        return parsePort((JSON.parse(text) as { port: string }).port);
      } catch (cause) {
        throw new Error("bad port", { cause });
      }
    };
    const warnings = await warningsDuring(() => client.follow("f/", { parse }));
    expect(warnings.map((warning) => warning.split("absent: ")[1])).to.deep.equal([
      "bad port: … is no port",
      "bad port: the text is not valid JSON",
      "bad port: …",
    ]);
  });

  it("masks the parts of a value that the error of parse quotes", async () => {
    const cases = [
      ["user: ada\npassword: [hunter2\n", "line 2: password: [hunter2 <", "line 2: … <"],
      ["postgres://ada:hunter2@db/x", "wrong login ada:hunter2", "wrong login …"],
      ['{"apiKey":"sk_live_0123456789"}', "apiKey: got 'sk_live_012...'", "apiKey: got '…...'"],
      ['{"accessCode":4711}', "accessCode is 4711", "accessCode is …"],
      ['{"sk_live_0123456789":{}}', "sk_live_0123456789.role is missing", "….role is missing"],
    ] as const;
    for (const [at, [value, message, masked]] of cases.entries()) {
      await client.put(`${at}/a`, value);
      const warnings = await warningsDuring(() => client.follow(`${at}/`, { parse: () => expect.fail(message) }));
      expect(warnings.map((warning) => warning.split("absent: ")[1])).to.deep.equal([masked]);
    }
  });

  it("causes no unhandled rejection if parse is async", async () => {
    await put("f/port", "none");
    const map = await client.follow("f/", { parse: async (text) => parsePort(text) });
    await cluster.advance("1s");
    expect(String(await failureOf(map.get("port") ?? Promise.resolve()))).to.contain("no port");
  });

  it("rejects a parse that is no function or is misspelt, and still tolerates an index", async () => {
    for (const options of [{ parse: "text" }, { parser: String }, String])
      expect(await failureOf(client.follow("f/", options as never))).to.include({ code: "BAD_REQUEST" });
    await put("f/a", "1");
    const follow: (prefix: string) => ReturnType<typeof client.follow<unknown>> = client.follow.bind(client);
    await warningsDuring(async () => {
      const maps = [
        ...["f/"].map(follow),
        ...Array.from(["f/", "f/"], follow),
        client.follow("f/", { parse: undefined }),
      ];
      for (const map of maps) expect(contentOf(await map)).to.deep.equal({ a: 1 });
    });
  });
});
