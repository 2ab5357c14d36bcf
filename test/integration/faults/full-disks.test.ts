import { randomBytes } from "node:crypto";
import { expect } from "chai";
import { after, afterEach, before, describe, it } from "mocha";
import { SmallDisk, whyNoSmallDisk } from "../../../scripts/prove/limits/small-disk.ts";
import { leaderOf, Stage, type StagedNode, startAll } from "../../../scripts/stage/stage.ts";
import { eventually, fetchJson } from "../../support/cluster/poll.ts";
import { runCli } from "../../support/cluster/run-cli.ts";

const diskMebibytes = 128;

async function request(node: StagedNode, method: string, path: string, body?: string): Promise<number> {
  const response = await fetch(`${node.url}${path}`, { method, ...(body === undefined ? {} : { body }) }).catch(
    () => null,
  );
  await response?.arrayBuffer();
  return response?.status ?? 0;
}

async function alarmsOf(node: StagedNode): Promise<string> {
  const { alarms } = await fetchJson(`${node.url}/status`);
  return JSON.stringify(alarms);
}

describe("nodes on full disks", function () {
  this.timeout(120_000);
  let stage: Stage | undefined;
  let nodes: readonly StagedNode[] = [];
  let disks: SmallDisk[] = [];

  before(async function () {
    const why = whyNoSmallDisk();
    if (why !== undefined) {
      process.stdout.write(`    skipped: ${why}\n`);
      this.skip();
    }
    stage = new Stage();
    nodes = await stage.createNodes(3);
    disks = nodes.map(({ data }) => new SmallDisk(data, diskMebibytes));
    stage.defer(() => {
      for (const disk of disks) disk.unmount();
    });
    stage.defer(() => Promise.allSettled(nodes.map((node) => node.kill())));
    await startAll(nodes);
  });

  // Each node checks its disk on its own timer, so the cluster accepts writes before its last node has seen the space.
  afterEach(async () => {
    for (const disk of disks) disk.free();
    await untilNoNodeIsShort();
  });

  after(async () => {
    await stage?.close();
  });

  async function untilNoNodeIsShort(): Promise<void> {
    for (const node of nodes)
      await eventually("no alarm", async () => !(await alarmsOf(node)).includes("storage-full") || undefined);
  }

  /** The nodes with their disks, the leader first. */
  async function nodesWithDisks(): Promise<{ node: StagedNode; disk: SmallDisk }[]> {
    const leader = await leaderOf(nodes);
    const all = nodes.map((node, at) => ({ node, disk: disks[at] as SmallDisk }));
    return all.sort((a, b) => Number(b.node === leader) - Number(a.node === leader));
  }

  const responses = (node: StagedNode, status: number, method: string, path: string, body?: string): Promise<true> =>
    eventually(`${status}`, async () => ((await request(node, method, path, body)) === status ? true : undefined));

  it("reject only new data, and accept it again once there is space", async () => {
    const all = await nodesWithDisks();
    for (const { node } of all) await responses(node, 204, "PUT", `/key/of-${node.id}`, "1");
    for (const { disk } of all) disk.leave(24);
    for (const { node } of all) await responses(node, 507, "PUT", "/key/new", "1");
    for (const { node } of all) {
      expect(await request(node, "GET", `/key/of-${node.id}`)).to.equal(200);
      expect(await request(node, "DELETE", `/key/of-${node.id}`)).to.equal(204);
      const { alarms } = await fetchJson(`${node.url}/status`);
      expect(alarms).to.have.nested.property("[0].kind", "storage-full");
    }
    const created = await runCli(["token", "create", "ops", "--admin", "--data", all[1]?.node.data ?? ""]);
    expect(created.stderr).to.equal("");
    expect(created.stdout.toString()).to.match(/^balsa_/);
    for (const { disk } of all) disk.free();
    for (const { node } of all) await responses(node, 204, "PUT", "/key/new", "1");
  });

  it("continue while one node has no free space, and that node catches up by itself", async () => {
    const [leader, , last] = await nodesWithDisks();
    if (leader === undefined || last === undefined) throw new RangeError("there are three nodes");
    last.disk.leave(8);
    const alarms = await eventually("the leader knows", async () => {
      const current = await alarmsOf(leader.node);
      return current.includes(`without space for more entries: ${last.node.id}`) ? current : undefined;
    });
    expect(await request(leader.node, "PUT", "/key/behind", "1"), alarms).to.equal(204);
    expect(await request(last.node, "GET", "/key/behind?level=stale")).to.equal(404);
    last.disk.free();
    await responses(last.node, 200, "GET", "/key/behind?level=stale");
  });

  it("start again by themselves after another program has taken the last byte, with all that was acknowledged", async () => {
    const [leader, other] = await nodesWithDisks();
    if (leader === undefined || other === undefined) throw new RangeError("there are three nodes");
    await responses(leader.node, 204, "PUT", "/key/kept", "1");
    leader.disk.fill();
    // Deletions are still accepted, and have to be written.
    await eventually("it has ended", async () => {
      await request(leader.node, "DELETE", `/key/${"x".repeat(4000)}`);
      return leader.node.output.includes("because its disk is full") || undefined;
    });
    await responses(other.node, 204, "PUT", "/key/without-it", "1");
    leader.disk.free();
    await responses(leader.node, 200, "GET", "/key/without-it?level=stale");
    expect(await request(leader.node, "GET", "/key/kept")).to.equal(200);
    await responses(leader.node, 204, "PUT", "/key/after", "1");
  });

  // Last, because it leaves the disks close to their reserve.
  it("give up their history for new writes", async () => {
    const [leader] = await nodesWithDisks();
    if (leader === undefined) throw new RangeError("there are three nodes");
    // The history of these writes alone would take all the space beyond the reserve.
    for (let count = 0; count < 160; count++)
      await responses(leader.node, 204, "PUT", "/key/page", randomBytes(250_000).toString("hex"));
    expect(await request(leader.node, "GET", "/key/page?revision=10")).to.equal(410);
    // The overwritten values are merged away.
    await untilNoNodeIsShort();
  });
});
