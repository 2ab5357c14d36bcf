import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { createCounterMemory, SharedCounters } from "../../../../src/actors/runtime/shared-counters.ts";
import { BackupLag } from "../../../../src/server/status/backup-lag.ts";
import { type FakeClock, fakeClocks } from "../../../support/fake-clock.ts";

describe("the backup lag", () => {
  const useFakeClock = fakeClocks();
  let clock: FakeClock;
  let counters: SharedCounters;
  let lag: BackupLag;
  let isLeader: boolean;
  let logged: string[];

  const seconds = (): number | undefined => lag.family.samples[0]?.value;
  const kinds = (): string[] => lag.alarms.map(({ kind }) => kind);

  /** Advances the revision once a second. */
  function write(from: number, to: number): void {
    for (let revision = from; revision <= to; revision++) {
      counters.set("revisionApplied", revision);
      clock.tick(1_000);
    }
  }

  beforeEach(() => {
    clock = useFakeClock();
    counters = new SharedCounters(createCounterMemory());
    counters.set("backupContinuous", 1);
    isLeader = true;
    logged = [];
    lag = new BackupLag(
      counters,
      () => isLeader,
      (level) => void logged.push(level),
    );
  });

  afterEach(() => lag.stop());

  it("is zero while only the log advances, as when leases are renewed", () => {
    counters.set("appliedIndex", 50);
    clock.tick(60_000);
    expect([seconds(), kinds(), logged]).to.deep.equal([0, [], []]);
  });

  it("is the age of the oldest unsaved change, and an alarm above 10 s that is logged once", () => {
    write(1, 11);
    expect([seconds(), kinds()]).to.deep.equal([10, []]);
    write(12, 15);
    expect([seconds(), kinds(), logged]).to.deep.equal([14, ["backup-lag"], ["warn"]]);
    counters.set("savedRevision", 12);
    expect([seconds(), kinds()]).to.deep.equal([2, []]);
    counters.set("savedRevision", 15);
    clock.tick(1_000);
    expect([seconds(), logged]).to.deep.equal([0, ["warn", "info"]]);
  });

  it("is an alarm while the destination hides a file, also on a follower and without the option", () => {
    counters.set("backupContinuous", 0);
    isLeader = false;
    counters.set("backupUnlisted", 1);
    clock.tick(2_000);
    expect([kinds(), logged]).to.deep.equal([["backup-lag"], ["warn"]]);
    expect(lag.alarms[0]?.detail).to.include("does not list a file");
    counters.set("backupUnlisted", 0);
    expect(kinds()).to.deep.equal([]);
  });

  it("counts a change of the metadata", () => {
    counters.set("metadataIndex", 7);
    clock.tick(12_000);
    expect(kinds()).to.deep.equal(["backup-lag"]);
    counters.set("savedIndex", 7);
    expect(seconds()).to.equal(0);
  });

  it("is absent without the option and on a follower, and starts again under a new leader", () => {
    counters.set("backupContinuous", 0);
    write(1, 15);
    expect([seconds(), kinds()]).to.deep.equal([undefined, []]);
    counters.set("backupContinuous", 1);
    write(16, 30);
    isLeader = false;
    write(31, 31);
    expect([seconds(), kinds()]).to.deep.equal([undefined, []]);
    isLeader = true;
    write(32, 33);
    expect(seconds()).to.equal(1);
  });

  it("stays exact for the oldest change through a long outage, and ends with it", () => {
    write(1, 3_700);
    expect(seconds()).to.equal(3_699);
    counters.set("savedRevision", 3_699);
    expect(seconds()).to.be.above(0);
    counters.set("savedRevision", 3_700);
    expect(seconds()).to.equal(0);
  });
});
