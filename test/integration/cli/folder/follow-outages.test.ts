/**
 * @module
 * `balsa follow` through the faults of a cluster with TLS, with a token that may only read.
 */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { after, before, describe, it } from "mocha";
import { secretCaPem } from "../../../../src/base/tls/secret-credentials.ts";
import { type Cluster, startCluster, startNode } from "../../../../src/index.ts";
import { skipOnWindows, symbolicLinks } from "../../../support/host/platform.ts";
import { temporaryDirectory } from "../../../support/host/temporary.ts";
import { filesIn, starter } from "./running.ts";

const secret = `balsa-secret-${"ab".repeat(32)}`;
const long = { timeoutMs: 60_000 };

describe("balsa follow, while its cluster fails", function () {
  this.timeout(240_000);
  let cluster: Cluster;
  let root = "";
  let access = {};
  const start = starter(() => cluster.nodes.map(({ httpUrl }) => httpUrl).join());

  before(async function () {
    skipOnWindows(this, symbolicLinks);
    root = temporaryDirectory();
    cluster = await startCluster({ nodes: 3, secret });
    writeFileSync(join(root, "ca.crt"), await secretCaPem(secret));
    const { token } = await cluster.client.tokens.create("reader", { read: ["c/"] });
    access = { BALSA_TOKEN: token, BALSA_TLS_CA: join(root, "ca.crt") };
  });

  after(async () => {
    await cluster?.close();
  });

  it("exits 1 if its first read is denied, where exec exits 125", async () => {
    const followed = await start(["follow", "other/", "--", "true"], access).exited;
    const executed = await start(["exec", "other/", "--", "true"], access).exited;
    expect([followed.code, executed.code]).to.deep.equal([1, 125]);
    for (const { stderr } of [followed, executed]) expect(stderr).to.match(/FORBIDDEN.*balsa token whoami/s);
  });

  it("ends with the newest keys after a leader's kill, a compaction, and a restart of all nodes", async () => {
    const directory = join(root, "settings");
    const ids = cluster.nodes.map(({ id }) => id);
    const running = start(["follow", "c/", "--dir", directory], access);
    const expectDelivery = async (value: string): Promise<void> => {
      await running.prints(`delivered ${value} key`);
      expect(filesIn(join(directory, "current/"))).to.include({ [value]: "v\n" });
    };
    const put = (value: string) => cluster.client.put(`c/${value}`, "v", long);
    await put("1");
    await expectDelivery("1");

    const leader = await cluster.leader();
    await leader.crash();
    await put("2");
    await expectDelivery("2");

    // While the process is stopped, its connections break, and the history that it needs goes.
    running.process.kill("SIGSTOP");
    for (const id of ids) await cluster.node(id).crash();
    await Promise.all(ids.map((id) => cluster.restart(id)));
    await put("3");
    await cluster.client.compact((await cluster.client.put("other", "", long)).revision, long);
    running.process.kill("SIGCONT");
    await expectDelivery("3");

    for (const id of ids) await cluster.node(id).crash();
    await Promise.all(ids.map((id) => cluster.restart(id)));
    await put("4");
    await expectDelivery("4");
    expect(await running.stop()).to.equal(0);
  });

  it("waits for its cluster at the start, and follows another that replaces it", async () => {
    const gone = await startNode();
    await gone.close();
    const http = new URL(gone.httpUrl).host;
    const directory = join(root, "replaced");
    const running = start(["follow", "c/", "--dir", directory, "--endpoints", http, "--timeout-ms", "500"]);
    await running.prints("the folder cannot be read");
    for (const [at, key] of ["old", "new"].entries()) {
      await using node = await startNode({ http });
      await node.client.put(`c/${key}`, "v", long);
      await running.prints("delivered 1 key", at + 1);
      expect(filesIn(join(directory, "current/"))).to.deep.equal({ [key]: "v\n" });
    }
  });
});
