/**
 * @module
 * Cache groups backed by the store, which are always as fresh as the node's own state.
 */

import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import type { Operation } from "../../../../src/kv/command.ts";
import { problemOf } from "../../../support/server/client.ts";
import { CacheCluster, type CacheNode } from "./support.ts";

describe("http: a cache group over the store", () => {
  let cluster: CacheCluster;
  let node: CacheNode;
  let sequence = 0;

  const apply = (operation: Operation): void => {
    node.backend.state.apply({ origin: 1, sequence: ++sequence, operation });
  };
  const put = (key: string, value: string): void =>
    apply({ kind: "put", key: Buffer.from(key), value: Buffer.from(value), leaseId: 0, condition: { kind: "none" } });

  beforeEach(async () => {
    cluster = new CacheCluster();
    node = await cluster.addNode();
    cluster.documents.put("g", { source: { store: { prefix: "p/" } } });
  });

  afterEach(() => cluster.close());

  it("serves the store's value under the prefix, with its revision", async () => {
    put("p/a", "1");
    const { status, headers, body } = await node.get("g/a");
    expect([status, body.toString(), headers["balsa-revision"]]).to.deep.equal([200, "1", "1"]);
    expect(await node.text("g/a")).to.equal("1");
    expect(await node.counts("g")).to.include({ hits: 1, misses: 1, loads: 1, entries: 1, bytes: 2 });
  });

  it("never serves a stale value", async () => {
    for (const value of ["1", "2", "3"]) {
      put("p/a", value);
      expect(await node.text("g/a")).to.equal(value);
    }
    apply({ kind: "delete", key: Buffer.from("p/a"), condition: { kind: "none" } });
    expect(problemOf(await node.get("g/a")).code).to.equal("KEY_NOT_FOUND");
    put("p/a", "1");
    expect(await node.text("g/a")).to.equal("1");
  });

  it("keeps a value cached while other keys change", async () => {
    put("p/a", "1");
    await node.get("g/a");
    put("p/b", "2");
    const { body, headers } = await node.get("g/a");
    expect([body.toString(), headers["balsa-revision"]]).to.deep.equal(["1", "2"]);
    expect(await node.counts("g")).to.include({ hits: 1, misses: 1, loads: 1 });
  });

  it("accepts keys of any bytes, but none that the store would reject", async () => {
    apply({
      kind: "put",
      key: Buffer.from([0x70, 0x2f, 0xff, 0x2f]),
      value: Buffer.from("bytes"),
      leaseId: 0,
      condition: { kind: "none" },
    });
    expect(await node.text("g/%ff%2F")).to.equal("bytes");
    expect(await node.text("g/%ff/")).to.equal("bytes");
    expect((await node.get(`g/${"k".repeat(4_095)}`)).status).to.equal(400);
  });

  it("needs no invalidation on other nodes", async () => {
    await cluster.addFrozen("n2");
    expect((await node.forget("g/a")).status).to.equal(204);
  });

  it("rejects paths without a group or a key, and unknown groups", async () => {
    for (const path of ["", "g", "g/", "/a"]) {
      const problem = problemOf(await node.get(path));
      expect([problem.status, problem.code, problem.detail], path).to.deep.equal([400, "BAD_REQUEST", "bad request"]);
    }
    const problem = problemOf(await node.get("n%C3%B6/a"));
    expect([problem.status, problem.code, problem.detail]).to.deep.equal([404, "NO_SUCH_GROUP", "no such group: nö"]);
    expect((await node.get("g/%zz")).status).to.equal(400);
    expect((await node.get("g/a?x=1")).status).to.equal(400);
  });
});
