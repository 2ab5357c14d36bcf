import { existsSync } from "node:fs";
import { readdir } from "node:fs/promises";
import { tmpdir } from "node:os";
import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { NodeLinks } from "../../../src/cluster/node-links.ts";
import * as balsa from "../../../src/index.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";
import { failureOf, untilTrue } from "../../support/until.ts";

const { startCluster, startNode, StartError } = balsa;

function textOf(found: balsa.KeyValue | undefined): string | undefined {
  return found === undefined ? undefined : new TextDecoder().decode(found.value);
}

describe("a node inside a program", () => {
  const temporary = process.env["TMPDIR"];
  let directory: string;

  beforeEach(() => {
    directory = temporaryDirectory();
    // A private temporary directory: some tests check what is left in it, and other processes use the shared one.
    process.env["TMPDIR"] = directory;
  });

  afterEach(() => {
    if (temporary === undefined) delete process.env["TMPDIR"];
    else process.env["TMPDIR"] = temporary;
  });

  it("lives on free ports and in a temporary directory, and leaves nothing behind", async () => {
    let closed: Promise<void>;
    let data: string;
    {
      await using node = await startNode();
      ({ closed, data } = node);
      await node.ready();
      expect(node.httpUrl).to.match(/^http:\/\/127\.0\.0\.1:[1-9]\d+$/);
      expect(node.raftAddr).to.match(/^127\.0\.0\.1:[1-9]\d+$/);
      expect(node.standing).to.include({ role: "leader" });
      await node.client.put("a", "b");
      expect(textOf(await node.client.get("a"))).to.equal("b");
      const { members } = (await node.client.status(new URL(node.httpUrl))) as { members: balsa.BalsaNode[] };
      expect(members[0]).to.deep.include({ id: "n1", raftAddr: node.raftAddr });
    }
    await closed;
    expect(existsSync(data)).to.equal(false);
  });

  it("continues on its directory after a crash, and after being closed", async () => {
    const first = await startNode({ data: directory, begin: { kind: "bootstrap" } });
    await first.ready();
    await first.client.put("kept", "1");
    await first.crash();
    expect(String(await failureOf(first.closed))).to.contain("n1 was crashed on purpose");

    const second = await startNode({ data: directory });
    await second.ready();
    expect(textOf(await second.client.get("kept"))).to.equal("1");
    await second.client.put("kept", "2");
    await second.close();
    await second.closed;

    await using third = await startNode({ data: directory });
    await third.ready();
    expect(textOf(await third.client.get("kept"))).to.equal("2");
  });

  it("does not bootstrap a cluster in an empty directory that was named, and says what to do", async () => {
    const failure = await failureOf(startNode({ data: directory }));
    expect(failure).to.be.instanceOf(StartError);
    expect(String(failure)).to.contain("was not told how to begin");
  });

  it("bootstraps no second cluster when one responds at its advertised address", async () => {
    await using node = await startNode();
    await node.ready();
    const advertiseHttp = new URL(node.httpUrl).host;
    const failure = await failureOf(startNode({ data: directory, begin: { kind: "bootstrap" }, advertiseHttp }));
    expect(failure).to.be.instanceOf(StartError);
    expect(String(failure)).to.contain(`${node.httpUrl} belongs to cluster`).and.contain("is a member there");
    expect(await readdir(directory)).to.not.include("identity.json");
  });

  it("says why when it cannot listen, and removes the temporary directory", async () => {
    await using node = await startNode();
    const before = await readdir(tmpdir());
    const failure = await failureOf(startNode({ http: new URL(node.httpUrl).host }));
    expect(failure).to.be.instanceOf(StartError);
    expect(String(failure)).to.contain(new URL(node.httpUrl).port);
    const made = (await readdir(tmpdir())).filter(
      (name) => !before.includes(name) && /^balsa-[A-Za-z0-9]{6}$/.test(name),
    );
    expect(made).to.deep.equal([]);
  });

  it("rejects unworkable timing, and faults for unknown actors", async () => {
    const before = await readdir(tmpdir());
    for (const wrong of [{ tickMs: -1 }, { tickMs: 0.5 }, { electionTimeoutTicks: 0 }, { electionTimeoutTicks: NaN }]) {
      const failure = await failureOf(startNode(wrong));
      expect(failure).to.be.instanceOf(StartError);
      expect(String(failure)).to.contain(Object.keys(wrong)[0]);
    }
    const made = (await readdir(tmpdir())).filter(
      (name) => !before.includes(name) && /^balsa-[A-Za-z0-9]{6}$/.test(name),
    );
    expect(made).to.deep.equal([]);
    await using node = await startNode();
    expect(await failureOf(node.stall("nobody" as "log", 10))).to.be.instanceOf(RangeError);
    expect(await failureOf(node.crash("nobody" as "log"))).to.be.instanceOf(RangeError);
  });

  it("crashes at once although one of its actors is stalled", async () => {
    const node = await startNode();
    await node.stall("store", 60_000);
    await node.crash();
    expect(existsSync(node.data)).to.equal(false);
  });

  it("exports what the docs name, and nothing by accident", () => {
    const names = [
      "BalsaClient",
      "BalsaError",
      "PermanentError",
      "StartError",
      "addOperation",
      "auto",
      "historyOf",
      "startCluster",
      "startNode",
      "textOf",
      "watchRanges",
    ];
    expect(Object.keys(balsa).sort()).to.deep.equal(names);
  });
});

describe("a cluster inside a program", () => {
  it("loses a node when any of its actors fails, reports which, and continues", async () => {
    await using cluster = await startCluster({ tickMs: 50 });
    for (const actor of ["ingress", "raft", "log", "store"] as const) {
      const leader = await cluster.leader();
      await cluster.client.put("before", actor);
      await leader.crash(actor);
      expect(await cluster.leader(), "the dead lead nobody").to.not.equal(leader);
      const end = await failureOf(leader.closed);
      expect(end).to.include({ actor });
      expect(String(end)).to.contain(`the ${actor} actor ended`);
      const [one, other] = cluster.nodes.filter((node) => node !== leader);
      await one?.client.put("after", actor);
      const found = await Promise.all([other?.client.get("before"), other?.client.get("after")]);
      expect(found.map(textOf)).to.deep.equal([actor, actor]);
      await (await cluster.restart(leader.id)).ready();
      expect(textOf(await cluster.node(leader.id).client.get("after"))).to.equal(actor);
    }
  }).timeout(60_000); // Four elections and four restarts.

  it("starts all nodes or none, and rejects invalid sizes", async () => {
    expect(await failureOf(startCluster({ nodes: 0 }))).to.be.instanceOf(RangeError);
    expect(await failureOf(startCluster({ nodes: 10 }))).to.be.instanceOf(RangeError);
    expect(await failureOf(startCluster({ nodes: 2, valueBytesMax: 2 ** 30 }))).to.be.instanceOf(StartError);
  });

  it("passes its log lines to the program's logger, by node", async () => {
    const received = new Set<string>();
    await using cluster = await startCluster({ nodes: 2, log: (id, { message }) => received.add(`${id}: ${message}`) });
    const leader = await cluster.leader();
    const reported = [...cluster.nodes].map(({ id }) => `${id}: ${leader.id} leads in term ${leader.standing.term}`);
    await untilTrue("both say who leads", () => reported.every((line) => received.has(line)));
  });
});

describe("the links between the nodes of a program", () => {
  const ids = ["n1", "n2", "n3", "n4"];

  it("can be cut between groups, where unlisted nodes form one group", () => {
    const links = new NodeLinks();
    links.partition([["n1"], ["n2"]]);
    expect(links.cutsOf("n1", ids)).to.deep.equal({ to: ["n2", "n3", "n4"], from: ["n2", "n3", "n4"] });
    expect(links.cutsOf("n3", ids)).to.deep.equal({ to: ["n1", "n2"], from: ["n1", "n2"] });
    links.partition([["n1"]]);
    expect(links.cutsOf("n2", ids)).to.deep.equal({ to: ["n1"], from: ["n1"] });
    expect(() => links.partition([["n1"], ["n1"]])).to.throw(RangeError);
  });

  it("can also be cut in one direction, until all are healed", () => {
    const links = new NodeLinks();
    links.partition([["n4"]]);
    links.cut("n1", "n2");
    expect(links.cutsOf("n1", ids)).to.deep.equal({ to: ["n4", "n2"], from: ["n4"] });
    expect(links.cutsOf("n2", ids)).to.deep.equal({ to: ["n4"], from: ["n4", "n1"] });
    links.heal();
    for (const id of ids) expect(links.cutsOf(id, ids)).to.deep.equal({ to: [], from: [] });
  });
});
