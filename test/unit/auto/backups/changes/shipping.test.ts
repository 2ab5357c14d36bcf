import { expect } from "chai";
import { describe, it } from "mocha";
import { chainFrom, changesOf } from "../../../../../src/auto/backups/changes/chain.ts";
import { foldNameOf, parseChangesName } from "../../../../../src/auto/backups/changes/names.ts";
import { redundantRevisionOf } from "../../../../../src/auto/backups/changes/outage.ts";
import { condensedListing } from "../../../../../src/auto/backups/history/condense.ts";
import type {
  BackupsConfig,
  BackupsEffect,
  BackupsInput,
  BackupsStep,
  ShipperView,
  ShipResult,
} from "../../../../../src/auto/backups/state.ts";
import { stepStopping } from "../../../../../src/auto/backups/step.ts";
import { parseBackupName, rankBackups } from "../../../../../src/auto/decide/backup-name.ts";
import { backup, by, clusterOf, from, ran } from "../files.ts";
import { crashed, day, Rig } from "../rig.ts";
import { abandoned, changes } from "./fold-rig.ts";

/** The only voter of a cluster with continuous backup. Its revision is its applied index. */
class ShipRig extends Rig {
  role: ShipperView["role"] = "leader";
  metadataIndex = 0;
  bytes = 10;
  /** What an upload gives instead of a file. Null if it never ends. */
  outcome: ShipResult | null | undefined;

  constructor(files: readonly string[], revision = 1, config: Partial<BackupsConfig> = {}, generation = 1) {
    super(files, { continuous: true, hasInterval: true, ...config });
    this.revision = revision;
    this.settle(generation, false).start(5_000);
    this.isVoter = true;
  }

  override get step(): BackupsStep {
    const { role, revision, metadataIndex } = this;
    const shipper = { role, revision, metadataIndex, appliedIndex: Math.max(revision, metadataIndex) };
    return { ...super.step, shipper: this.isVoter ? shipper : null };
  }

  /** One write in each tick. */
  write(ms: number): this {
    this.run(ms, () => void (this.revision += 1));
    return this;
  }

  /** The pauses between the attempts to save a backup, rounded down to 5 s. */
  savePauses(ms: number): number[] {
    const times: number[] = [];
    this.run(ms, () => {
      if (this.count("save") > times.length) times.push(this.nowMs);
    });
    return times.slice(1).map((atMs, at) => Math.floor((atMs - (times[at] ?? 0)) / 5_000) * 5);
  }

  /** Drops the history, and returns whether a backup follows within 6 s. */
  bridges(): boolean {
    const before = this.count("save");
    this.outcome = { kind: "needsBackup" };
    this.write(1_500).outcome = undefined;
    return this.write(4_500).count("save") > before;
  }

  /** The change files that these inputs start while the node stops. */
  stopping(...kinds: readonly ("tick" | "blocked" | "drained")[]): BackupsEffect[] {
    const { step } = this;
    for (const kind of kinds) stepStopping(step, { kind });
    return step.effects.filter(({ kind }) => kind === "ship");
  }

  get spans(): string[] {
    return changesOf(this.files, clusterOf(1)).files.map(({ after, index }) => `${after}-${index}`);
  }

  protected override respond(effect: BackupsEffect): BackupsInput | null {
    if (effect.kind === "readHeader") {
      const revision = this.failing.has(effect.kind) ? null : (parseBackupName(effect.name)?.index ?? null);
      return { kind: "headerRead", name: effect.name, revision };
    }
    if (effect.kind !== "ship" || this.outcome === null) return null;
    const { revision, metadataIndex, bytes, nowMs: timeMs } = this;
    const name = changes(effect.afterIndex, Math.max(revision, metadataIndex), { revision, timeMs });
    if (this.outcome === undefined) this.files.add(name);
    return { kind: "shipped", id: effect.id, result: this.outcome ?? { kind: "written", name, bytes } };
  }
}

const run = (first: number, count: number): string[] =>
  Array.from({ length: count }, (_, at) => changes(first + at, first + at + 1, { timeMs: at }));

describe("the names of change files", () => {
  it("hold the span and the revision, and lead to the fold's name", () => {
    const name = changes(3, 7, { revision: 5 });
    expect(parseChangesName(name)).to.include({ after: 3, index: 7, revision: 5, clusterId: clusterOf(1) });
    expect([parseBackupName(name), foldNameOf({ name })]).to.eql([null, backup(1, 7, { timeMs: 1 })]);
  });

  it("exclude markers, empty spans and other files", () => {
    const final = backup(1, 7, by("n1")).replace(".balsa", ".3-5.changes");
    for (const name of [`${changes(3, 7)}.abandoned`, changes(7, 7), final, "notes.changes"])
      expect(parseChangesName(name), name).to.equal(null);
  });

  it("form a chain of the files that reach furthest, up to a gap or an earlier term", () => {
    const names = [
      changes(1, 3),
      changes(1, 5),
      changes(3, 4),
      changes(4, 8, { term: 3 }),
      changes(8, 9),
      changes(10, 11, { term: 3 }),
    ];
    const files = names.flatMap((name) => parseChangesName(name) ?? []);
    const chains = rankBackups([backup(1, 2)]).flatMap((base) => [
      chainFrom(base, files),
      chainFrom(base, files.toReversed()),
    ]);
    expect(chains.map((chain) => chain.files.map(({ index }) => index))).to.eql([
      [5, 8],
      [5, 8],
    ]);
  });

  it("are hidden in a long listing only if a backup covers them, and no disk was rolled back", () => {
    const hiddenOf = (names: string[]): number | undefined => {
      for (const work = condensedListing(names, { name: "app", isAlone: false, keep: 7, everyMs: day }); ;) {
        const slice = work.next();
        if (slice.done === true) return slice.value.hidden;
      }
    };
    const names = [...run(1, 4_100), backup(1, 4_031)];
    expect([hiddenOf(names), hiddenOf([...names, `${changes(1, 2)}.abandoned`])]).to.eql([30, 0]);
  });
});

describe("shipping", () => {
  it("continues the listed chain once a second, and makes no request while idle", () => {
    const rig = new ShipRig([...crashed, changes(1, 4)], 4).write(10_000);
    rig.run(2_000);
    const spans = rig.spans.map((span) => span.split("-").map(Number));
    expect(spans.length).to.be.within(10, 12);
    expect(spans.slice(1).map(([after]) => after)).to.eql(spans.slice(0, -1).map(([, index]) => index));
    expect(spans.at(-1)?.[1]).to.equal(rig.revision);
    const before = rig.count("ship");
    rig.run(20_000);
    expect([rig.count("ship"), rig.count("readHeader")]).to.eql([before, 0]);
  });

  it("saves a change of the metadata", () => {
    const rig = Object.assign(new ShipRig(crashed), { metadataIndex: 3 });
    rig.run(5_000);
    expect(rig.spans).to.eql(["1-3"]);
  });

  it("needs the option, and a voter that leads or stands in", () => {
    expect(new ShipRig(crashed, 1, { continuous: false }).write(3_000).count("ship")).to.equal(0);
    const rig = Object.assign(new ShipRig(crashed), { role: "follower" }).write(3_000);
    expect(rig.count("ship")).to.equal(0);
    rig.files.add(changes(1, 9));
    rig.role = "standIn";
    rig.run(2_000);
    expect(rig.spans).to.eql(["1-9", `9-${rig.revision}`]);
  });

  it("covers the whole span after failures, and logs them once", () => {
    const rig = new ShipRig(crashed);
    rig.outcome = { kind: "failed", failure: "denied" };
    rig.write(30_000).outcome = undefined;
    expect(rig.count("ship")).to.be.within(6, 9);
    rig.run(6_000);
    expect(rig.spans).to.eql([`1-${rig.revision}`]);
    expect(rig.lines.filter((line) => line.includes("could not be saved"))).to.have.length(1);
  });

  it("repeats a silent upload, and runs at most two", () => {
    const rig = Object.assign(new ShipRig(crashed), { outcome: null });
    expect([rig.write(4_000).count("ship"), rig.write(30_000).count("ship")]).to.eql([1, 2]);
  });

  it("saves backups instead if the history is too short, 5 s apart and in 5 % of the time", () => {
    const savesWith = (saveMs: number): number =>
      Object.assign(new ShipRig(crashed), { saveMs, outcome: { kind: "needsBackup" } })
        .write(60_000)
        .count("save");
    expect(savesWith(0)).to.be.within(9, 12);
    expect(savesWith(1_000)).to.equal(3);
  });

  it("saves a bridge at once after an ordinary backup, but not after another bridge", () => {
    const rig = Object.assign(new ShipRig(ran(1, null)), { saveMs: 3_000 }).write(8_000);
    expect([rig.count("save"), rig.bridges(), rig.bridges()]).to.eql([1, true, false]);
  });

  it("saves a bridge at once after an ordinary backup has failed, and pauses after a failed bridge", () => {
    const rig = new ShipRig(crashed, 1, { hasInterval: false });
    rig.failing.add("save");
    expect(rig.write(65_000).count("save")).to.equal(1);
    expect([rig.bridges(), rig.write(10_000).count("save") <= 5]).to.eql([true, true]);
  });

  it("retries the cluster's first backup after 5 s, and doubles the pause up to a minute", () => {
    const pausesOf = (files: readonly string[], config: Partial<BackupsConfig>): number[] => {
      const rig = new ShipRig(files, 2, config);
      rig.failing.add("save");
      return rig.savePauses(210_000);
    };
    expect(pausesOf(ran(1, null), {})).to.eql([5, 10, 20, 40, 60, 60]);
    expect(pausesOf(ran(1, null), { everyMs: 20_000 }).slice(0, 4)).to.eql([5, 10, 20, 20]);
    expect(pausesOf(ran(1, null), { continuous: false })).to.eql([60, 60, 60]);
    expect(pausesOf(crashed, { hasInterval: false })).to.eql([60, 60]);
  });

  it("saves a backup if the last one's header cannot be read", () => {
    const rig = new ShipRig(crashed);
    rig.failing.add("readHeader");
    expect([rig.write(8_000).count("save"), rig.spans.length > 0]).to.eql([1, true]);
  });

  it("saves a backup after 600 files, or once the chain outweighs 16 MiB", () => {
    const long = new ShipRig([...crashed, ...run(1, 595)], 596);
    expect([long.write(3_000).count("save"), long.write(5_000).count("save")]).to.eql([0, 1]);
    const heavy = Object.assign(new ShipRig(crashed), { bytes: 2 * 2 ** 20 });
    expect([heavy.write(7_000).count("save"), heavy.write(5_000).count("save")]).to.eql([0, 1]);
  });

  it("stops at 3600 files, and tries only a few of the deletions that are denied", () => {
    const rig = new ShipRig([...crashed, ...run(1, 3_598), backup(1, 3_599)], 3_599);
    rig.failing.add("delete");
    expect([rig.write(15_000).count("ship"), rig.count("delete") <= 12]).to.eql([2, true]);
    expect(rig.lines.filter((line) => line.includes("continuous backup has stopped"))).to.have.length(1);
  });
});

describe("the last change file of a node that stops", () => {
  it("waits neither for the second to pass, nor for an upload with fewer changes", () => {
    const rig = Object.assign(new ShipRig(crashed), { outcome: null }).write(2_000);
    expect(rig.stopping("tick")).to.eql([]);
    expect(rig.stopping("drained")[0]).to.include({ afterIndex: 1, isLast: true });
  });

  it("is left out if all changes are saved or on their way, unless an exit has blocked that upload", () => {
    const rig = new ShipRig(crashed).write(2_000);
    rig.run(2_000);
    expect(rig.stopping("drained")).to.eql([]);
    Object.assign(rig, { outcome: null, revision: rig.revision + 1 }).run(2_000);
    expect([rig.stopping("drained").length, rig.stopping("blocked", "drained").length]).to.eql([0, 1]);
  });
});

describe("the retries of a final backup", () => {
  /** Has saved all, and then gets only errors for `ms`. */
  function failing(ms: number, config: Partial<BackupsConfig> = {}): ShipRig {
    const rig = new ShipRig(crashed, 1, config).write(2_000);
    rig.run(2_000);
    rig.failing.add("mark");
    rig.outcome = { kind: "failed", failure: "denied" };
    rig.run(15_000, ({ state }) => state.shipping.outage !== null);
    rig.run(ms);
    return rig;
  }

  function redundantAfter(rig: ShipRig): number | null {
    rig.stopping("drained");
    return redundantRevisionOf(rig.state);
  }

  it("are dropped once writes have failed for 10 s, if nothing is unsaved", () => {
    const rig = failing(13_000);
    expect([redundantAfter(failing(9_000)), redundantAfter(rig)]).to.eql([null, rig.revision]);
  });

  it("stay if keys, metadata or tokens may be unsaved", () => {
    const rigs = [
      failing(13_000).write(250),
      Object.assign(failing(13_000), { metadataIndex: 99 }),
      failing(13_000, { tokens: false }),
    ];
    expect(rigs.map(redundantAfter)).to.eql([null, null, null]);
  });

  it("return with the first write that succeeds", () => {
    const rig = failing(13_000);
    rig.failing.clear();
    rig.run(4_000);
    expect(redundantAfter(rig)).to.equal(null);
  });
});

describe("change files after a rollback", () => {
  it("are marked before anything is shipped, and a backup follows", () => {
    const old = Array.from({ length: 40 }, (_, at) => changes(at + 1, at + 2, { term: 1 }));
    const rig = new ShipRig([...ran(1, null), backup(1, 1, { term: 1 }), ...old], 50);
    rig.election = { term: 2, inherited: { term: 1, index: 4 } };
    rig.failing.add("mark");
    rig.write(3_000);
    expect([rig.count("ship"), rig.count("save")]).to.eql([0, 0]);
    rig.failing.clear();
    rig.write(10_000);
    expect(rig.named(".changes.abandoned")).to.have.members(old.slice(3).map((name) => `${name}.abandoned`));
    expect([rig.count("ship") > 0, rig.count("save")]).to.eql([true, 1]);
  });

  it("are marked once a backup shows that the voter is not just behind", () => {
    const rig = new ShipRig([...crashed, changes(1, 40)], 4);
    rig.run(10_000);
    expect(rig.named(".abandoned")).to.eql([`${changes(1, 40)}.abandoned`]);
  });
});

describe("the pruning of change files", () => {
  const keptOf = (rig: ShipRig): string[] => {
    rig.run(8_000);
    return [...rig.files].filter((name) => name.includes(".changes"));
  };

  it("needs the leader and a periodic backup, but not the option", () => {
    const files = [...crashed, ...run(1, 4), backup(1, 3), backup(1, 5, by("n2"))];
    expect(keptOf(new ShipRig(files, 5, { continuous: false }))).to.eql(run(1, 4).slice(2));
    expect(keptOf(Object.assign(new ShipRig(files, 5), { role: "follower" }))).to.eql(run(1, 4));
  });

  it("spares an earlier cluster's files beyond the restored position", () => {
    const files = [...crashed, ...run(1, 2), changes(7, 8), ...ran(2, from(1, 3)), backup(2, 1)];
    expect(keptOf(new ShipRig(files, 1, {}, 2))).to.eql([changes(7, 8)]);
  });

  it("spares an abandoned file, since a later abandoned backup may be from before another rollback", () => {
    const kept = abandoned(changes(1, 3, { timeMs: 5 }));
    const files = [...crashed, backup(1, 9), ...kept, ...abandoned(backup(1, 4, { timeMs: 9 }))];
    expect(keptOf(new ShipRig(files, 9))).to.eql(kept);
  });

  it("spares the file that a pending fold needs as a bridge", () => {
    const kept = [changes(1, 2), ...abandoned(changes(2, 4))];
    expect(keptOf(new ShipRig([...crashed, backup(1, 9), ...kept], 9))).to.eql(kept);
  });
});
