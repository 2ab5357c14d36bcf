import { expect } from "chai";
import { beforeEach, describe, it } from "mocha";
import type { IngressRequest } from "../../../../src/actors/ingress/request.ts";
import type { SteppedCluster } from "../../../support/actors/stepped-cluster.ts";
import type { SteppedNode } from "../../../support/actors/stepped-node.ts";
import { outcomeOf, read, threeVoters } from "../../../support/actors/three-voters.ts";

const hourMs = 3_600_000;

function putExpiring(expiresAt: number): IngressRequest {
  const [key, value] = [Buffer.from("a"), Buffer.from("1")];
  const operation = { kind: "put", key, value, leaseId: 0, expiresAt, condition: { kind: "none" } } as const;
  return { kind: "write", redirect: false, operation };
}

describe("the expiry of keys in a cluster", () => {
  let cluster: SteppedCluster;
  let nodes: SteppedNode[];
  let n1: SteppedNode;
  let n2: SteppedNode;
  let n3: SteppedNode;

  beforeEach(async () => {
    ({ cluster, nodes } = await threeVoters());
    [n1, n2, n3] = nodes as [SteppedNode, SteppedNode, SteppedNode];
    await cluster.pass(20);
    expect(await outcomeOf(cluster, n1, putExpiring(hourMs))).to.include({ kind: "applied" });
    await cluster.pass(2);
  });

  const values = (): unknown[] => nodes.map((node) => node.read("a"));

  /** Moves the wall clocks, and lets two seconds pass. */
  async function setClocks(...offsetsMs: number[]): Promise<void> {
    for (const [at, node] of nodes.entries()) node.wallOffsetMs = offsetsMs[at] ?? 0;
    await cluster.pass(20);
  }

  it("deletes a key on every node once its time has come, and not before", async () => {
    await setClocks(hourMs - 30_000, hourMs - 30_000, hourMs - 30_000);
    expect(values()).to.deep.equal(["1", "1", "1"]);
    await setClocks(hourMs, hourMs, hourMs);
    expect(values()).to.deep.equal([undefined, undefined, undefined]);
    expect(nodes.map(({ meta }) => meta.stateHash)).to.deep.equal([0, 0, 0]);
  });

  it("expires nothing when the leader's clock jumps, and raises an alarm until a majority agrees", async () => {
    await setClocks(2 * hourMs, 0, 0);
    expect(values()).to.deep.equal(["1", "1", "1"]);
    expect(n1.clockAlarm).to.deep.include({ kind: "clock-skew", nodes: ["n1", "n2", "n3"] });
    expect(nodes.map(({ counters }) => counters.get("clockSkew"))).to.deep.equal([1, 0, 0]);
    await setClocks(2 * hourMs, 2 * hourMs - 59_000, 0);
    expect(n1.clockAlarm).to.equal(null);
    expect(n1.counters.get("clockSkew")).to.equal(0);
    expect(values()).to.deep.equal([undefined, undefined, undefined]);
  });

  it("raises the alarm for a leader that is over a minute behind", async () => {
    await setClocks(hourMs, hourMs + 62_000, hourMs + 62_000);
    expect(n1.clockAlarm).to.include({ kind: "clock-skew" });
    expect(values()).to.deep.equal(["1", "1", "1"]);
  });

  it("expires nothing under a new leader whose clock only it can vouch for", async () => {
    await setClocks(0, 2 * hourMs, -2 * hourMs);
    cluster.setDown("n1", true);
    await cluster.until("an alarm", () => n2.clockAlarm !== null || n3.clockAlarm !== null);
    expect(values()).to.deep.equal(["1", "1", "1"]);
  });

  it("is not prolonged by a new leader", async () => {
    await setClocks(hourMs - 30_000, hourMs - 30_000, hourMs - 30_000);
    cluster.setDown("n1", true);
    await cluster.until("a new leader", () => n2.role === "leader" || n3.role === "leader");
    await setClocks(0, hourMs, hourMs);
    expect(values().slice(1)).to.deep.equal([undefined, undefined]);
  });

  describe("the leader's time that comes with a read index", () => {
    /** The leader's time at each of these nodes after a read, in whole hours. */
    async function hoursAfterRead(readers = nodes): Promise<number[]> {
      for (const node of readers) await outcomeOf(cluster, node, read);
      return readers.map(({ counters }) => Math.floor(counters.get("leaderWallMs") / hourMs));
    }

    it("is the leader's at every node, whatever that node's own clock is", async () => {
      await setClocks(hourMs, hourMs, 5 * hourMs);
      expect(await hoursAfterRead()).to.deep.equal([1, 1, 1]);
    });

    it("stands still while no majority agrees with the leader", async () => {
      await setClocks(hourMs, hourMs, hourMs);
      await hoursAfterRead();
      await setClocks(5 * hourMs, hourMs, hourMs);
      expect(await hoursAfterRead()).to.deep.equal([1, 1, 1]);
    });

    for (const reader of [1, 2]) {
      it(`comes with a new leader's first read index, at n${reader + 1}`, async () => {
        await setClocks(hourMs, hourMs, hourMs);
        cluster.setDown("n1", true);
        for (const node of nodes) node.wallOffsetMs = 2 * hourMs;
        expect(await hoursAfterRead(nodes.slice(reader, reader + 1))).to.deep.equal([2]);
      });
    }
  });

  describe("the leader's time for durations", () => {
    const hoursOf = (cell: "leaderEpochMs" | "clockConfirmedAtMs"): number[] =>
      nodes.map(({ counters }) => Math.round(counters.get(cell) / hourMs));

    for (const hours of [4, 6]) {
      it(`reaches a follower whose clock is an hour ${hours < 5 ? "behind" : "ahead"}`, async () => {
        await setClocks(5 * hourMs, 5 * hourMs, hours * hourMs);
        expect(hoursOf("leaderEpochMs")).to.deep.equal([5, 5, 5]);
        expect(hoursOf("clockConfirmedAtMs")).to.deep.equal([5, 5, hours]);
      });
    }

    for (const wrongMs of [-hourMs, -1_500, 1_500, hourMs]) {
      it(`is not confirmed by a leader whose clock is off by ${wrongMs} ms, until another leads`, async () => {
        const confirmations = (): number[][] =>
          nodes.map(({ counters }) => [counters.get("leaderEpochMs"), counters.get("clockConfirmedAtMs")]);
        await setClocks(5 * hourMs, 5 * hourMs, 5 * hourMs);
        const before = confirmations();
        await setClocks(5 * hourMs + wrongMs, 5 * hourMs, 5 * hourMs);
        expect(confirmations()).to.deep.equal(before);
        cluster.setDown("n1", true);
        await cluster.until("a new leader", () => n2.role === "leader" || n3.role === "leader");
        await cluster.pass(3);
        for (const at of [1, 2]) expect(confirmations()[at]?.[1]).to.be.above(before[at]?.[1] ?? 0);
      });
    }
  });

  describe("behind a backlog", () => {
    const deleteOverdue: IngressRequest = { kind: "deleteOverdue", keys: [Buffer.from("a")] };

    beforeEach(() => {
      for (const node of nodes) node.hasExpiryBacklog = true;
    });

    it("deletes the overdue key that a follower's call names, also without free space", async () => {
      for (const node of nodes) node.setFreeSpace("scarce");
      await setClocks(hourMs, hourMs, hourMs);
      expect(values()).to.deep.equal(["1", "1", "1"]);
      await outcomeOf(cluster, n2, deleteOverdue);
      expect(n2.read("a")).to.equal(undefined);
    });

    it("writes no entry for a follower or a leader whose clock alone is ahead", async () => {
      const { appliedIndex } = n1.meta;
      for (const ahead of [n2, n1]) {
        await setClocks(...nodes.map((node) => (node === ahead ? 2 * hourMs : 0)));
        expect(await outcomeOf(cluster, ahead, deleteOverdue)).to.deep.equal({ kind: "readable" });
      }
      expect(n1.meta.appliedIndex).to.equal(appliedIndex);
    });

    it("waits for the check of clocks only during a leader's first two seconds", async () => {
      await setClocks(0, 2 * hourMs, 3 * hourMs);
      cluster.setDown("n1", true);
      await cluster.until("a new leader", () => n2.role === "leader" || n3.role === "leader");
      const early = n2.request(deleteOverdue);
      await cluster.pass(15);
      expect(n2.responses.has(early)).to.equal(false);
      await cluster.pass(6);
      const late = n2.request(deleteOverdue);
      await cluster.pass(1);
      expect([n2.responses.has(early), n2.responses.has(late), n2.read("a")]).to.deep.equal([true, true, "1"]);
    });
  });

  it("continues while new data is rejected for lack of space", async () => {
    for (const node of nodes) node.setFreeSpace("scarce");
    await setClocks(hourMs, hourMs, hourMs);
    expect(n1.space.refusing).to.equal(true);
    expect(values()).to.deep.equal([undefined, undefined, undefined]);
  });
});
