import { expect } from "chai";
import { describe, it } from "mocha";
import { BalsaError } from "../../../src/base/errors/balsa-error.ts";
import { startCluster, startNode } from "../../../src/index.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";
import { failureOf } from "../../support/until.ts";

describe("a node that was replaced but keeps running", function () {
  this.timeout(60_000);

  it("acknowledges nothing for its replacement, which keeps its own log through restarts", async () => {
    const data = temporaryDirectory();
    await using cluster = await startCluster();
    await cluster.transfer("n1");
    const { client, httpUrl: url } = cluster.node("n1");
    for (let round = 0; round < 50; round += 1) await client.put(`before/${round}`, "x");
    await client.members.remove("n3");
    await using next = await startNode({ id: "n3", data, begin: { kind: "join", url, learner: false } });
    await next.ready();
    await client.put("a", "1");

    await next.crash();
    await cluster.partition(["n2"]);
    const failure = await client.put("a", "2", { timeoutMs: 1_000 }).then(
      () => null,
      (cause: unknown) => cause,
    );
    expect(failure, "the process that n3 was before is no voter").to.be.instanceOf(BalsaError);

    await using again = await startNode({
      id: "n3",
      data,
      begin: { kind: "continue" },
      http: new URL(next.httpUrl).host,
      raft: next.raftAddr,
    });
    await again.ready();
    await again.client.put("a", "3");
    expect(await again.client.getText("a")).to.equal("3");
    await again.close();
  });

  it("stops by itself, and says why", async () => {
    const fast = { tickMs: 20, electionTimeoutTicks: 6 };
    const data = temporaryDirectory();
    await using cluster = await startCluster(fast);
    const old = cluster.node("n3");
    const { client, httpUrl: url } = cluster.node("n1");
    await client.put("a", "1");
    await client.members.remove("n3");
    await using next = await startNode({ ...fast, id: "n3", data, begin: { kind: "join", url, learner: false } });
    await next.ready();
    expect(String(await failureOf(old.closed))).to.match(/^StartError: another data directory is n3 in its cluster/);
    expect(await next.client.getText("a")).to.equal("1");
    await next.close();
  });
});
