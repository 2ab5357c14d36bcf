import { expect } from "chai";
import { beforeEach, describe, it } from "mocha";
import type { SteppedCluster } from "../../../support/actors/stepped-cluster.ts";
import type { SteppedNode } from "../../../support/actors/stepped-node.ts";
import { outcomeOf, put, threeVoters } from "../../../support/actors/three-voters.ts";

describe("disks that fill up", () => {
  let cluster: SteppedCluster;
  let nodes: SteppedNode[];

  beforeEach(async () => {
    ({ cluster, nodes } = await threeVoters());
  });

  const codes = async (): Promise<unknown[]> => {
    const found: unknown[] = [];
    for (const node of nodes) {
      const outcome = (await outcomeOf(cluster, node, put("a", "1"))) as { kind: string; code?: string };
      found.push(outcome.code ?? outcome.kind);
    }
    return found;
  };
  const everywhere = (code: string): string[] => nodes.map(() => code);

  it("reject new data on every node when the leader's disk is full, and accept it again when space is freed", async () => {
    nodes[0]?.setFreeSpace("scarce");
    await cluster.settle();
    expect(await codes()).to.deep.equal(everywhere("STORAGE_FULL"));
    for (const { space } of nodes) expect(space.short).to.deep.equal([{ id: "n1", freeSpace: "scarce" }]);
    nodes[0]?.setFreeSpace("ample");
    await cluster.settle();
    expect(await codes()).to.deep.equal(everywhere("applied"));
    for (const { space } of nodes) expect(space.short).to.deep.equal([]);
  });

  it("reject nothing when the other nodes form a quorum, and report the node that is low on space", async () => {
    nodes[2]?.setFreeSpace("none");
    await cluster.settle();
    const [first, second] = nodes;
    if (first === undefined || second === undefined) throw new RangeError("there are three nodes");
    expect(await outcomeOf(cluster, first, put("a", "1"))).to.include({ kind: "applied" });
    expect(await outcomeOf(cluster, second, put("a", "1"))).to.include({ kind: "applied" });
    for (const { space } of nodes)
      expect(space).to.deep.include({ refusing: false, short: [{ id: "n3", freeSpace: "none" }] });
  });

  it("reject new data when the nodes with free space are no quorum", async () => {
    for (const node of nodes.slice(1)) node.setFreeSpace("scarce");
    await cluster.settle();
    expect(await codes()).to.deep.equal(everywhere("STORAGE_FULL"));
  });

  const deletion = {
    kind: "write",
    redirect: false,
    operation: { kind: "delete", key: Buffer.from("a"), condition: { kind: "none" } },
  } as const;

  /** Fills the disks of these nodes, and returns whether the last one applies a deletion that the leader gets. */
  async function appliesDeletion(full: readonly SteppedNode[], lastBytes: number): Promise<boolean> {
    const [leader = expect.fail("no node"), , last = expect.fail("no node")] = nodes;
    await outcomeOf(cluster, leader, put("a", "1"));
    await cluster.pass(3);
    for (const node of full) node.setFreeSpace("none");
    await cluster.settle();
    leader.request(deletion);
    await cluster.pass(3);
    for (const node of full) node.measureLastSpace(lastBytes);
    await cluster.pass(10);
    return last.read("a") === undefined;
  }

  it("still delete keys when all of them are full, and store no new ones", async () => {
    expect(await appliesDeletion(nodes, 1024 * 1024)).to.equal(true);
    expect(await codes()).to.deep.equal(everywhere("STORAGE_FULL"));
  });

  it("reject the deletion of a range only while a full follower would have to apply it", async () => {
    const [leader = expect.fail("no node"), second, third] = nodes;
    // The range is empty, since these nodes serve no scans.
    const change = { kind: "deleteRange", range: { from: Buffer.from("a"), to: Buffer.from("a") } } as const;
    const transaction = { compares: [], success: [], failure: [change] };
    const expectAll = async (outcome: object): Promise<void> => {
      await cluster.settle();
      for (const operation of [change, { kind: "txn", transaction }] as const)
        expect(await outcomeOf(cluster, leader, { ...deletion, operation })).to.include(outcome);
    };
    for (const node of [leader, second]) node?.setFreeSpace("none");
    await expectAll({ kind: "applied" });
    third?.setFreeSpace("none");
    await expectAll({ code: "STORAGE_FULL" });
  });

  it("do not spend their last space on a range's deletion that a quorum with space has accepted", async () => {
    const [leader = expect.fail("no node"), , last = expect.fail("no node")] = nodes;
    await outcomeOf(cluster, leader, put("a", "1"));
    await cluster.pass(3);
    last.setFreeSpace("none");
    await cluster.settle();
    const operation = { kind: "deleteRange", range: { from: Buffer.from("a"), to: Buffer.from("a") } } as const;
    expect(await outcomeOf(cluster, leader, { ...deletion, operation })).to.include({ kind: "applied" });
    expect(await outcomeOf(cluster, leader, deletion)).to.include({ kind: "applied" });
    for (const node of nodes) node.setFreeSpace("none");
    await cluster.settle();
    last.measureLastSpace(1024 * 1024);
    await cluster.pass(10);
    expect(last.read("a")).to.not.equal(undefined);
  });

  const endsOfLease7 = [
    { kind: "leaseRevoke", leaseId: 7 },
    { kind: "leasesExpire", leases: [{ leaseId: 7, renewal: 0 }] },
  ] as const;
  for (const operation of endsOfLease7)
    it(`spend their last space on ${operation.kind} only if that lease is small`, async () => {
      const [leader = expect.fail("no node"), , last = expect.fail("no node")] = nodes;
      for (const key of ["a", "b"]) await outcomeOf(cluster, leader, put(key, "1"));
      await cluster.pass(3);
      for (const node of nodes) node.setFreeSpace("none");
      await cluster.settle();
      for (const [key, large] of [["a", 8] as const, ["b", 7] as const]) {
        for (const node of nodes) node.measureLastSpace(1024 * 1024, [String(large)]);
        await cluster.settle();
        leader.request({ ...deletion, operation });
        leader.request({ ...deletion, operation: { ...deletion.operation, key: Buffer.from(key) } });
        await cluster.pass(10);
      }
      expect(["a", "b"].map((key) => last.read(key) === undefined)).to.eql([true, false]);
    });

  it("take no entries once their last space is used up", async () => {
    expect(await appliesDeletion(nodes, 0)).to.equal(false);
  });

  it("keep their last space while the others are a quorum", async () => {
    expect(await appliesDeletion(nodes.slice(2), 1024 * 1024)).to.equal(false);
  });

  it("limit the leader's history, also if only a follower's is small, for as long as it accepts entries", async () => {
    const spareBytes = 64 * 1024 * 1024;
    const smallest = (): string | undefined => cluster.leader()?.smallestDisk?.id;
    nodes[1]?.setSpare(2 * spareBytes);
    nodes[2]?.setSpare(spareBytes);
    await cluster.until("the leader knows", () => smallest() === "n3");
    expect(cluster.leader()?.smallestDisk).to.include({ spareBytes });
    expect(await codes()).to.deep.equal(everywhere("applied"));
    nodes[2]?.setFreeSpace("none");
    await cluster.until("the next larger disk counts", () => smallest() === "n2");
    nodes[1]?.setSpare(Number.POSITIVE_INFINITY);
    await cluster.until("no disk counts", () => smallest() === undefined);
  });

  it("are known to a newly elected leader, and forgotten when the member is gone", async () => {
    for (const node of nodes.slice(1)) node.setFreeSpace("scarce");
    await cluster.settle();
    cluster.setDown("n1", true);
    await cluster.until("another leader", () => cluster.leader() !== undefined);
    await cluster.pass(2);
    expect(cluster.leader()?.space).to.deep.include({ refusing: true });
    cluster.setDown("n1", false);
    cluster.setDown("n3", true);
    for (const node of nodes) node.setFreeSpace("ample");
    await cluster.until("an end of it", () => cluster.leader()?.space.short.length === 0);
    expect(cluster.leader()?.space.refusing).to.equal(false);
  });
});
