/**
 * @module
 * Keys with `expires` on a real node: through the client, HTTP and the command line, and in exports and backups.
 */

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { after, before, describe, it } from "mocha";
import { saveBackup } from "../../../src/cluster/backup/save-backup.ts";
import { restoreCluster } from "../../../src/cluster/offline/restore.ts";
import { type BalsaClient, type Cluster, startCluster, startNode } from "../../../src/index.ts";
import { callCli } from "../../support/cluster/call-cli.ts";
import { runCli } from "../../support/cluster/run-cli.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";
import { until } from "../../support/until.ts";

const text = "2999-01-31T12:00:00.000Z";
const expires = new Date(text);

describe("expires", function () {
  this.timeout(60_000);
  let cluster: Cluster;
  let client: BalsaClient;
  let url = "";
  let directory = "";

  before(async () => {
    cluster = await startCluster({ nodes: 1 });
    ({ client } = cluster);
    url = String((await cluster.leader()).httpUrl).replace(/\/$/, "");
    directory = temporaryDirectory();
  });

  after(async () => {
    await cluster.close();
  });

  const expiryOf = async (key: string): Promise<Date | undefined> => (await client.getItem(key))?.expires;

  it("is shown by every read, until a put without it", async () => {
    await client.put("shown/a", "1", { expires });
    const { results } = await client.txn({
      then: [{ put: { key: "shown/b", value: "2", expires } }, { get: { key: "shown/b" } }],
    });
    expect(results).to.have.deep.nested.property("[1].get.expires", expires);
    expect(await client.get("shown/a")).to.deep.include({ expires });
    const listed: unknown[] = [];
    for await (const item of client.list({ prefix: "shown/" })) listed.push([item.expires, item.lease]);
    expect(listed).to.deep.equal([
      [expires, null],
      [expires, null],
    ]);
    await client.put("shown/a", "3");
    expect(await client.getItem("shown/a")).to.not.have.property("expires");
  });

  it("deletes the key no sooner than its time, which watches and history show", async () => {
    await using watch = client.watch({ key: "soon" }, { previous: true });
    const soon = new Date(Date.now() + 300);
    const { revision } = await client.put("soon", "1", { expires: soon });
    const seen: unknown[] = [];
    for await (const change of watch) {
      seen.push([change.kind, (change.kind === "put" ? change.item : change.previous)?.expires]);
      if (change.kind === "delete") break;
    }
    expect(Date.now()).to.be.at.least(soon.getTime());
    expect(seen).to.deep.equal([
      ["put", soon],
      ["delete", soon],
    ]);
    expect(await client.getItem("soon", { revision })).to.deep.include({ expires: soon });
  });

  it("accepts a time in the past", async () => {
    await client.put("past", "1", { expires: new Date(-1) });
    await until("the deletion", async () => ((await client.get("past")) === undefined ? true : undefined));
  });

  it("is set by the increment that creates the key, and kept by increment and update", async () => {
    await client.increment("count", 1, { expires });
    await client.increment("count", 1, { expires: new Date(0) });
    expect(await client.update<number>("count", (count = 0) => count * 10)).to.equal(20);
    expect(await expiryOf("count")).to.deep.equal(expires);
  });

  it("takes a time with a zone over HTTP, and rejects anything else", async () => {
    const put = (query: string, headers = {}): Promise<Response> =>
      fetch(`${url}/key/http?${query}`, { method: "PUT", body: "1", headers });
    for (const query of [
      "",
      "30s",
      "2999-01-31",
      "2999-02-30T00:00:00Z",
      `${text}&ttl=5s`,
      `${text}&lease=128`,
      `${text}&keep-expiry`,
    ])
      expect(await (await put(`expires=${query}`)).json(), query).to.include({ code: "BAD_REQUEST" });
    expect(await (await put("expires=2999-01-31T13:00:00+01:00")).text()).to.include("%2B");
    const body = JSON.stringify({ then: [{ put: { key: "http", value: "1", expires: text, ttl: "5s" } }] });
    expect(await (await fetch(`${url}/txn`, { method: "POST", body })).text()).to.include("exclude each other");
    expect(await client.get("http")).to.equal(undefined);
    const { modRevision } = await client.put("http", "0");
    const response = await put("expires=2999-01-31T13:00:00%2B01:00", { "if-match": `"0", "${modRevision}"` });
    expect(response.status).to.equal(204);
    expect(await expiryOf("http")).to.deep.equal(expires);
  });

  it("is set on the command line, and survives export and import", async () => {
    const env = { BALSA_ENDPOINTS: url };
    expect(await callCli(["put", "cli", "1", "--expires", text], { env })).to.include({ code: 0 });
    const { stdout } = await callCli(["export", "cli"], { env });
    await client.delete("cli");
    expect(await runCli(["import"], { env, stdin: stdout })).to.include({ code: 0 });
    expect(await expiryOf("cli")).to.deep.equal(expires);
  });

  it("survives a backup, and the restored cluster deletes the key", async () => {
    const [backup, data] = [join(directory, "backup"), join(directory, "n1")];
    const soon = new Date(Date.now() + 1500);
    await client.put("saved/late", "1", { expires });
    await client.put("saved/soon", "1", { expires: soon });
    await saveBackup(backup, () => client.snapshot());
    expect(readFileSync(backup, "latin1")).to.match(/^balsa backup 6\n/);
    const ignore = (): void => undefined;
    await restoreCluster({ backup, data, nodeId: "n1", withTokens: false, onRead: ignore, onVerified: ignore });
    await using node = await startNode({ id: "n1", data, begin: { kind: "continue" }, tickMs: 50 });
    await node.ready();
    await until("the deletion", async () => ((await node.client.get("saved/soon")) === undefined ? true : undefined));
    expect(await node.client.getItem("saved/late")).to.deep.include({ expires });
    expect(await callCli(["snapshot", "restore", backup, "--into", url, "--prefix", "copy/"])).to.include({ code: 0 });
    expect(await expiryOf("copy/saved/late")).to.deep.equal(expires);
  });
});
