/**
 * @module
 * `balsa recover` on the directory of a real node whose cluster has permanently lost its two other nodes.
 */

import { existsSync, readdirSync, rmSync } from "node:fs";
import { cp, mkdir, rename, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect } from "chai";
import { afterEach, before, beforeEach, describe, it } from "mocha";
import { leaderOf, Stage, type StagedNode } from "../../../scripts/stage/stage.ts";
import { readLogEnd } from "../../../src/auto/offline/thread.ts";
import { recover } from "../../../src/cluster/offline/recover.ts";
import { startCluster, startNode } from "../../../src/index.ts";
import { type ClusterPosition, readIdentity } from "../../../src/storage/directory/data-directory.ts";
import { inspectSnapshot } from "../../../src/storage/snapshot/job.ts";
import { eventually, fetchJson } from "../../support/cluster/poll.ts";
import { runCli } from "../../support/cluster/run-cli.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";
import { failureOf } from "../../support/until.ts";

async function put({ url }: StagedNode, key: string, value: string, timeout = "5s"): Promise<number> {
  const request = { method: "PUT", body: value, headers: { "balsa-timeout": timeout } };
  return (await fetch(`${url}/key/${key}`, request)).status;
}

async function get({ url }: StagedNode, key: string): Promise<string> {
  const response = await fetch(`${url}/key/${key}`);
  return response.status === 200 ? await response.text() : `status ${response.status}`;
}

async function recoveredFrom(data: string): Promise<ClusterPosition | undefined> {
  const begin = (await readIdentity(data))?.begin;
  return begin?.kind === "bootstrap" ? begin.recoveredFrom : undefined;
}

describe("balsa recover", function () {
  this.timeout(90_000);
  let stage: Stage;
  let nodes: readonly StagedNode[];
  let survivor: StagedNode;
  let others: readonly StagedNode[] = [];

  beforeEach(async () => {
    stage = new Stage();
    nodes = await stage.cluster(3);
    survivor = await leaderOf(nodes);
    others = nodes.filter((node) => node !== survivor);
  });

  afterEach(async () => {
    await stage.close();
  });

  function recover(...more: readonly string[]): ReturnType<typeof runCli> {
    return runCli(["recover", "--data", survivor.data, ...more]);
  }

  it("rejects a directory in use, and one whose cluster still runs", async () => {
    const inUse = await recover("--yes");
    expect([inUse.code, inUse.stderr]).to.deep.equal([1, `balsa: a node runs on ${survivor.data}: stop it first\n`]);
    await survivor.stop();
    const running = await recover("--yes");
    expect(running.code).to.equal(1);
    for (const { id, spec } of others) {
      expect(running.stderr).to.include(`${id} responds at ${spec.http}`);
    }
    expect((await recover("--yes", "--id", "n9")).stderr).to.match(/holds the data of node n\d, not n9/);
    expect(existsSync(join(survivor.data, "recovery"))).to.equal(false);
    await survivor.start();
  });

  it("starts a new cluster with all the survivor's data, which accepts new members and rejects old ones", async () => {
    const acknowledged: string[] = [];
    const writing = (async () => {
      for (let count = 0; ; count++) {
        // The first 50 have to succeed. A later one ends the loop by its timeout.
        if ((await put(survivor, `key-${count}`, `${count}`, count < 50 ? "30s" : "500ms")) !== 204) return;
        acknowledged.push(`${count}`);
      }
    })();
    await eventually("some are written", async () => (acknowledged.length >= 50 ? true : undefined));
    await Promise.all(others.map((node) => node.kill()));
    await writing;
    expect(await put(survivor, "unknown", "outcome", "500ms")).to.be.oneOf([503, 504]);
    await survivor.kill();
    for (const { data } of others.slice(1)) rmSync(data, { recursive: true });

    const unasked = await recover();
    expect(unasked.code).to.equal(1);
    expect(unasked.stderr).to.match(/are lost, also acknowledged ones[^]*nothing was changed: use --yes/);
    expect(readdirSync(survivor.data)).to.not.include("recovery");

    const done = await recover("--yes");
    expect(done.stdout.toString(), done.stderr).to.match(/^clusterId=\S+ revision=1\d{14} keys=\d+ leases=0\n$/);
    await survivor.start(["--bootstrap"]);
    for (const value of acknowledged) expect(await get(survivor, `key-${value}`)).to.equal(value);
    const { members } = await fetchJson(`${survivor.url}/cluster/members`);
    expect((members as { id: string }[]).map(({ id }) => id)).to.deep.equal([survivor.id]);

    const [returning, lost] = others;
    if (returning === undefined || lost === undefined) throw new RangeError("two nodes were lost");
    await lost.start(["--join", survivor.url]);
    expect(await get(lost, "key-0")).to.equal("0");
    const started = returning.start(["--join", survivor.url]).catch(() => undefined);
    await eventually("it is refused", async () => {
      return /belongs to cluster \w+, n\d to \w+/.test(returning.output) ? true : undefined;
    });
    expect(await put(survivor, "after", "it")).to.equal(204);
    await returning.kill();
    await started;
  });
});

describe("a survivor without its log", () => {
  it("is recovered with what it had applied, and says so", async () => {
    const directory = temporaryDirectory();
    const data = join(directory, "data");
    {
      await using cluster = await startCluster({ nodes: 2 });
      await cluster.client.put("a", "1");
      const leader = await cluster.leader();
      for (const node of cluster.nodes) await node.crash();
      await cp(leader.data, data, { recursive: true });
    }
    const old = await readIdentity(data);
    await rm(join(data, "log"), { recursive: true });
    const logged: (string | null)[] = [];
    const shouldProceed = async ({ logLoss }: { readonly logLoss: string | null }): Promise<boolean> => {
      logged.push(logLoss);
      return true;
    };
    const recovered = await recover({ data, nodeId: undefined, shouldProceed, onRead: () => undefined });
    expect(logged).to.have.length(1);
    expect(logged[0]).to.match(/lost/);
    const parent = await recoveredFrom(data);
    expect(parent?.clusterId).to.equal(old?.clusterId);
    expect(parent?.term).to.be.above(0);
    expect(parent?.index).to.be.above(1);
    await using node = await startNode({ id: recovered?.nodeId ?? "", data });
    await node.ready();
    expect(await node.client.getText("a")).to.equal("1");
    await node.close();
  });
});

/** What is put aside, in order. */
const parts = ["identity.json", "begun", "watermark", "log", "state", "snapshots"];

describe("a recovery that was interrupted", function () {
  this.timeout(90_000);
  let directory = "";
  let removed = "";
  let logEnd: object = {};

  before(async () => {
    directory = temporaryDirectory();
    await using cluster = await startCluster({ nodes: 3 });
    await cluster.client.put("a", "1");
    const leader = await cluster.leader();
    await eventually("removals revoke", async () => {
      return Number((await fetchJson(`${leader.httpUrl}/status`))["level"]) >= 5 ? true : undefined;
    });
    removed = leader.id === "n3" ? "n2" : "n3";
    await leader.client.members.remove(removed);
    for (const node of cluster.nodes) await node.crash();
    await cp(leader.data, join(directory, "decided"), { recursive: true });
    const clusterId = (await readIdentity(leader.data))?.clusterId;
    logEnd = { clusterId, ...(await readLogEnd(join(directory, "decided"))) };
    const interrupted = recover({
      data: join(directory, "decided"),
      nodeId: undefined,
      shouldProceed: async ({ keys }) => keys === 1,
      onRead: () => {
        throw new RangeError("the power is cut");
      },
    });
    expect(String(await failureOf(interrupted))).to.include("the power is cut");
  });

  it("keeps nodes off the directory until it is finished", async () => {
    const start = startNode({ data: join(directory, "decided"), begin: { kind: "bootstrap" } });
    expect(String(await failureOf(start))).to.match(/^StartError: .* was interrupted: run balsa recover --data /);
  });

  for (const done of [0, 1, 4, parts.length]) {
    it(`is finished by the next one, with ${done} of ${parts.length} parts put aside`, async () => {
      const data = join(directory, `after-${done}`);
      await cp(join(directory, "decided"), data, { recursive: true });
      for (const name of parts.slice(0, done)) await rename(join(data, name), join(data, `${name}.replaced`));
      if (done === parts.length) {
        await mkdir(join(data, "log", "segments"), { recursive: true });
        await writeFile(join(data, "log", "segments", "half"), "written");
      }
      const shouldProceed = (): Promise<boolean> => Promise.reject(new RangeError("it was decided already"));
      const recovered = await recover({ data, nodeId: undefined, shouldProceed, onRead: () => undefined });
      expect(await recoveredFrom(data)).to.deep.equal(logEnd);
      const snapshot = readdirSync(join(data, "snapshots")).find((name) => name.endsWith(".snap")) ?? "";
      const { header } = inspectSnapshot(join(data, "snapshots", snapshot));
      expect(header?.metadata.configuration.revoked).to.deep.equal([removed]);
      expect(header?.metadata.configuration.level).to.be.at.least(5);
      const node = await startNode({ id: recovered?.nodeId ?? "", data });
      await node.ready();
      expect(await node.client.getText("a")).to.equal("1");
      expect((await node.client.members.list()).length).to.equal(1);
      await node.close();
    });
  }
});
