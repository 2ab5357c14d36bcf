/**
 * @module
 * Reads of ranges with overdue keys, at a node whose leader never reaches those keys by itself.
 */

import { once } from "node:events";
import { createServer } from "node:http";
import { type AddressInfo, connect } from "node:net";
import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { StoreCache } from "../../../../../src/adapters/cache/index.ts";
import { hasSucceeded, keysIn } from "../../../../../src/client/api/transaction.ts";
import { BalsaClient, textOf } from "../../../../../src/client/index.ts";
import { dueKeysBacklog } from "../../../../../src/server/service/ranges/due-keys.ts";
import { encodeCommand } from "../../../../../src/storage/format/command.ts";
import { sendRequest } from "../../../../support/server/client.ts";
import { FakeNode } from "../../../../support/server/fake-node.ts";
import { until, untilTrue } from "../../../../support/until.ts";

/** Times that this node's clock has passed. The tests set the leader's. */
const [early, late] = [new Date("2001-01-01"), new Date("2002-01-01")];
const future = new Date("2999-01-01");
const range = { prefix: "p/" };

describe("a range with overdue keys", () => {
  let node: FakeNode;
  let client: BalsaClient;

  beforeEach(async () => {
    node = await FakeNode.start();
    node.markFresh(-3_600_000);
    setLeaderClock(early);
    client = new BalsaClient({ endpoints: [`http://127.0.0.1:${node.port}`] });
    await put({ "p/a": early, "p/b": undefined, "p/c/1": early, "p/d/1": early, "p/d/2": future, "p/e": late });
  });

  afterEach(async () => {
    client.close();
    await node.stop();
    expect(node.failures).to.deep.equal([]);
  });

  const live = ["p/b", "p/d/2", "p/e"];
  const setLeaderClock = (time: Date): void => node.counters.set("leaderWallMs", time.getTime());
  const namesOf = (items: readonly { key: Uint8Array }[]): string[] => items.map(({ key }) => textOf(key));
  const listed = async (options = {}): Promise<string[]> => namesOf((await client.keysPage(range, options)).items);
  const deletions = (): number => node.sentToRaft.filter(({ kind }) => kind === "expireRequest").length;

  async function put(expiries: Record<string, Date | undefined>, value = ""): Promise<void> {
    await client.txn({ then: Object.entries(expiries).map(([key, expires]) => ({ put: { key, value, expires } })) });
  }

  async function streamed(from: BalsaClient, options = {}): Promise<string[]> {
    const names: string[] = [];
    for await (const { key } of from.keys(range, options)) names.push(textOf(key));
    return names;
  }

  async function putBacklog(prefix: string): Promise<void> {
    for (let from = 0; from <= dueKeysBacklog; from += 1000)
      await put(Object.fromEntries(Array.from({ length: 1000 }, (_, at) => [`${prefix}${from + at}`, early])));
  }

  it("lacks them in pages, streams, folders, counts, transactions and new maps, which write nothing", async () => {
    const { items, folders } = await client.keysPage(range, { delimiter: "/" });
    const map = await client.follow("p/", { parse: String });
    map.close();
    expect(await listed()).to.deep.equal(live);
    expect(await listed({ order: "desc" })).to.deep.equal(live.toReversed());
    expect(await streamed(client, { limit: 2 })).to.deep.equal(["p/b", "p/d/2"]);
    expect([namesOf(items), folders?.map((folder) => textOf(folder))]).to.deep.equal([["p/b", "p/e"], ["p/d/"]]);
    const { results } = await client.txn({ then: [{ range: { ...range, limit: 2 } }] });
    expect(namesOf(keysIn(results?.[0]))).to.deep.equal(["p/b", "p/d/2"]);
    const counted = await sendRequest(node.port, "GET", "/count?prefix=p/&folders=c/,d/,e&suffix=2");
    expect(JSON.parse(String(counted.body))).to.deep.include({ counts: [0, 1, 0] });
    expect([await client.count(range), map.size, node.view.revision(), deletions()]).to.deep.equal([3, 3, 1, 0]);
  });

  for (const [when, before, expected] of [
    ["the first read", [], 1],
    ["a later read", ["a"], 2],
  ] as const)
    it(`lacks them in tx.list as ${when}, although each run finds new ones`, async () => {
      setLeaderClock(late);
      let runs = 0;
      const seen = await client.transact(async (tx) => {
        await put({ [`p/new/${++runs}`]: early });
        for (const key of before) await tx.get(key);
        tx.put("mark", "");
        return namesOf(await tx.list(range));
      });
      expect([seen, runs, await client.getText("mark")]).to.deep.equal([["p/b", "p/d/2"], expected, ""]);
    });

  it("lacks them in its compare, which a write has them deleted for", async () => {
    setLeaderClock(late);
    const compares = [{ range, count: 2, modRevisionMax: 1 }];
    expect([(await client.txn({ if: compares })).succeeded, deletions()]).to.deep.equal([true, 0]);
    expect(await client.txn({ if: compares, then: [{ delete: { key: "a" } }] })).to.include({ succeeded: true });
  });

  describe("in a compare that leaves out keys which this node's clock has not passed", () => {
    const seats = { prefix: "seats/" };
    const expiry = new Date("2998-01-01");
    const stored = (): Promise<number> => client.count(seats, { level: "stale" });

    /** The leader deletes the requested keys that expire by `time`. */
    function expireBy(time: Date): void {
      node.onMessage = (message) => {
        if (message.kind !== "expireRequest") return false;
        const operation = { kind: "keysExpire", wallTime: time.getTime(), keys: message.keys } as const;
        const command = encodeCommand({ origin: 0, sequence: Number.MAX_SAFE_INTEGER, operation });
        node.applyNow({ kind: "propose", proposalId: 0, commands: [command] });
        return false;
      };
    }

    // With 1024 compares, the transaction has no capacity for a further one.
    for (const compares of [1, 1024]) {
      const absent = { key: "absent", target: "version", op: "=", operand: 0 } as const;
      const commits = async (count: number, modRevisionMax = 2): Promise<boolean> => {
        const compare = { range: seats, count, modRevisionMax, expiredBy: expiry.getTime() };
        const inner = { if: [...Array(compares - 1).fill(absent), compare], then: [{ delete: { key: "a" } }] };
        return hasSucceeded((await client.txn({ then: [{ txn: inner }] })).results?.[0]);
      };

      it(`has the leader delete them before a write commits, with ${compares} compares`, async () => {
        await put({ "seats/ada": undefined, "seats/bob": expiry });
        expireBy(expiry);
        expect([await commits(1), await stored(), await commits(1)]).to.deep.equal([compares === 1, 1, true]);
      });

      it(`fails, and deletes nothing, if the leader's clock has not passed them, with ${compares} compares`, async () => {
        await put({ "seats/ada": undefined, "seats/bob": expiry });
        expect([await commits(1), await stored()]).to.deep.equal([false, 2]);
        await client.delete("seats/ada");
        expect([await commits(1), await commits(0), await stored()]).to.deep.equal([false, false, 1]);
      });

      for (const listedAt of [2, 3])
        it(`fails if one is applied after the search, with ${compares} compares of revision ${listedAt}`, async () => {
          await put({ "seats/ada": undefined });
          const key = Buffer.from("seats/bob");
          const bob = { kind: "put", key, value: key, leaseId: 0, ttlMs: 0, expiresAt: expiry.getTime() } as const;
          const success = [
            bob,
            ...(listedAt === 3 ? [{ kind: "delete", key: Buffer.from("seats/ada") } as const] : []),
          ];
          const operation = { kind: "txn", transaction: { compares: [], success, failure: [] } } as const;
          node.onMessage = ({ kind }) => {
            const command = encodeCommand({ origin: 0, sequence: Number.MAX_SAFE_INTEGER, operation });
            if (kind === "propose") node.applyNow({ kind: "propose", proposalId: 0, commands: [command] });
            return false;
          };
          expect(await commits(1, listedAt)).to.equal(false);
        });
    }
  });

  it("keeps a key that only the leader's clock has passed", async () => {
    setLeaderClock(future);
    expect([await listed(), await client.count(range)]).to.deep.equal([["p/b", "p/d/2"], 2]);
  });

  it("has them for a stale read and a given revision", async () => {
    const sizes = async (options = {}) => [(await listed(options)).length, await client.count(range, options)];
    expect([...(await sizes({ level: "stale" })), ...(await sizes({ revision: 1 }))]).to.deep.equal([6, 6, 6, 6]);
  });

  for (const delimiter of [undefined, "|"]) {
    it(`lists a key that is renewed between two pages${delimiter ? " with folders" : ""}`, async () => {
      const { cursor } = await client.keysPage(range, { limit: 1, delimiter });
      await put({ "p/e": future, "p/d/1": future });
      setLeaderClock(late);
      expect(await listed({ cursor, delimiter })).to.deep.equal(["p/d/2", "p/e"]);
    });
  }

  it("gives no cursor if only overdue keys follow", async () => {
    setLeaderClock(late);
    expect(await client.keysPage(range, { limit: 2 })).to.not.have.property("cursor");
  });

  it("resumes a stream with the time in its header", async () => {
    const headers = { accept: "application/x-ndjson" };
    const first = await sendRequest(node.port, "GET", "/keys", { headers });
    setLeaderClock(late);
    const query = `revision=1&expired-by=${String(first.headers["balsa-expired-by"])}`;
    expect(String((await sendRequest(node.port, "GET", `/keys?${query}`, { headers })).body)).to.equal(
      String(first.body),
    );
  });

  it("resumes the client's broken stream without the same keys", async () => {
    const targets: string[] = [];
    await using proxy = createServer(({ url = "", headers }, response) => {
      const isFirst = targets.push(url) === 1;
      void sendRequest(node.port, "GET", url, { headers: { accept: String(headers.accept) } }).then((reply) => {
        setLeaderClock(late);
        const body = isFirst ? reply.body.subarray(0, reply.body.indexOf("\n") + 1) : reply.body;
        response.writeHead(reply.status, reply.headers).end(body);
      });
    });
    await once(proxy.listen(0, "127.0.0.1"), "listening");
    const behind = new BalsaClient({ endpoints: [`http://127.0.0.1:${(proxy.address() as AddressInfo).port}`] });
    const keys = await streamed(behind).finally(() => behind.close());
    expect([keys, targets.length]).to.deep.equal([live, 2]);
  });

  it("leaves a map right whether a hidden key is then renewed or deleted", async () => {
    const map = await client.follow("p/", { parse: String });
    await client.get("p/c/1");
    await put({ "p/a": future });
    await untilTrue("the map has the renewed key", () => map.has("a"));
    map.close();
    expect([...map.keys()].sort()).to.deep.equal(["a", "b", "d/2", "e"]);
  });

  for (const value of ["", "x".repeat(1000)]) {
    it(`repeats a count across changes, with values of ${value.length} bytes`, async () => {
      const many = Object.fromEntries(Array.from({ length: 40 }, (_, at) => [`p/many/${at}`, early]));
      const steps: readonly (readonly [() => unknown, number])[] = [
        [() => undefined, 3],
        [() => put({ "p/a": future }, value), 4],
        [() => put({ "p/b": new Date(0), "p/new": early, q: early }, value), 3],
        [() => client.deleteRange({ prefix: "p/c/" }), 3],
        [() => put(many, value), 3],
        [() => put({ "p/soon": new Date(early.getTime() + 1) }, value), 4],
        [() => setLeaderClock(new Date(early.getTime() + 1)), 3],
        [() => setLeaderClock(late), 2],
        [() => setLeaderClock(early), 4],
      ];
      for (const [at, [change, count]] of steps.entries()) {
        await change();
        expect([at, await client.count(range)]).to.deep.equal([at, count]);
      }
    });
  }

  it("repeats a count of an unchanged range without reading a row", async () => {
    await put(Object.fromEntries(Array.from({ length: 200 }, (_, at) => [`p/many/${at}`, undefined])));
    await client.count(range);
    const { seeks } = node.view;
    expect([await client.count(range), node.view.seeks]).to.deep.equal([203, seeks]);
  });

  it("lists and counts through a backlog", async () => {
    await putBacklog("p/a/");
    const { results } = await client.txn({ then: [{ range: { ...range, limit: 1 } }] });
    expect([await listed({ limit: 1 }), namesOf(keysIn(results?.[0]))]).to.deep.equal([["p/b"], ["p/b"]]);
    expect([await client.count(range), await client.count(range), deletions()]).to.deep.equal([3, 3, 0]);
  });

  describe("in a transaction that writes", () => {
    const first = { then: [{ put: { key: "mark", value: "first" } }, { range: { ...range, limit: 1 } }] };
    const firstKey = async (): Promise<string[]> => namesOf(keysIn((await client.txn(first)).results?.[1]));

    it("has them deleted first, and no key outside the range", async () => {
      await put({ q: early });
      expect(await firstKey()).to.deep.equal(["p/b"]);
      expect(await client.count({ prefix: "q" }, { level: "stale" })).to.equal(1);
    });

    it("has them deleted beside a backlog elsewhere", async () => {
      await putBacklog("q/");
      expect(await firstKey()).to.deep.equal(["p/b"]);
    });

    it("is rejected during a backlog of its own, unless only this node's clock has passed those keys", async () => {
      await putBacklog("p/a/");
      const rejected = await sendRequest(node.port, "POST", "/txn", { body: JSON.stringify(first) });
      expect([rejected.status, await client.get("mark")]).to.deep.equal([503, undefined]);
      setLeaderClock(new Date(1));
      expect(await firstKey()).to.deep.equal(["p/a"]);
    });

    it("shares its search for a backlog with the transactions that wait behind it, and would meet it", async () => {
      await putBacklog("p/a/");
      await put(Object.fromEntries(Array.from({ length: 200 }, (_, at) => [`p/z/${at}`, undefined])));
      const last = { then: [{ put: { key: "mark", value: "" } }, { range: { ...range, limit: 1, order: "desc" } }] };
      const other = { then: [{ put: { key: "other", value: "" } }, { range: { prefix: "q/" } }] };
      const requests = [...Array(8).fill(first), other, last].map((body) => JSON.stringify(body));
      const socket = connect(node.port, "127.0.0.1");
      // One write, so that all arrive before the first is rejected.
      socket.write(
        requests
          .map((body) => `POST /txn HTTP/1.1\r\nHost: localhost\r\nContent-Length: ${body.length}\r\n\r\n${body}`)
          .join(""),
      );
      let text = "";
      const statuses = (): string[] => text.match(/(?<=HTTP\/1\.1 )\d+/g) ?? [];
      for await (const chunk of socket) {
        text += String(chunk);
        if (statuses().length === requests.length) break;
      }
      expect(statuses()).to.deep.equal([...Array(8).fill("503"), "200", "200"]);
      expect(node.sentToRaft.filter(({ kind }) => kind === "readIndex")).to.have.length(1);
    });

    it("is not overtaken by a later write", async () => {
      await Promise.all([client.txn(first), client.put("mark", "second")]);
      expect(await client.getText("mark")).to.equal("second");
    });
  });

  it("drops a key from a StoreCache at its expiry, without a deletion", async () => {
    await using cache = new StoreCache({ client, ...range });
    await until("the cache follows the store", () => cache.get("b").then(() => cache.counts.entries > 0 || undefined));
    await cache.put("soon", "", { expires: "300ms" });
    await until("the key is gone", async () => (await cache.get("soon")) === undefined || undefined);
    expect(deletions()).to.equal(1);
  });
});
