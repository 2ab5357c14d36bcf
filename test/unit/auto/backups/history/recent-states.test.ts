import { expect } from "chai";
import { assess, type MemberAssessment } from "../../../../../src/auto/backups/history/assess.ts";
import type { BackupSize, RecentLimits } from "../../../../../src/auto/backups/history/recent-states.ts";
import { rankBackups } from "../../../../../src/auto/decide/backup-name.ts";
import { policyOf } from "../../../../../src/auto/setup/policy.ts";
import { backup, by, clusterOf, from, ran, voters } from "../files.ts";

const [second, minute, hour, day] = [1_000, 60_000, 3_600_000, 86_400_000];
const startMs = Date.UTC(2030, 0, 5, 7, 23, 11);

/** A destination that its current cluster prunes after each backup. */
class Destination {
  files: string[] = ran(1, null);
  readonly sizes = new Map<string, BackupSize>();
  /** The times of all backups that were ever saved. */
  readonly saved: number[] = [];
  limits: Partial<RecentLimits> = {};
  keep = 7;
  generation = 1;
  nowMs = startMs;

  get times(): number[] {
    return rankBackups(this.files).map(({ timeMs }) => timeMs);
  }

  assess(): MemberAssessment {
    const { generation, sizes, keep } = this;
    const recent = { bytes: 1_000, sizes, isShortOfSpace: false, ...this.limits };
    const node = { clusterId: clusterOf(generation), lineage: { line: 1, generation }, nodeId: "n1" };
    const member = { ...node, voters, alive: null, stale: new Set<string>(), recent };
    const listing = { names: this.files, otherSeries: [], older: [], ownOlder: [] };
    const policy = policyOf({ name: "app", isAlone: false });
    const options = { ...policy, restore: true, keep, everyMs: day, foundingId: null, member };
    return assess(listing, options).member ?? expect.fail();
  }

  save(afterMs: number, bytes = 1): string {
    const name = this.#add(afterMs);
    this.sizes.set(name, { timeMs: this.nowMs, bytes });
    const { expired } = this.assess();
    this.files = this.files.filter((file) => !expired.includes(file));
    return name;
  }

  run(ms: number, bytes = 1): void {
    for (const endMs = this.nowMs + ms; this.nowMs < endMs;) this.save(61 * second, bytes);
  }

  /** The cluster saves a final backup, and another is founded from it. */
  redeploy(afterMs: number): string {
    const name = this.#add(afterMs, by("n1"));
    this.files.push(...ran(this.generation + 1, from(this.generation++, this.saved.length)));
    this.sizes.clear();
    return name;
  }

  /** The most that going back to a time in this span loses, beyond what it would if nothing were pruned. */
  lossMs(spanMs: number): number {
    const { times, saved, nowMs } = this;
    const losses = saved.map((timeMs, at) =>
      (saved[at + 1] ?? nowMs) > nowMs - spanMs ? timeMs - (times.find((kept) => kept <= timeMs) ?? 0) : 0,
    );
    return Math.max(...losses);
  }

  #add(afterMs: number, more: object = {}): string {
    this.nowMs += afterMs;
    this.saved.push(this.nowMs);
    const name = backup(this.generation, this.saved.length, { timeMs: this.nowMs, ...more });
    this.files.push(name);
    return name;
  }
}

function expectPromise(destination: Destination): void {
  expect(destination.lossMs(10 * minute)).to.equal(0);
  expect(destination.lossMs(2 * hour)).to.be.at.most(11 * minute);
  expect(destination.lossMs(day)).to.be.at.most(hour + minute);
}

describe("the recent states", function () {
  this.timeout(60_000);

  it("cover the last day at all times, with about 45 backups @slow", () => {
    const destination = new Destination();
    for (let round = 0; round < 40; round++) {
      destination.run(41 * minute);
      expectPromise(destination);
    }
    expect(destination.times.length).to.be.within(43, 49);
  });

  it("include those of earlier clusters, and a crash loop pushes none out", () => {
    const destination = new Destination();
    destination.run(3 * hour);
    const beforeDeploy = destination.redeploy(20 * second);
    for (let crashes = 1; crashes <= 60; crashes++) {
      destination.save(10 * second);
      destination.redeploy(15 * second);
      if (crashes === 20) expect(destination.files).to.include(beforeDeploy);
      expectPromise(destination);
    }
    expect(destination.assess().lacked).to.eql([]);
  });

  it("hold the state of an idle cluster for a day after its next change", () => {
    const destination = new Destination();
    destination.run(30 * minute);
    const idle = destination.save(minute);
    destination.save(20 * hour);
    destination.save(23 * hour);
    expect(destination.files).to.include(idle);
    destination.save(3 * hour);
    expect(destination.files).to.not.include(idle);
  });

  it("make no backup due within a day of the latest, even with `keep: 1`", () => {
    const destination = Object.assign(new Destination(), { keep: 1 });
    for (let hours = 0; hours < 30; hours++) destination.save(hour);
    expect(destination.assess().intervalStart?.timeMs).to.equal(destination.nowMs);
    expectPromise(destination);
  });

  it("stay if the clock is set back", () => {
    const destination = new Destination();
    destination.run(hour);
    const before = destination.times;
    destination.save(-365 * day);
    expect(destination.times).to.include.members(before);
  });

  for (const [count, factor] of [
    [24, 2],
    [12, 4],
  ] as const)
    it(`thin out evenly if the budget holds ${count}${count > 12 ? " @slow" : ""}`, () => {
      const destination = Object.assign(new Destination(), { limits: { bytes: count * 10 + 9 } });
      for (let round = 0; round < 40; round++) {
        destination.run(41 * minute, 10);
        expect(destination.assess().recent.kept.length).to.be.at.most(count);
        // At its far end, a span has the gaps of the next one.
        for (const [spanMs, stepMs] of [
          [10 * minute, minute],
          [2 * hour, 10 * minute],
          [day, hour],
        ] as const)
          expect(destination.lossMs(spanMs - factor * stepMs)).to.be.at.most(factor * stepMs + minute);
      }
      expect(destination.times, "with two of the intervals, and the latest").to.have.length(count + 3);
    });

  for (const count of [3, 4, 6])
    it(`hold a state for each tier at all times if the budget holds ${count} @slow`, () => {
      const destination = Object.assign(new Destination(), { limits: { bytes: count * 10 } });
      destination.run(3 * hour, 10);
      while (destination.nowMs < startMs + 2 * day) {
        destination.save(3 * minute + second, 10);
        const { times, nowMs } = destination;
        const ageAt = (agoMs: number): number => nowMs - (times.find((timeMs) => timeMs <= nowMs - agoMs) ?? 0);
        expect(ageAt(15 * minute)).to.be.at.most(124 * minute);
        expect(ageAt(2 * hour)).to.be.at.most(10 * hour + 4 * minute);
        expect(destination.assess().recent.kept.length).to.be.at.most(count);
      }
    });

  it("are none if the budget is 0, or below one backup", () => {
    for (const bytes of [0, 9]) {
      const destination = Object.assign(new Destination(), { limits: { bytes } });
      destination.run(15 * minute, 10);
      expect(destination.times).to.eql([destination.nowMs, destination.saved[0]]);
    }
  });

  it("survive an hour of inflated backups", () => {
    const destination = new Destination();
    destination.run(hour);
    destination.run(55 * minute, 5_000);
    expectPromise(destination);
    destination.run(10 * minute, 5_000);
    expect(destination.assess().recent.kept).to.eql([]);
  });

  it("are measured before a restarted voter applies the budget, and other voters never apply it", () => {
    const destination = new Destination();
    destination.run(3 * hour);
    destination.sizes.clear();
    expect(destination.assess().recent).to.include({ thinnedBy: null, unmeasured: null });
    destination.save(minute, 500);
    expectPromise(destination);
    const { name, bytesMax } = destination.assess().recent.unmeasured ?? expect.fail();
    expect([bytesMax, (rankBackups([name])[0]?.timeMs ?? 0) >= destination.nowMs - hour]).to.eql([500, true]);
    destination.sizes.set(name, { timeMs: destination.nowMs - hour, bytes: 1 });
    expect(destination.assess().recent).to.include({ thinnedBy: null, unmeasured: null });
  });
});
