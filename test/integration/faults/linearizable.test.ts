import { expect } from "chai";
import { after, before, describe, it } from "mocha";
import { checkHistory } from "../../../scripts/history/check.ts";
import { explain } from "../../../scripts/history/explain.ts";
import { historyOf } from "../../../scripts/history/json-lines.ts";
import { revisionViolations } from "../../../scripts/history/revisions.ts";
import { HistoryClients } from "../../../scripts/prove/faults/history-clients.ts";
import { httpKeys } from "../../../scripts/prove/faults/http-keys.ts";
import { PeerNetwork } from "../../../scripts/prove/faults/peer-network.ts";
import { leaderOf, Stage, type StagedNode, until } from "../../../scripts/stage/stage.ts";
import { expectEqualStates } from "../../support/cluster/equal-states.ts";
import { testSeed } from "../../support/host/seed.ts";

/** Resolves when `count` more operations have completed. */
async function moreResponses(clients: HistoryClients, count: number): Promise<void> {
  const responded = (): number => clients.recorded.filter(({ outcome }) => outcome === "ok").length;
  const wanted = responded() + count;
  const done = await until(20_000, async () => (responded() >= wanted ? true : undefined));
  if (done === undefined)
    throw new Error(`of ${count} operations, ${wanted - responded()} are not answered within 20 s`);
}

describe("what clients of three processes see", function () {
  this.timeout(90_000);
  const stage = new Stage();
  const network = new PeerNetwork();
  let nodes: readonly StagedNode[] = [];

  before(async () => {
    nodes = await stage.cluster(3, (id, port) => network.addProxy(id, port));
    await leaderOf(nodes);
  });

  after(async () => {
    await stage.close();
    await network.close();
  });

  it("is linearizable while the leader is killed, and its successor cut off", async () => {
    const clients = new HistoryClients({
      nodes,
      lanes: 2,
      clientsPerLane: 6,
      prefix: "seen",
      protocol: httpKeys(),
      seed: testSeed,
    });
    try {
      await moreResponses(clients, 200);
      const killed = await leaderOf(nodes);
      await killed.kill();
      await moreResponses(clients, 200);
      await killed.start();
      const cutOff = await leaderOf(nodes);
      const others = nodes.filter((node) => node !== cutOff);
      network.cut(
        others.flatMap(({ id }) => [
          { from: cutOff.id, to: id },
          { from: id, to: cutOff.id },
        ]),
      );
      await leaderOf(others);
      await moreResponses(clients, 200);
      network.heal("resume");
      await moreResponses(clients, 200);
    } finally {
      await clients.stop();
    }
    await clients.readAll();

    const report = checkHistory(historyOf(clients.recorded));
    expect(report.verdict, explain(report)).to.equal("linearizable");
    expect(revisionViolations(clients.recorded)).to.deep.equal([]);
    await expectEqualStates(nodes.map((node) => node.url));
  });
});
