/**
 * @module
 * `balsa cache` on a real node: what it prints, and its exit codes.
 */

import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { expect } from "chai";
import { after, before, describe, it } from "mocha";
import { saveBackup } from "../../../src/cluster/backup/save-backup.ts";
import { type BalsaNode, startNode } from "../../../src/index.ts";
import { scanBackup } from "../../../src/storage/snapshot/backup-state.ts";
import { callCli } from "../../support/cluster/call-cli.ts";
import { runCli } from "../../support/cluster/run-cli.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";

describe("balsa cache", () => {
  let node: BalsaNode;
  let url = "";
  let loads = 0;
  const origin = createServer((_, response) =>
    response.writeHead(200, { "cache-control": "no-store", "content-type": "text/plain" }).end(String(++loads)),
  );

  before(async () => {
    await once(origin.listen(0, "127.0.0.1"), "listening");
    url = `http://127.0.0.1:${(origin.address() as AddressInfo).port}/`;
    node = await startNode({ cacheOrigins: [url], caches: { own: (key) => `${key}!` } });
    await node.ready();
  });

  after(async () => {
    await node.close();
    origin.close();
  });

  async function run(...args: string[]): Promise<{ code: number | null; out: string; err: string }> {
    // One subcommand shows that the process exits.
    const cli = args[0] === "forget" ? runCli : callCli;
    const { code, stdout, stderr } = await cli(["cache", ...args], { env: { BALSA_ENDPOINTS: node.httpUrl } });
    return { code, out: stdout.toString(), err: stderr };
  }

  it("creates a group, reads through it, shows it and deletes it", async () => {
    await node.client.put("users/ann", "Ann");
    const options = ["--prefix", "users/", "--bytes-max", "1MiB", "--ttl", "5m"];
    expect(await run("put", "users", ...options)).to.deep.equal({ code: 0, out: "OK\n", err: "" });
    expect((await run("get", "users", "ann")).out).to.equal("Ann");
    const shown: unknown = JSON.parse((await run("show", "users")).out);
    expect(shown).to.deep.include({ bytesMax: 2 ** 20, ttl: "5m", source: { store: { prefix: "users/" } }, loads: 1 });
    expect((await run("list")).out).to.match(/^own hits=0 .*\nusers hits=0 misses=1 loads=1 /);
    expect((await run("remove", "users")).out).to.equal("OK\n");
    const gone = await run("get", "users", "ann");
    expect([gone.code, gone.err]).to.deep.equal([1, "balsa: NO_SUCH_GROUP: no such group: users\n"]);
  });

  it("creates a group that uses the origin's headers, and whose backup needs cluster version 5", async () => {
    const directory = temporaryDirectory();
    expect((await run("put", "web", "--origin", url, "--follow-cache-control", "--pass-content-type")).code).to.equal(
      0,
    );
    try {
      const web = node.client.cache("web");
      expect([await web.getText("a"), await web.getText("a")]).to.deep.equal(["1", "2"]);
      expect((await web.getWithType("a"))?.contentType).to.equal("text/plain");
      const backup = join(directory, "backup");
      await saveBackup(backup, () => node.client.snapshot());
      expect((await scanBackup(backup, false, () => undefined)).clusterVersion).to.equal(5);
    } finally {
      await node.client.caches.delete("web");
    }
  });

  it("invalidates a key", async () => {
    expect((await run("get", "own", "a")).out).to.equal("a!");
    expect((await run("forget", "own", "a", "-o", "json")).out).to.equal('{"group":"own","key":"a"}\n');
  });

  it("exits 1 for what the source does not have, and 2 for wrong usage", async () => {
    expect((await run("put", "all", "--prefix", "")).code).to.equal(0);
    const missing = await run("get", "all", "nobody");
    expect([missing.code, missing.err]).to.match(/^1,balsa: KEY_NOT_FOUND/);
    expect((await run("put", "g")).err).to.include("--prefix");
    expect((await run("put", "g")).code).to.equal(2);
    expect((await run("put", "g", "--prefix", "a", "--bytes-max", "much")).code).to.equal(2);
    expect((await run("put", "g", "--origin", "http://127.0.0.1:1/")).err).to.include("--cache-origin");
    await node.client.caches.delete("all");
  });
});
