import { expect } from "chai";
import { stoppingKeepAliveName } from "../../../../src/auto/backups/keep-alive.ts";
import { finalMarkersOf, onNodeStart } from "../../../../src/auto/backups/starting.ts";
import { type BackupsConfig } from "../../../../src/auto/backups/state.ts";
import { alarmsOf } from "../../../../src/auto/backups/step.ts";
import { rankBackups } from "../../../../src/auto/decide/backup-name.ts";
import { acceptsOrigin } from "../../../../src/auto/decide/founding.ts";
import { obstacleToRestore } from "../../../../src/auto/decide/gates.ts";
import { down, hosting } from "../fixtures.ts";
import { alive, backup, by, clusterOf, from, marker, originMarker, ran, series } from "./files.ts";
import { crashed, day, minute, onlyVoter, Rig, stopped } from "./rig.ts";

describe("a voter with backups", () => {
  it("replaces its keep-alive file every 10 s, and otherwise only lists once a minute while it is idle", () => {
    const rig = new Rig(crashed).settle(1);
    rig.run(10 * minute);
    expect(rig.named(".alive").length).to.be.within(1, 2);
    expect([rig.count("mark"), rig.count("delete"), rig.count("list"), rig.count("save")]).to.eql([59, 58, 10, 0]);
  });

  it("lets the voter before it save the first backup, and saves it only if that voter fails", () => {
    for (const hasFailed of [false, true]) {
      const rig = new Rig(ran(1, null)).settle(1);
      rig.voters = ["n0", "n1"];
      rig.run(1_500);
      rig.others = [hosting(0, [0, 1], { clusterId: clusterOf(1) }, { isBackingUp: true })];
      rig.run(20_000);
      expect(rig.count("save")).to.equal(0);
      if (!hasFailed) rig.files.add(backup(1, 1));
      rig.others = [];
      rig.run(5_000);
      expect([rig.count("save"), rig.backups]).to.eql([hasFailed ? 1 : 0, 1]);
    }
  });

  it("writes another keep-alive file if one write hangs", () => {
    const rig = new Rig(crashed).settle(1);
    rig.hangs = 1;
    rig.run(7_000);
    expect(rig.named(".alive")).to.have.length(1);
  });

  it("saves a backup in each minute with changes, and keeps only the newest without a budget for recent states", () => {
    const rig = new Rig(crashed).settle(1);
    rig.run(5.5 * minute, () => rig.revision++);
    expect([rig.count("save"), rig.backups]).to.eql([5, 2]);
    rig.run(5 * minute);
    expect(rig.count("save"), "the last changes").to.equal(6);
  });

  it("keeps recent states only with restore and without everyMs", () => {
    const minutes = [1, 2, 3, 4].map((count) => backup(1, 1 + count, { timeMs: count * minute }));
    for (const [config, count] of [
      [{}, 5],
      [{ hasInterval: true }, 2],
      [{ restore: false }, 2],
    ] as const) {
      const rig = new Rig([...crashed, ...minutes], { recentBytes: 1_000, ...config }).settle(1);
      rig.revision = 5;
      rig.run(10_000);
      expect(rig.backups).to.equal(count);
    }
  });

  it("applies the budget once it could measure the earlier backups, and says so once", () => {
    const rig = new Rig(crashed, { recentBytes: 20 }).settle(1);
    rig.failing.add("measure");
    rig.run(6.5 * minute, () => rig.revision++);
    expect(rig.backups).to.equal(7);
    expect(rig.count("measure")).to.be.within(1, 7);
    rig.failing.clear();
    rig.run(3 * minute, () => rig.revision++);
    expect(rig.backups).to.equal(4);
    expect(rig.lines.filter((line) => line.includes("raise backups.recentBytes"))).to.have.length(1);
  });

  it("deletes recent states until half of the disk is free, and no other backups", () => {
    const rig = new Rig(crashed, { recentBytes: 1_000 }).settle(1);
    rig.run(9.5 * minute, () => rig.revision++);
    rig.run(minute);
    for (const backupsMax of [5, 0]) {
      rig.backupsMax = backupsMax;
      rig.run(1.5 * minute);
      expect(rig.backups).to.equal(Math.max(2, backupsMax));
    }
    expect(rig.lines.filter((line) => line.includes("more than half full"))).to.have.length(1);
  });

  it("keeps that pace after two slow uploads", () => {
    const rig = new Rig(crashed).settle(1);
    rig.run(10.5 * minute, () => {
      rig.saveMs = [0, 1, 4, 5].includes(rig.count("save")) ? 20_000 : 0;
      rig.revision++;
    });
    expect(rig.count("save")).to.equal(10);
    expect(rig.lines.filter((line) => !line.startsWith("info"))).to.eql([]);
  });

  it("warns once if every upload is slow, and returns to a minute after a quick one @slow", () => {
    const rig = new Rig(crashed).settle(1);
    rig.saveMs = 20_000;
    rig.run(20 * minute, () => rig.revision++);
    const warnings = rig.lines.filter((line) => line.startsWith("warn"));
    expect(warnings).to.have.length(1);
    expect(warnings[0]).to.match(/took at least 20 s\. So changes are saved only every 40\d s/);
    rig.saveMs = 0;
    const isLogged = (): boolean => rig.lines.includes("info changes are saved in /my backups each minute again");
    expect(rig.run(7 * minute, () => ++rig.revision > 0 && isLogged())).to.equal(true);
    const saves = rig.count("save");
    rig.run(3.5 * minute, () => rig.revision++);
    expect(rig.count("save") - saves).to.equal(3);
  });

  it("spends 5 % of the time on those backups after the first three, and makes none with everyMs or without restore @slow", () => {
    for (const [config, saves] of [
      [{}, 4],
      [{ hasInterval: true }, 0],
      [{ restore: false }, 0],
    ] as const) {
      const rig = new Rig(crashed, config).settle(1);
      rig.saveMs = 12_000;
      rig.run(10 * minute, () => rig.revision++);
      expect(rig.count("save")).to.equal(saves);
    }
  });

  it("warns if the store denies deletions, adds no files after 5 minutes, and resumes when the store allows them @slow", () => {
    const rig = new Rig(crashed).settle(1);
    rig.failing.add("delete");
    rig.run(6 * minute, () => rig.revision++);
    const [files, saves] = [[...rig.files], rig.count("save")];
    rig.run(30 * minute, () => rig.revision++);
    expect([...rig.files]).to.eql(files);
    expect(rig.named(".alive")).to.have.length(32);
    const warnings = rig.lines.filter((line) => !line.startsWith("info"));
    expect(warnings).to.have.length(2);
    expect(warnings[0]).to.match(/^warn cannot delete .*denied/);
    expect(warnings[1]).to.match(/^warn .* does not show that it still runs/);
    rig.failing.clear();
    rig.run(3 * minute);
    expect(rig.lines).to.include("info /my backups allows deletions again");
    expect(rig.named(".alive").length).to.be.within(1, 2);
    expect([rig.count("save") > saves, rig.named(".alive").some((name) => files.includes(name))]).to.eql([true, false]);
  });

  for (const [failing, seconds] of [
    [["mark", "delete"], 12],
    [["mark", "delete"], 600],
    [["delete"], 240],
  ] as const)
    it(`goes on with keep-alive files and backups each time that ${failing.join(" and ")} fail for ${seconds} s${seconds > 60 ? " @slow" : ""}`, () => {
      const rig = new Rig(crashed).settle(1);
      for (let outage = 0; outage < 3; outage++) {
        rig.run(minute, ({ state }) => [...state.files.attempts.keys()].some((name) => rig.files.has(name)));
        for (const kind of failing) rig.failing.add(kind);
        rig.run(seconds * 1_000);
        rig.failing.clear();
        const [marks, saves] = [rig.count("mark"), rig.count("save")];
        rig.run(25_000, () => rig.revision++);
        expect(rig.count("mark") - marks).to.be.at.least(2);
        rig.run(40_000);
        expect(rig.count("save")).to.be.above(saves);
      }
      expect(rig.lines.join()).to.not.include("does not show that it still runs");
    });

  it("deletes many files after one assessment", () => {
    const rig = new Rig([...crashed, ...Array.from({ length: 30 }, (_, count) => alive(1, "n1", count))]).settle(1);
    const assessments = new Set<unknown>();
    rig.run(9_000, () => void assessments.add(rig.state.files.assessed));
    expect([rig.count("delete"), assessments.size < 8]).to.eql([30, true]);
  });

  it("keeps the interval beside a backup with a future time", () => {
    const rig = new Rig([backup(1, 1, { timeMs: day })], { everyMs: minute, hasInterval: true }).settle(1);
    rig.run(3.5 * minute);
    expect(rig.count("save")).to.equal(3);
  });

  it("looks for a successor after an outage, records it, and raises the alarm", () => {
    const rig = new Rig(crashed).settle(1);
    rig.run(5_000);
    rig.failing.add("mark").add("list");
    rig.run(35_000);
    for (const name of ran(2, from(1, 1))) rig.files.add(name);
    rig.failing.clear();
    rig.run(8_000);
    expect(rig.named(".conflict")).to.have.length(1);
    const command = `balsa backups choose ${clusterOf(2)} --name app --backup-dir '/my backups'`;
    expect(alarmsOf(rig.state).twoClusters).to.include(command).and.include(clusterOf(1));
    const next = new Rig([...rig.files]);
    expect(next.found(2 * minute)).to.equal(false);
    expect(next.lines.at(-1)).to.include(command);
  });
});

describe("a founding with restore", () => {
  it("writes its origin marker before it settles, and does not wait for an empty destination or complete final backups", () => {
    for (const files of [[], stopped]) {
      const rig = new Rig(files);
      expect(rig.found(4_000)).to.equal(true);
      expect(rig.named(".origin").at(-1)).to.include(files === stopped ? `${clusterOf(1)}-2-5-complete` : ".none.");
    }
  });

  it("waits while another cluster runs, and for 30 s after its last change", () => {
    const rig = new Rig(crashed);
    const beat = (): unknown => rig.nowMs % 10_000 === 0 && rig.files.add(alive(1, "n1", rig.nowMs));
    expect(rig.found(2 * minute, beat)).to.equal(false);
    expect(rig.lines.at(-1)).to.include('another cluster uses the name "app"');
    expect(rig.found(29_000)).to.equal(false);
    expect(rig.found(8_000)).to.equal(true);
  });

  it("waits for a slow final backup, and takes it for complete despite the keep-alive files of its upload", () => {
    const rig = new Rig(crashed);
    const timeMs = Date.UTC(2030, 0);
    const node = { clusterId: clusterOf(1), nodeId: "n1" };
    const beat = (): unknown =>
      rig.nowMs % 5_000 === 0 && rig.files.add(stoppingKeepAliveName(series, node, timeMs + rig.nowMs));
    expect(rig.found(2 * minute, beat)).to.equal(false);
    rig.files.add(backup(1, 5, { ...onlyVoter, timeMs }));
    expect(rig.found(4_000)).to.equal(true);
    expect(rig.named(".origin").at(-1)).to.include(`${clusterOf(1)}-2-5-complete`);
  });

  it("counts neither the time in which a peer blocks it, nor that in which the store is down", () => {
    const rig = new Rig([...crashed, backup(1, 2, { timeMs: 2 * minute })]);
    rig.others = [down(2)];
    rig.found(minute);
    rig.others = [];
    rig.failing.add("list");
    rig.found(minute);
    rig.failing.clear();
    expect(rig.found(25_000)).to.equal(false);
    expect(rig.found(12_000)).to.equal(true);
  });

  it("waits while its best backup is damaged, and restores the next as incomplete once that file is gone", () => {
    const rig = new Rig(stopped);
    rig.failing.add("fetch");
    expect(rig.found(minute)).to.equal(false);
    expect(rig.lines.at(-1)).to.include(`cannot restore ${stopped.at(-1)}`);
    rig.files.delete(stopped.at(-1) ?? "");
    rig.failing.clear();
    expect(rig.found(minute)).to.equal(true);
    expect(rig.named(".origin").at(-1)).to.include(`${clusterOf(1)}-2-1-partial`);
  });

  it("withdraws if another origin marker appears, and founds once that one is withdrawn", () => {
    const rig = new Rig(stopped);
    const rival = originMarker(2, from(1, 5));
    expect(rig.found(10_000, () => rig.record.stage.kind === "promised" && rig.files.add(rival))).to.equal(false);
    expect(rig.named(".withdrawn")).to.have.length(1);
    rig.files.delete(rival);
    expect(rig.found(8_000)).to.equal(true);
  });

  it("goes on after 5 s without its origin marker, and its node logs an error and keeps trying", () => {
    const rig = new Rig([]);
    rig.failing.add("mark");
    expect(rig.found(4_000)).to.equal(false);
    expect(rig.found(4_000)).to.equal(true);
    expect(rig.start(1_000).kind).to.equal("start");
    expect(rig.lines.at(-1)).to.match(/^error cannot record this cluster .*denied/);
    rig.failing.clear();
    rig.run(8_000);
    expect(rig.named(".origin")).to.have.length(1);
  });
});

describe("a founding with restore that finds no backup", () => {
  function errorsOf(files: readonly string[]): string[] {
    const rig = new Rig(files);
    expect(rig.found(minute)).to.equal(true);
    rig.run(minute);
    return rig.lines.filter((line) => line.startsWith("error"));
  }

  it("starts empty with one error if a file shows that a cluster has run, but not that it had a backup", () => {
    for (const trace of [marker("started", 1), alive(1, "n1", 5), `${backup(1, 1)}.old`]) {
      const errors = errorsOf([trace]);
      expect(errors).to.have.length(1);
      expect(errors[0]).to.include("starts empty").and.include(trace).and.include("backups.required");
    }
  });

  it("logs no error for a first deploy, also after foundings that did not take place, or if it restores", () => {
    for (const files of [[], [originMarker(1, null), marker("withdrawn", 1), originMarker(2, null)], crashed])
      expect(errorsOf(files)).to.eql([]);
  });

  it("waits with `required`, says why, and restores a backup that appears", () => {
    for (const files of [[], ran(1, null)]) {
      const rig = new Rig(files, { required: true });
      expect(rig.found(5 * minute)).to.equal(false);
      expect(rig.lines.at(-1)).to.include('/my backups holds no backup of "app", and backups.required');
      expect([...rig.files], "it changes nothing").to.eql(files);
      for (const name of stopped) rig.files.add(name);
      expect(rig.found(4_000)).to.equal(true);
      expect(rig.named(".origin").at(-1)).to.include(`${clusterOf(1)}-2-5-complete`);
    }
  });

  it("is content with a peer's backup under `required`, and rejects a peer's empty founding", () => {
    const [own, holder, lax] = [new Rig([], { required: true }), new Rig(stopped), new Rig([])];
    for (const rig of [own, holder]) rig.run(3_000);
    const { backups = expect.fail() } = holder.situation;
    expect(obstacleToRestore(own.situation, [{ id: "other", httpAddr: "other:1", backups }])).to.equal(null);
    lax.found(4_000);
    const founding = (lax.record.stage.kind === "settled" && lax.record.stage.founding) || expect.fail();
    expect([lax, own].map(({ situation }) => acceptsOrigin(situation, founding))).to.eql([true, false]);
  });
});

describe("a cluster whose disks were all rolled back", () => {
  const abandonedIn = (rig: Rig): string[] => rig.named(".abandoned").map((name) => name.replace(".abandoned", ""));
  const older = [...ran(1, null), backup(1, 1, { term: 1 })];

  /** Its node starts with the entries up to term 1, index 5, and leads term 2. */
  function restarted(files: string[], config: Partial<BackupsConfig> = {}, failing?: "list"): Rig {
    const rig = new Rig([...older, ...files], config).settle(1, false);
    if (failing !== undefined) rig.failing.add(failing);
    rig.nowMs = minute;
    if (config.restore === false) onNodeStart(rig.step);
    else rig.start(6_000);
    return Object.assign(rig, {
      election: { term: 2, inherited: { term: 1, index: 5 } },
      isVoter: true,
      revision: 900,
    });
  }

  for (const [title, config, failing] of [
    ["with restore", {}, undefined],
    ["without restore", { restore: false }, undefined],
    ["if the store responds only later", {}, "list"],
  ] as const)
    it(`notices a single lost write of any term, although it has written more, ${title}`, () => {
      for (const lost of [backup(1, 6, { term: 1 }), backup(1, 7), backup(1, 7, by("n2")), backup(1, 4, { term: 3 })]) {
        const rig = restarted([backup(1, 5, { term: 1 }), lost], config, failing);
        rig.run(7_000);
        rig.failing.clear();
        rig.run(15_000);
        expect(abandonedIn(rig)).to.eql([lost]);
        expect(alarmsOf(rig.state).lackedBackup).to.include(lost);
      }
    });

  it("is not suspected for a backup that a peer has saved since, or for one voter's uncommitted entries", () => {
    const rig = restarted([backup(1, 9, { ...by("n2"), term: 1 })], {}, "list");
    rig.run(7_000);
    rig.files.add(backup(1, 800, { timeMs: rig.nowMs }));
    rig.failing.clear();
    rig.run(15_000);
    rig.files.add(backup(1, 850, { timeMs: 0 }));
    rig.run(2 * minute);
    expect(abandonedIn(rig)).to.eql([]);
  });

  it("finds out by one backup if it is outranked, whatever the clocks show", () => {
    for (const more of [{}, by("n1")]) {
      const lost = backup(1, 5_000, { ...more, timeMs: day });
      const rig = restarted([lost], {}, "list");
      rig.failing.clear();
      rig.run(30_000);
      expect(abandonedIn(rig)).to.eql([lost]);
      expect(rig.count("save"), "with that of the minute").to.be.within(1, 2);
    }
  });

  it("is not suspected by what an instance has learned in another cluster", () => {
    const rig = restarted([backup(2, 5_000)], { restore: false });
    rig.run(2 * minute);
    Object.assign(rig.settle(2, false), { election: null }).run(10_000);
    expect(abandonedIn(rig)).to.eql([]);
  });

  it("saves one backup at once, since it may have no recent one left", () => {
    const rig = restarted([backup(1, 7)], { hasInterval: true });
    rig.run(2 * minute);
    expect(rig.count("save")).to.equal(1);
  });

  it("leaves a marker that it could not write to its final backup", () => {
    const rig = restarted([backup(1, 7)]);
    rig.failing.add("mark");
    rig.run(10_000);
    expect(finalMarkersOf(rig.state, rig.step.node).markers).to.eql([`${backup(1, 7)}.abandoned`]);
    expect(rig.count("delete") + rig.count("save")).to.equal(0);
  });

  it("loses no backup to a follower before the leader has compared it", () => {
    const rig = Object.assign(restarted([backup(1, 6), backup(1, 7)]), { election: null, voters: ["n1", "n2"] });
    const leader = hosting(2, [1, 2], { clusterId: clusterOf(1) });
    rig.others = ["status" in leader ? { ...leader, status: { ...leader.status, isComparing: true } } : expect.fail()];
    rig.run(3 * minute, () => rig.revision++);
    expect([rig.files.has(backup(1, 7)), rig.backups]).to.eql([true, 4]);
    rig.files.add(`${backup(1, 7)}.abandoned`);
    rig.others = [leader];
    rig.run(5_000);
    expect([rig.files.has(backup(1, 7)), rig.files.has(backup(1, 6))]).to.eql([true, false]);
  });

  it("keeps its own backups if one from before the rollback arrives late", () => {
    const rig = restarted([]);
    rig.run(10_000);
    const own = rankBackups(rig.files)[0]?.name ?? "";
    rig.files.add(backup(1, 5_000));
    const hasOwn = (): boolean => [...rig.files].some((name) => name.includes(".2.900."));
    expect([own.includes(".2.900."), rig.run(2 * minute, () => !hasOwn())]).to.eql([true, false]);
    expect(abandonedIn(rig)).to.eql([backup(1, 5_000)]);
  });
});

describe("a node with restore that starts on its files", () => {
  const succeeded = [...stopped, ...ran(2, from(1, 5, { isComplete: true }))];

  it("first outdates its final backup", () => {
    const rig = new Rig(stopped).settle(1, false);
    expect(rig.start(3_000).kind).to.equal("start");
    expect(rig.named(".resumed")).to.have.length(1);
    expect(finalMarkersOf(rig.state, rig.step.node)).to.eql({ markers: [], isUnchecked: false });
  });

  it("waits for a choice if it finds a successor, and then starts or gives way", () => {
    for (const [generation, outcome] of [
      [1, "start"],
      [2, "giveWay"],
    ] as const) {
      const rig = new Rig(succeeded, { commandTarget: null }).settle(1, false);
      const decision = rig.start(minute);
      expect([...rig.files], "it changes nothing").to.eql(succeeded);
      const choices = decision.kind === "wait" ? decision.reason.match(/\S+\.chosen/g) : null;
      rig.files.add(choices?.find((name) => name.includes(clusterOf(generation))) ?? expect.fail());
      expect(rig.start(10_000).kind).to.equal(outcome);
    }
  });

  it("keeps and names its cluster's newer backups if all disks were rolled back", () => {
    const newer = [backup(1, 500, { ...onlyVoter, term: 5 }), backup(1, 480, { term: 5 })];
    const rig = new Rig([...crashed, ...newer]).settle(1, false);
    rig.revision = 101;
    rig.start(3_000);
    rig.isVoter = true;
    rig.run(2 * minute);
    expect([...rig.files]).to.include.members(newer);
    for (const name of newer)
      expect(rig.lines.filter((line) => line.startsWith(`error the backup ${name}`))).to.have.length(1);
    const next = new Rig([...rig.files]);
    next.run(1_000);
    expect(rankBackups(next.situation.backups?.names ?? [])[0]?.index).to.equal(101);
  });

  it("does not take one voter's uncommitted entries for a rollback", () => {
    const rig = new Rig([...crashed, backup(1, 9, by("n2"))]).settle(1, false);
    rig.start(3_000);
    rig.isVoter = true;
    rig.run(3_000);
    expect(rig.named(".abandoned")).to.eql([]);
  });

  it("rejoins its cluster if that has a leader", () => {
    const rig = new Rig(succeeded).settle(1, false);
    rig.others = [hosting(2, [1, 2, 3], { clusterId: clusterOf(1) })];
    expect(rig.start(6_000).kind).to.equal("start");
  });

  it("starts after 5 s if the store is down, and its final backup then counts as late", () => {
    const rig = new Rig(succeeded).settle(1, false);
    rig.failing.add("list");
    expect(rig.start(6_000).kind).to.equal("start");
    expect(rig.lines).to.have.length(1);
    expect(finalMarkersOf(rig.state, rig.step.node).isUnchecked).to.equal(true);
  });
});
