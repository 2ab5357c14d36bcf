import { expect } from "chai";
import { afterEach, describe, it } from "mocha";
import { fakeClocks } from "../../../support/fake-clock.ts";
import { problemOf, sendRequest } from "../../../support/server/client.ts";
import { FakeNode } from "../../../support/server/fake-node.ts";
import { until } from "../../../support/until.ts";

describe("ingress: the health of a node", () => {
  const fakeClock = fakeClocks();
  let node: FakeNode;
  afterEach(() => node.stop());

  const text = async (path: string): Promise<string> => String((await sendRequest(node.port, "GET", path)).body);
  const startWithoutRaft = (): Promise<FakeNode> =>
    FakeNode.start({}, (fake) => Object.assign(fake, { isStarting: true }));

  it("holds /status and /metrics until term and revision are read, but no probe", async () => {
    node = await startWithoutRaft();
    const [status, metrics] = [text("/status"), text("/metrics")];
    expect((await sendRequest(node.port, "GET", "/livez")).status).to.equal(200);
    expect((await sendRequest(node.port, "GET", "/readyz")).status).to.equal(503);
    node.term = 7;
    node.counters.set("term", 7);
    node.counters.set("revisionApplied", 42);
    node.sendLeadership();
    expect(JSON.parse(await status)).to.include({ term: 7, revision: 42 });
    expect(await metrics).to.include("\nbalsa_term 7\n");
  });

  it("says that the node is starting when that outlasts the request's timeout", async () => {
    node = await startWithoutRaft();
    const problem = problemOf(await sendRequest(node.port, "GET", "/status", { headers: { "balsa-timeout": "20ms" } }));
    expect(problem.status).to.equal(503);
    expect(problem.detail).to.include("is starting");
  });

  it("fails /livez while an actor is hung, and logs it", async () => {
    const clock = fakeClock();
    node = await FakeNode.start();
    node.counters.set("raftStarted", 1);
    for (let second = 0; second < 11; second++) {
      node.counters.record("loopDelay:raft", 0);
      node.counters.record("loopDelay:log", 0);
      clock.tick(1_000);
    }
    const reply = await sendRequest(node.port, "GET", "/livez");
    expect(reply.status).to.equal(503);
    expect(JSON.parse(String(reply.body))).to.deep.include({ live: false, hung: ["store"] });
    expect(node.logged.at(-1)).to.deep.include({ level: "error", fields: { hung: "store" } });
    node.counters.record("loopDelay:store", 0);
    clock.tick(1_000);
    expect(JSON.parse(await text("/livez"))).to.deep.equal({ live: true });
  });

  it("shows the leader's alarms and lags by member", async () => {
    node = await FakeNode.start();
    const lagging = { id: "n2", isVoter: true, fault: "lagging", lagEntries: 3, lagBytes: 3_000_000 } as const;
    node.toIngress({ kind: "healthChanged", members: [lagging, { ...lagging, id: "n3", fault: null }] });
    const alarm = await until("an alarm", async () => JSON.parse(await text("/status")).alarms[0]);
    expect(alarm).to.deep.include({ kind: "voter-lagging", nodes: ["n2"] });
    expect(JSON.parse(await text("/status")).progress).to.deep.equal([
      { id: "n2", fault: "lagging", lagEntries: 3, lagBytes: 3_000_000 },
      { id: "n3", fault: null, lagEntries: 3, lagBytes: 3_000_000 },
    ]);
    expect((await text("/metrics")).split("\n")).to.include.members([
      'balsa_voter_alarm{member="n2",kind="voter-lagging"} 1',
      'balsa_voter_alarm{member="n2",kind="voter-unreachable"} 0',
      'balsa_voter_alarm{member="n3",kind="voter-lagging"} 0',
      'balsa_member_lag_entries{member="n2"} 3',
      'balsa_member_lag_bytes{member="n2"} 3000000',
    ]);
  });

  for (const [cell, kind] of [
    ["resyncing", "resync"],
    ["checkingRollback", "rollback-check"],
    ["receivingSnapshot", "snapshot-install"],
    ["installingSnapshot", "snapshot-install"],
  ] as const) {
    it(`shows the repair ${kind} while the shared counter ${cell} is set`, async () => {
      node = await FakeNode.start();
      for (const value of [1, 0]) {
        node.counters.set(cell, value);
        const { repairs }: { repairs: { kind: string }[] } = JSON.parse(await text("/status"));
        expect(repairs.map((repair) => repair.kind)).to.deep.equal(value === 1 ? [kind] : []);
        expect(await text("/metrics")).to.include(`\nbalsa_repair_running{kind="${kind}"} ${value}\n`);
      }
    });
  }
});
