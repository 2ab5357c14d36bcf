import { cp, readdir, rm, truncate } from "node:fs/promises";
import { join } from "node:path";
import { expect } from "chai";
import { describe, it } from "mocha";
import { startCluster, startNode } from "../../../src/index.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";
import { failureOf, until, untilTrue } from "../../support/until.ts";

/** A node must be silent for ten election timeouts before it is added again. */
const fast = { tickMs: 50, electionTimeoutTicks: 6 };

/** The kinds of repair in `GET /status`; undefined while the port is closed. */
async function repairsAt(url: string): Promise<readonly string[] | undefined> {
  const response = await fetch(`${url}/status`).catch(() => undefined);
  const status = (await response?.json()) as { readonly repairs: readonly { readonly kind: string }[] } | undefined;
  return status?.repairs.map(({ kind }) => kind);
}

describe("a node that has lost its log", function () {
  this.timeout(90_000);

  it("is resynced from its cluster, votes again, and its old directory is rejected", async () => {
    const logged: string[] = [];
    await using cluster = await startCluster({
      ...fast,
      log: (id, { message }) => void logged.push(`${id}: ${message}`),
    });
    await cluster.client.put("a", "1");
    const lost = cluster.node("n3");
    await lost.crash();
    const copy = temporaryDirectory();
    await cp(lost.data, copy, { recursive: true });
    // If `witness.json` remained, the node would keep its state.
    for (const name of ["log", "witness.json"]) await rm(join(lost.data, name), { recursive: true });

    // With one of the other two down, the cluster cannot add it again.
    await cluster.node("n2").crash();
    const restarted = cluster.restart("n3");
    await untilTrue("it says that it waits", () => logged.some((line) => /n3: waiting to be refilled: /.test(line)));
    await until("its status shows the wait", async () =>
      (await repairsAt(lost.httpUrl))?.find((kind) => kind === "resync"),
    );
    await cluster.restart("n2");
    const healed = await restarted;
    await healed.ready();
    expect(await repairsAt(healed.httpUrl)).not.to.include("resync");
    await until("it has a vote", async () => {
      const members = await cluster.client.members.list();
      return members.find(({ id, role }) => id === "n3" && role === "voter");
    });
    expect(await healed.client.getText("a")).to.equal("1");
    await until("what was damaged is removed", async () => {
      const names = await readdir(healed.data);
      return names.some((name) => name.endsWith(".damaged")) ? undefined : names;
    });

    await cluster.transfer("n2");
    await cluster.node("n1").crash();
    await healed.client.put("a", "2");
    expect(await healed.client.getText("a")).to.equal("2");
    await cluster.restart("n1");

    for (const name of ["log", "witness.json"]) await rm(join(copy, name), { recursive: true });
    const old = startNode({ ...fast, id: "n3", data: copy, begin: { kind: "continue" } });
    expect(String(await failureOf(old))).to.match(/^StartError: .*is n3 in its cluster by now/);
  });

  it("keeps its state and its membership, gets only what it lacks, and votes only when all others have responded", async () => {
    const logged: string[] = [];
    await using cluster = await startCluster({
      ...fast,
      log: (id, { message }) => void logged.push(`${id}: ${message}`),
    });
    await cluster.client.put("a", "1");
    const before = await cluster.client.members.list();
    const lost = cluster.node("n3");
    const loggedBefore = logged.length;
    await lost.crash();
    await cluster.client.put("b", "2");
    await rm(join(lost.data, "log"), { recursive: true });
    await cluster.node("n2").crash();
    const restarted = await cluster.restart("n3");
    await untilTrue("it says why it waits", () =>
      logged.some((line) => /n3: .*neither votes nor acknowledges/.test(line)),
    );
    await until("it says for whom", async () => {
      const readiness = await (await fetch(`${restarted.httpUrl}/readyz`)).text();
      return /votes and follows again once n2 has responded/.test(readiness) ? true : undefined;
    });
    expect(await repairsAt(restarted.httpUrl)).to.deep.equal(["resync", "rollback-check"]);
    const { client } = cluster.node("n1");
    const failure = await failureOf(client.put("c", "3", { timeoutMs: 1_000 }));
    expect(failure, "the two are no quorum yet").not.to.equal(undefined);
    await cluster.restart("n2");
    await restarted.ready();
    expect(await restarted.client.getText("b")).to.equal("2");
    expect(logged.some((line) => line.includes("every voter has responded"))).to.equal(true);
    const after = await client.members.list();
    expect(after.map(({ id, role }) => [id, role])).to.deep.equal(before.map(({ id, role }) => [id, role]));
    expect(logged.slice(loggedBefore).some((line) => line.includes("learners"))).to.equal(false);
  });

  it("keeps a damaged state that is ahead of an old copy of its log, and does not start without those writes", async () => {
    const root = temporaryDirectory();
    const [data, old] = [join(root, "data"), join(root, "old")];
    const options = { ...fast, id: "n1", data, begin: { kind: "bootstrap" } } as const;
    for (const value of ["small", "large".repeat(2_000)]) {
      if (value !== "small") await cp(data, old, { recursive: true });
      const node = await startNode(options);
      await node.ready();
      await node.client.put("a", value);
      await node.close();
    }
    await rm(join(old, "state"), { recursive: true });
    await cp(join(data, "state"), join(old, "state"), { recursive: true });
    for (const path of [data, old]) await truncate(join(path, "state", "1", "1.values"), 5_000);

    expect(String(await failureOf(startNode({ ...options, data: old })))).to.match(/different points in time/);
    expect(await readdir(join(old, "state", "damaged"))).to.include("1.values");
    const rebuilt = await startNode(options);
    const value = await rebuilt.client.getText("a").catch(String);
    await rebuilt.close();
    expect(value).to.equal("large".repeat(2_000));
  });

  it("fails with an explanation when a resync is impossible or not allowed", async () => {
    const data = temporaryDirectory();
    const options = { ...fast, id: "n1", data, begin: { kind: "bootstrap" } } as const;
    const node = await startNode(options);
    await node.ready();
    await node.client.put("a", "1");
    await node.close();
    await rm(join(data, "log"), { recursive: true });
    expect(String(await failureOf(startNode(options)))).to.match(/^StartError: .*restore a backup/);
    expect(String(await failureOf(startNode({ ...options, heal: false })))).to.match(
      /^StartError: .*Without --no-heal/,
    );
  });
});
