import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { type IncomingMessage } from "node:http";
import { join } from "node:path";
import { expect } from "chai";
import { afterEach, beforeEach, it } from "mocha";
import { readBackup } from "../../../../../src/storage/backup/backup-file.ts";
import { temporaryDirectory } from "../../../../support/host/temporary.ts";
import { problemOf, sendRequest } from "../../../../support/server/client.ts";
import { describeEachMode, startRequest } from "../../../../support/server/connection-modes.ts";
import { FakeNode } from "../../../../support/server/fake-node.ts";

const value = "v".repeat(10_000);

describeEachMode("http: GET /snapshot", () => {
  let node: FakeNode;
  let directory = "";

  beforeEach(async () => {
    directory = temporaryDirectory();
    node = await FakeNode.start();
  });

  afterEach(async () => {
    await node.stop();
    expect(node.failures).to.deep.equal([]);
  });

  async function fill(keys: number): Promise<void> {
    for (let from = 0; from < keys; from += 100) {
      const pairs = Array.from({ length: 100 }, (_, at) => [`k/${String(from + at).padStart(5, "0")}`, value]);
      await sendRequest(node.port, "POST", "/key", { body: JSON.stringify(Object.fromEntries(pairs)) });
    }
  }

  /** Starts a download without reading its body. */
  async function open(): Promise<IncomingMessage> {
    const sent = startRequest({ host: "127.0.0.1", port: node.port, path: "/snapshot", agent: false }).end();
    sent.on("error", () => undefined);
    const [response]: IncomingMessage[] = await once(sent, "response");
    if (response === undefined) throw new Error("no response came");
    return response.on("error", () => undefined);
  }

  async function until(condition: () => boolean): Promise<void> {
    for (const deadline = performance.now() + 10_000; !condition();) {
      if (performance.now() > deadline) throw new Error("the condition did not come true in time");
      await sendRequest(node.port, "GET", "/livez");
    }
  }

  it("is a complete backup of one revision while writes continue", async () => {
    await fill(900);
    await sendRequest(node.port, "PUT", "/key/with-lease?ttl=30s", { body: "1" });
    const response = await open();
    expect([response.statusCode, response.headers["balsa-revision"]]).to.deep.equal([200, "10"]);
    expect(response.headers["content-disposition"]).to.equal('attachment; filename="backup-10.balsa"');
    await sendRequest(node.port, "PUT", "/key/k/new", { body: "later" });
    await sendRequest(node.port, "DELETE", "/keys?prefix=k/");
    const path = join(directory, "backup");
    writeFileSync(path, Buffer.concat(await response.toArray()));
    const names: string[] = [];
    const read = await readBackup(path, (block) => {
      if (block.kind === "keys") names.push(...block.keys.map(({ key }) => Buffer.from(key).toString()));
    });
    expect(read).to.deep.include({ clusterId: "c1", revision: 10, keys: 901, leases: 1 });
    expect([names[0], names[899], names[900]]).to.deep.equal(["k/00000", "k/00899", "with-lease"]);
    await until(() => node.view.openViews === 0);
  });

  it("accepts read levels and no other parameter", async () => {
    expect((await sendRequest(node.port, "GET", "/snapshot?level=stale")).status).to.equal(200);
    expect(problemOf(await sendRequest(node.port, "GET", "/snapshot?revision=1")).code).to.equal("BAD_REQUEST");
    expect(problemOf(await sendRequest(node.port, "POST", "/snapshot")).code).to.equal("METHOD_NOT_ALLOWED");
    const head = await sendRequest(node.port, "HEAD", "/snapshot");
    expect([head.status, head.headers["balsa-revision"], head.body.length]).to.deep.equal([200, "0", 0]);
  });

  it("serves four at once, and aborts the connection of one that cannot be completed", async () => {
    await fill(3000);
    const responses = await Promise.all([open(), open(), open(), open()]);
    expect(problemOf(await sendRequest(node.port, "GET", "/snapshot")).code).to.equal("OVERLOADED");
    const aborted = responses.map((response) => once(response, "aborted"));
    node.view.cutScans();
    for (const response of responses) response.resume();
    await Promise.all(aborted);
    await until(() => node.view.openViews === 0);
  });
});
