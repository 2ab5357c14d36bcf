/**
 * @module
 * `auditPrefixes` on a real node: each way in gives one line for a write.
 */

import { expect } from "chai";
import { before, describe, it } from "mocha";
import { batchType, encodeFrames } from "../../../src/base/batch/frames.ts";
import type { LogFields, LogLine } from "../../../src/base/logger.ts";
import { startCluster } from "../../../src/index.ts";
import { base64 } from "../../support/etcd/method-call.ts";
import { postJson, sharedEtcdNode } from "../../support/etcd/node.ts";
import { untilTrue } from "../../support/until.ts";

describe("a node with audited prefixes", function () {
  this.timeout(60_000);
  const logged: LogLine[] = [];
  const shared = sharedEtcdNode({
    tokens: "accepted",
    auditPrefixes: ["c/", "balsa/queue/audited/"],
    log: (line) => void logged.push(line),
  });
  const tokens = { writer: "", reader: "" };
  const value = "hunter2";

  before(async () => {
    tokens.writer = (await shared.node.client.tokens.create("writer", { read: [""], write: [""] })).token;
    tokens.reader = (await shared.node.client.tokens.create("reader", { read: [""] })).token;
  });

  async function writeEachWay(token: string): Promise<void> {
    const headers = { authorization: `Bearer ${token}` };
    const send = async (method: string, path: string, body: string | Buffer, type = "application/json") => {
      const init = { method, body, headers: { ...headers, "content-type": type } };
      await (await fetch(shared.node.httpUrl + path, init)).arrayBuffer();
    };
    await send("PUT", "/key/c/http", value);
    await send("POST", "/batch", encodeFrames([{ head: "PUT\n/key/c/batch", body: Buffer.from(value) }]), batchType);
    await send("POST", "/txn", JSON.stringify({ then: [{ put: { key: "c/txn", value } }] }));
    await postJson(shared.url, "kv/put", { key: base64("c/etcd"), value: base64(value) }, headers);
    await postJson(shared.url, "kv/put", { key: base64("c/prev"), value: base64(value), prev_kv: true }, headers);
    await postJson(shared.url, "lock/unlock", { key: base64("c/lock") }, headers);
  }

  /** The lines with a caller. A last write shows that all of them have arrived. */
  async function linesDuring(work: () => Promise<unknown>): Promise<LogFields[]> {
    const mark = async (): Promise<LogLine[]> => {
      await shared.node.client.put("c/mark", "");
      await untilTrue("the mark is logged", () => logged.some(({ fields }) => fields["keys"] === '["c/mark"]'));
      return logged.splice(0).filter(({ fields }) => "by" in fields);
    };
    await mark();
    await work();
    const lines = (await mark()).slice(0, -1);
    expect(JSON.stringify(lines)).to.not.include(value);
    return lines.map(({ fields }) => fields);
  }

  const keys = ["http", "batch", "txn", "etcd", "prev", "lock"].map((name) => `["c/${name}"]`);

  it("logs a write through HTTP, a batch, a transaction and etcd's port", async () => {
    const lines = await linesDuring(() => writeEachWay(tokens.writer));
    expect(lines.map((line) => line["keys"])).to.eql(keys);
    for (const line of lines) expect(line).to.include({ by: "token writer", from: "127.0.0.1", outcome: "applied" });
    expect(lines[0]).to.include({ revision: (await shared.node.client.get("c/http"))?.modRevision });
  });

  it("logs each denial once, beyond the rate limit of other denials", async () => {
    const lines = await linesDuring(async () => {
      for (let round = 0; round < 4; round++) await writeEachWay(tokens.reader);
    });
    expect(lines.map((line) => line["keys"])).to.eql([keys, keys, keys, keys].flat());
    for (const line of lines) expect(line).to.include({ by: "token reader", code: "FORBIDDEN" });
  });

  it("logs the denial of a transaction that reads first", async () => {
    const then = [{ range: { prefix: "c/" } }, { delete: { prefix: "c/old/" } }];
    const { token } = await shared.node.client.tokens.create("outsider", { read: ["x/"] });
    const init = { method: "POST", body: JSON.stringify({ then }), headers: { authorization: `Bearer ${token}` } };
    const lines = await linesDuring(async () => await (await fetch(`${shared.node.httpUrl}/txn`, init)).text());
    expect(lines.map(({ code, keys }) => [code, keys])).to.eql([["FORBIDDEN", '[{"prefix":"c/old/"}]']]);
  });

  it("denies an item before it parses the body, and logs that denial, but no malformed body", async () => {
    const add = async (token: string): Promise<number> => {
      const init = { method: "POST", body: "{", headers: { authorization: `Bearer ${token}` } };
      const response = await fetch(`${shared.node.httpUrl}/queue/audited/items?id=a`, init);
      await response.text();
      return response.status;
    };
    const lines = await linesDuring(async () =>
      expect([await add(tokens.reader), await add(tokens.writer)]).to.eql([403, 400]),
    );
    expect(lines.map(({ code }) => code)).to.eql(["FORBIDDEN"]);
    expect(lines[0]?.["keys"]).to.include("balsa/queue/audited/item/a");
  });

  it("logs the app's own writes", async () => {
    const { client } = shared.node;
    const lines = await linesDuring(() => Promise.all([client.increment("c/count"), client.put("other", value)]));
    expect(lines).to.have.length(1);
    expect(lines[0]).to.include({ from: "local", keys: '["c/count"]' });
  });
});

describe("startCluster with audited prefixes", function () {
  this.timeout(60_000);

  it("logs a write only on the node that receives it, also if that forwards it", async () => {
    const lines: string[] = [];
    await using cluster = await startCluster({
      nodes: 2,
      auditPrefixes: ["c/"],
      log: (id, { fields }) => {
        if ("keys" in fields) lines.push(`${id} ${fields["keys"]} ${fields["revision"]}`);
      },
    });
    for (const { id, client } of cluster.nodes) await client.put(`c/${id}`, "");
    await untilTrue("both writes are logged", () => lines.length >= 2);
    expect(lines).to.have.members(['n1 ["c/n1"] 1', 'n2 ["c/n2"] 2']);
  });
});
