/**
 * @module
 * `balsa import` at the limits for keys and values.
 */

import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { createServer, request } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { expect } from "chai";
import { after, before, describe, it } from "mocha";
import { etcdValueBytes } from "../../../src/actors/protocol/config.ts";
import { readSettings } from "../../../src/cli/args/config-file.ts";
import { serveSettings } from "../../../src/cli/args/settings.ts";
import { nodeOptionsOf } from "../../../src/cli/serve/serve-options.ts";
import { type BalsaNode, startNode } from "../../../src/index.ts";
import { callCli } from "../../support/cluster/call-cli.ts";
import { type CliResult, runCli } from "../../support/cluster/run-cli.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";

describe("an import into a node with etcd's port", () => {
  let directory: string;
  let node: BalsaNode;

  before(async () => {
    directory = temporaryDirectory();
    node = await startNode({ etcd: true });
    await node.ready();
  });

  after(async () => {
    await node.close();
  });

  function importInto({ httpUrl }: { httpUrl: string }, values: Record<string, string>): Promise<CliResult> {
    const file = join(directory, "keys.jsonl");
    const lines = Object.entries(values).map(([key, value]) => JSON.stringify({ key, value }));
    writeFileSync(file, lines.join("\n"));
    return callCli(["import", file, "--endpoints", httpUrl]);
  }

  async function putThroughEtcd(bytes: number): Promise<number> {
    const body = JSON.stringify({ key: btoa("e"), value: Buffer.alloc(bytes).toString("base64") });
    const response = await fetch(`${node.etcdUrl}/v3/kv/put`, { method: "POST", body });
    await response.arrayBuffer();
    return response.status;
  }

  it("takes the largest value that this port takes", async () => {
    expect([await putThroughEtcd(etcdValueBytes), await putThroughEtcd(etcdValueBytes + 1)]).to.eql([200, 400]);
    const { code, stderr } = await importInto(node, { largest: "v".repeat(etcdValueBytes) });
    expect(code, stderr).to.equal(0);
    expect(await node.client.getText("largest")).to.have.length(etcdValueBytes);
  });

  it("names the key of a larger value, and the setting", async () => {
    const { code, stderr } = await importInto(node, { larger: "v".repeat(etcdValueBytes + 1) });
    expect(code).to.equal(1);
    expect(stderr).to.match(/"larger" is too large: it has 1572858 bytes, .*--value-bytes-max/);
  });

  it("takes a value that fits a proxy's limit only as raw bytes", async () => {
    const proxy = createServer((incoming, outgoing) => {
      const { method, headers, url } = incoming;
      if (Number(headers["content-length"]) > 200_000) incoming.resume().on("end", () => outgoing.writeHead(413).end());
      else
        incoming.pipe(
          request(`${node.httpUrl}${url}`, { method, headers, agent: false }, (response) =>
            response.pipe(outgoing.writeHead(response.statusCode ?? 502, response.headers)),
          ),
        );
    });
    await once(proxy.listen(0, "127.0.0.1"), "listening");
    try {
      const target = { httpUrl: `http://127.0.0.1:${(proxy.address() as AddressInfo).port}` };
      const quotes = '"'.repeat(190_000);
      const { code, stderr } = await importInto(target, { quotes });
      expect(code, stderr).to.equal(0);
      const item = await node.client.getItem("quotes");
      expect([item?.value.length, item?.version]).to.eql([quotes.length, 1]);
      const rejected = await importInto(target, { first: "1", second: "v".repeat(200_001) });
      expect([rejected.code, await node.client.getText("first")]).to.eql([1, undefined]);
    } finally {
      proxy.close().closeAllConnections();
    }
  });

  it("names a key that is too long, and stores nothing", async () => {
    const { code, stderr } = await importInto(node, { before: "1", ["k".repeat(5_000)]: "2", after: "3" });
    expect(code).not.to.equal(0);
    expect(stderr).to.match(/key "k{200}…" .*4096/);
    expect([await node.client.getText("before"), await node.client.getText("after")]).to.eql([undefined, undefined]);
  });

  it("takes a file from a token that only writes", async () => {
    await using guarded = await startNode({ tokens: "accepted" });
    await guarded.ready();
    const { token } = await guarded.client.tokens.create("writer", { write: ["a"] });
    const file = join(directory, "one.jsonl");
    writeFileSync(file, '{"key":"a","value":"1"}');
    const env = { BALSA_TOKEN: token };
    const { code, stderr } = await callCli(["import", file, "--endpoints", guarded.httpUrl], { env });
    expect([code, await guarded.client.getText("a")], stderr).to.eql([0, "1"]);
  });

  it("keeps a limit that was set, and finds the key within a transaction", async () => {
    await using strict = await startNode({ etcd: true, valueBytesMax: 10 });
    await strict.ready();
    const values = { a: "1", b: "v".repeat(11), c: "3" };
    const fromFile = await importInto(strict, values);
    expect([fromFile.code, await strict.client.getText("a")]).to.eql([1, undefined]);
    expect(fromFile.stderr).to.match(/"b" is too large: it has 11 bytes, .*--value-bytes-max/);
    const stdin = readFileSync(join(directory, "keys.jsonl"));
    const { code, stderr } = await runCli(["import", "--endpoints", strict.httpUrl], { stdin });
    expect(code).to.equal(1);
    expect(stderr).to.match(/key "b": .* has 11 bytes, .*--value-bytes-max/);
  });
});

describe("the value limit of balsa serve", () => {
  function limitOf(flags: Readonly<Record<string, string>>): number {
    const settings = readSettings(serveSettings, { id: "n1", data: "unused", bootstrap: true, ...flags });
    return nodeOptionsOf(settings, () => undefined).valueBytesMax;
  }

  it("rises with --etcd, unless it was set", () => {
    const etcd = "127.0.0.1:2379";
    const limits = [limitOf({}), limitOf({ etcd }), limitOf({ etcd, valueBytesMax: "1MiB" })];
    expect(limits).to.eql([2 ** 20, etcdValueBytes, 2 ** 20]);
  });
});
