import { expect } from "chai";
import { afterEach, describe, it } from "mocha";
import { BalsaError } from "../../../src/base/errors/balsa-error.ts";
import { BalsaClient } from "../../../src/client/balsa-client.ts";
import { backupBytes } from "../../support/backup-bytes.ts";
import { type FakeNode, problem, type Respond, startFakeNode } from "../../support/client/fake-node.ts";

const backup = backupBytes([]);

describe("a backup of the client", () => {
  let node: FakeNode;
  let client: BalsaClient;

  async function begin(respond: Respond): Promise<void> {
    node = await startFakeNode(respond);
    client = new BalsaClient({ endpoints: [node.endpoint], timeoutMs: 2_000, roundsMax: 1 });
  }

  afterEach(async () => {
    client.close();
    await node.close();
  });

  async function codeOf(work: Promise<unknown>): Promise<string> {
    return await work.then(
      () => "none",
      (cause: unknown) => (cause instanceof BalsaError ? cause.code : String(cause)),
    );
  }

  async function textOf(snapshot: AsyncIterable<Uint8Array>): Promise<string> {
    const pieces = await Array.fromAsync(snapshot);
    return Buffer.concat(pieces).toString();
  }

  it("yields the bytes as they arrive, and their revision", async () => {
    await begin((_, response) => {
      response.writeHead(200, { "balsa-revision": "7" });
      response.write(backup.subarray(0, 20), () => response.end(backup.subarray(20)));
    });
    expect((await client.snapshot()).revision).to.equal(7);
    expect(await textOf(await client.snapshot({ level: "stale" }))).to.equal(String(backup));
    expect(node.requests.map(({ path }) => path)).to.deep.equal([
      "/snapshot?level=linearizable",
      "/snapshot?level=stale",
    ]);
  });

  it("fails when it is truncated, aborted or rejected", async () => {
    await begin((_, response) => {
      response.writeHead(200, { "balsa-revision": "7" });
      response.write(backup.subarray(0, 20), () => response.destroy());
    });
    expect(await codeOf(client.snapshot().then(textOf))).to.equal("CONNECTION_LOST");
    const cancellation = new AbortController();
    const snapshot = await client.snapshot({ signal: cancellation.signal });
    cancellation.abort("enough");
    expect(await codeOf(textOf(snapshot))).to.equal("enough");
    await node.close();
    client.close();

    await begin((_, response) => problem(response, 503, "OVERLOADED", "not-applied"));
    expect(await codeOf(client.snapshot())).to.equal("OVERLOADED");
  });
});
