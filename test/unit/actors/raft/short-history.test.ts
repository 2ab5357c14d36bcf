import { expect } from "chai";
import { describe, it } from "mocha";
import { switchConfiguration } from "../../../../src/raft/members/membership.ts";
import type { Configuration } from "../../../../src/raft/types.ts";
import { SteppedRaft, snapshotAt } from "../../../support/actors/stepped-raft.ts";
import { configurationOf, memberOf } from "../../../support/core-node.ts";

const mebibyte = 1024 * 1024;
/** What a full core keeps, as in release 0.6. */
const shortHistoryBytes = 32 * mebibyte;
const longBytes = 8 * shortHistoryBytes;
const envelope = { to: "n1", term: 2 } as const;

/** A managed cluster in which n4 is to become a voter. */
function managed(expect: number, standingOfN3: "voter" | "leaving"): Configuration {
  const base = configurationOf(["n1", "n2", "n3"], ["n4"]);
  const members = { ...base.members, n3: memberOf("n3", standingOfN3), n4: memberOf("n4") };
  return { ...base, members, policy: { expect, dropAfterMs: 600_000 } };
}

const configuration = managed(3, "leaving");

/** A leader whose newest snapshot has a long history. Its own readers need revision 900. n4 has not responded yet. */
async function leader(members: Configuration = configuration, successorWaitMs?: number): Promise<SteppedRaft> {
  const raft = await SteppedRaft.start({ ...snapshotAt(5), configuration: members }, { successorWaitMs });
  raft.snapshotCost = longBytes + 1_000;
  raft.history = { bytes: longBytes, neededRevision: 900 };
  await raft.elect();
  await raft.receive({ ...envelope, kind: "appendEntriesMatched", from: "n2", matchIndex: 6 });
  raft.appliedIndex = 6;
  return raft;
}

function report(raft: SteppedRaft, from: string, revision: number, process = "1"): Promise<void> {
  const message = { kind: "readersReport", process, revision } as const;
  return raft.step({ kind: "serviceFromPeer", from, incarnation: from, message });
}

async function admitNewcomer(raft: SteppedRaft): Promise<void> {
  // The first tick has the share of a core measured.
  await raft.step({ kind: "tick" });
  await raft.step({ kind: "tick" });
  const hint = { index: 0, term: 0 };
  await raft.receive({ ...envelope, kind: "appendEntriesRejected", from: "n4", prevLogIndex: 5, hint });
}

async function shortening(leading: Promise<SteppedRaft> = leader()): Promise<SteppedRaft> {
  const raft = await leading;
  await report(raft, "n2", 800);
  await report(raft, "n3", 700);
  await admitNewcomer(raft);
  return raft;
}

function keptRevisions({ toStore }: SteppedRaft): number[] {
  return toStore.flatMap((message) => (message.kind === "shortenHistory" ? [message.keptRevision] : []));
}

function sentSnapshots({ sendSnapshots }: SteppedRaft): number[] {
  return sendSnapshots.map(({ snapshot }) => snapshot.lastIncludedIndex);
}

async function passTicks(raft: SteppedRaft, ticks: number, responding = ["n2", "n3"]): Promise<void> {
  for (let tick = 0; tick < ticks; tick++) {
    await raft.step({ kind: "tick" });
    for (const from of responding) await raft.receive({ ...envelope, kind: "heartbeatResponse", from, readRound: 0 });
  }
}

/** A leader with this share of a core, 3 MiB of live data, and that much history. */
async function hostWith(
  share: number | null,
  historyMiB: number,
  members = configuration,
  successorWaitMs?: number,
): Promise<SteppedRaft> {
  const raft = await leader(members, successorWaitMs);
  raft.cpuShare = share;
  raft.snapshotCost = (16 + 3 + historyMiB) * mebibyte;
  raft.history = { bytes: historyMiB * mebibyte, neededRevision: 900 };
  return raft;
}

function keptMiB({ toStore }: SteppedRaft): number[] {
  return toStore.flatMap((message) =>
    message.kind === "shortenHistory" ? [Math.round(message.keptBytes / mebibyte)] : [],
  );
}

describe("the history that a deploy keeps", () => {
  const cases: readonly (readonly [share: number, historyMiB: number, kept: readonly number[]])[] = [
    [1, 60, []],
    [1, 62, [32]],
    [1, 256, [32]],
    [0.7, 60, []],
    [0.5, 25, []],
    [0.5, 60, [16]],
    [0.25, 2, []],
    [0.25, 10, [1]],
    [0.25, 256, [1]],
  ];
  for (const [share, historyMiB, kept] of cases) {
    it(`is ${kept[0] ?? "all"} of ${historyMiB} MiB with ${share} of a core`, async () => {
      expect(keptMiB(await shortening(hostWith(share, historyMiB)))).to.deep.equal(kept);
    });
  }

  it("is as much on a slow host with a long grace period as on a fast one", async () => {
    expect(keptMiB(await shortening(hostWith(0.25, 60, configuration, 120_000)))).to.deep.equal([]);
    expect(keptMiB(await shortening(hostWith(0.25, 256, configuration, 120_000)))).to.deep.equal([32]);
    expect(keptMiB(await shortening(hostWith(1, 60, configuration, 5_000)))).to.deep.equal([]);
  });

  it("is all on a slow host if no voter waits, and nothing is measured", async () => {
    const raft = await shortening(hostWith(0.1, 60, managed(3, "voter")));
    expect([keptMiB(raft), raft.cpuMeasurements]).to.deep.equal([[], 0]);
  });

  it("is all on a slow host if no newcomer joins, as when all instances stop", async () => {
    const { n4: _, ...members } = configuration.members;
    const raft = await hostWith(0.1, 60, { ...configuration, learners: [], members });
    await report(raft, "n2", 800);
    await report(raft, "n3", 700);
    await passTicks(raft, 20);
    expect([keptMiB(raft), raft.cpuMeasurements]).to.deep.equal([[], 1]);
  });

  it("is decided only once the share is known, and a newcomer waits for that", async () => {
    const raft = await shortening(hostWith(null, 256));
    expect([keptMiB(raft), sentSnapshots(raft)]).to.deep.equal([[], []]);
    await raft.step({ kind: "cpuMeasured", share: 0.25 });
    await passTicks(raft, 1);
    expect(keptMiB(raft)).to.deep.equal([1]);
  });

  for (const isAdmitted of [true, false]) {
    it(
      isAdmitted ? "is short although a newcomer was silent at first" : "is all while an earlier learner is silent",
      async () => {
        const { n4: _, ...members } = configuration.members;
        const raft = await hostWith(0.25, 60, isAdmitted ? { ...configuration, learners: [], members } : configuration);
        await passTicks(raft, 1);
        switchConfiguration(raft.core, configuration);
        await passTicks(raft, 2 * raft.state.config.options.electionTimeoutTicks);
        await shortening(Promise.resolve(raft));
        expect(keptMiB(raft)).to.deep.equal(isAdmitted ? [1] : []);
      },
    );
  }

  it("is reported on rarely while it is small and no member leaves", async () => {
    const reportsOf = async (members: Configuration): Promise<number> => {
      const raft = await hostWith(1, 4, members);
      raft.serviceToPeers.length = 0;
      await passTicks(raft, 100);
      return raft.serviceToPeers.filter(({ to, message }) => to === "n2" && message.kind === "readersReport").length;
    };
    expect([await reportsOf(managed(3, "voter")), await reportsOf(configuration)]).to.deep.equal([1, 20]);
  });
});

describe("a long history before a newcomer's copy", () => {
  it("is shortened up to the oldest revision that any member needs, and a new snapshot is sent", async () => {
    const raft = await shortening();
    expect([keptRevisions(raft), sentSnapshots(raft)]).to.deep.equal([[700], []]);
    await raft.step({ kind: "fromStore", message: { kind: "historyShortened", historyBytes: shortHistoryBytes } });
    expect(raft.toStore.at(-1)).to.deep.equal({ kind: "takeSnapshot" });
    const snapshot = { ...snapshotAt(6), lastIncludedTerm: 2, configuration };
    await raft.step({ kind: "fromStore", message: { kind: "snapshotTaken", snapshot, bytes: 1 } });
    expect(sentSnapshots(raft)).to.deep.equal([6]);
  });

  it("stays if no voter is leaving", async () => {
    const raft = await shortening(leader(managed(3, "voter")));
    expect([keptRevisions(raft), sentSnapshots(raft)]).to.deep.equal([[], [5]]);
  });

  it("stays if the leaving voter needs no successor", async () => {
    const raft = await shortening(leader(managed(1, "leaving")));
    expect([keptRevisions(raft), sentSnapshots(raft)]).to.deep.equal([[], [5]]);
  });

  it("stays if the copy comes in time anyway", async () => {
    const raft = await leader();
    raft.snapshotCost = 2.25 * shortHistoryBytes;
    raft.history = { bytes: 1.75 * shortHistoryBytes, neededRevision: 900 };
    await shortening(Promise.resolve(raft));
    expect([keptRevisions(raft), raft.toStore.at(-1)]).to.deep.equal([[], { kind: "takeSnapshot" }]);
  });

  it("is shortened no further once the leaving voter has stopped", async () => {
    const raft = await shortening();
    await passTicks(raft, raft.state.config.options.electionTimeoutTicks + 1, ["n2"]);
    expect(keptRevisions(raft)).to.deep.equal([700, 0]);
  });

  it("is shortened if a voter starts to leave while the snapshot is made, which is then abandoned", async () => {
    const raft = await leader(managed(3, "voter"));
    await raft.step({ kind: "tick" });
    // The newest snapshot is now much larger than a new one, as after deletions.
    raft.snapshotCost = longBytes / 2.5;
    raft.history = { bytes: longBytes / 2.5 - 1_000, neededRevision: 900 };
    await shortening(Promise.resolve(raft));
    expect([raft.toStore.at(-1), keptRevisions(raft)]).to.deep.equal([{ kind: "takeSnapshot" }, []]);

    switchConfiguration(raft.core, configuration);
    await passTicks(raft, 2);
    expect(keptRevisions(raft)).to.deep.equal([700]);
    await raft.step({ kind: "fromStore", message: { kind: "historyShortened", historyBytes: shortHistoryBytes } });
    expect(raft.toStore.at(-1)).to.deep.equal({ kind: "abandonSnapshot" });
    await raft.step({ kind: "fromStore", message: { kind: "snapshotTaken", snapshot: null, bytes: 0 } });
    expect([raft.toStore.at(-1), sentSnapshots(raft)]).to.deep.equal([{ kind: "takeSnapshot" }, []]);
  });

  it("costs no new snapshot if readers keep most of it", async () => {
    const raft = await shortening();
    await raft.step({ kind: "fromStore", message: { kind: "historyShortened", historyBytes: 0.8 * longBytes } });
    expect(sentSnapshots(raft)).to.deep.equal([5]);
  });

  it("keeps the revisions of a reader that appears meanwhile", async () => {
    const raft = await shortening();
    await report(raft, "n2", 300);
    await passTicks(raft, 2);
    expect(keptRevisions(raft)).to.deep.equal([700, 300]);
  });

  it("keeps the revisions that a member's previous process needed", async () => {
    const raft = await leader();
    await report(raft, "n2", 800);
    await report(raft, "n3", 100);
    await report(raft, "n3", 850, "2");
    await admitNewcomer(raft);
    expect(keptRevisions(raft)).to.deep.equal([100]);
  });

  it("stays if a member does not report", async () => {
    const raft = await leader();
    await report(raft, "n2", 800);
    await admitNewcomer(raft);
    expect([keptRevisions(raft), sentSnapshots(raft)]).to.deep.equal([[], [5]]);
  });

  it("stays if a member's report is over a minute old", async () => {
    const raft = await leader();
    await report(raft, "n3", 700);
    await passTicks(raft, 60_000 / raft.state.config.options.tickMs);
    await report(raft, "n2", 800);
    await raft.receive({ ...envelope, kind: "heartbeatResponse", from: "n4", readRound: 0 });
    await admitNewcomer(raft);
    expect([raft.core.role, keptRevisions(raft)]).to.deep.equal(["leader", []]);
  });

  it("keeps the log's allowance for 20 s after a newcomer has joined", async () => {
    const raft = await shortening();
    raft.logAllowanceBytes = longBytes;
    await passTicks(raft, 1);
    raft.logAllowanceBytes = shortHistoryBytes;
    await passTicks(raft, 1);
    expect(raft.state.logAllowanceBytes).to.equal(longBytes);
    await passTicks(raft, 20_000 / raft.state.config.options.tickMs);
    expect(raft.state.logAllowanceBytes).to.equal(shortHistoryBytes);
  });

  it("has the store defer trimming for those 20 s, or until its disk is small", async () => {
    const deferrals = ({ toStore }: SteppedRaft): boolean[] =>
      toStore.flatMap((message) => (message.kind === "deferTrim" ? [message.isDeferred] : []));
    const ample = await shortening();
    await passTicks(ample, 2);
    expect(deferrals(ample)).to.deep.equal([true]);
    await passTicks(ample, 20_000 / ample.state.config.options.tickMs);
    expect(deferrals(ample)).to.deep.equal([true, false]);
    const small = await shortening();
    await small.step({ kind: "fromStore", message: { kind: "spareChanged", spareBytes: 4 * longBytes } });
    await passTicks(small, 1);
    expect(deferrals(small)).to.deep.equal([true, false]);
  });

  it("causes reports to all members, unlike a short one", async () => {
    const raft = await leader();
    const recipientsAt = async (bytes: number): Promise<string[]> => {
      raft.history = { bytes, neededRevision: 900 };
      raft.serviceToPeers.length = 0;
      await passTicks(raft, 5);
      return raft.serviceToPeers.flatMap(({ to, message }) => (message.kind === "readersReport" ? [to] : []));
    };
    expect(await recipientsAt(longBytes)).to.deep.equal(["n2", "n3", "n4"]);
    expect(await recipientsAt(1_000)).to.deep.equal([]);
  });
});
