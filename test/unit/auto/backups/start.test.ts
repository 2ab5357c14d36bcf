import { expect } from "chai";
import { describe, it } from "mocha";
import { awaitedFirstBackup } from "../../../../src/auto/backups/changes/first-backup.ts";
import { choiceMarker, parseBackupHistory } from "../../../../src/auto/backups/history/history.ts";
import { stoppingKeepAliveName } from "../../../../src/auto/backups/keep-alive.ts";
import { onLogEndRead } from "../../../../src/auto/backups/starting.ts";
import { alarmsOf } from "../../../../src/auto/backups/step.ts";
import { seriesOf } from "../../../../src/auto/decide/backup-name.ts";
import type { LogPosition, Poll } from "../../../../src/auto/decide/types.ts";
import { hosting, member } from "../fixtures.ts";
import { abandoned, changes, FoldRig, foldAt } from "./changes/fold-rig.ts";
import { alive, backup, clusterOf, from, marker, originMarker, ran, series } from "./files.ts";
import { crashed, minute, Rig, stopped } from "./rig.ts";

const epochMs = Date.UTC(2030, 0);

function voterOf(clusterId: string, { hasLeader = true, readyAtMs = null as number | null } = {}): Poll {
  return hosting(2, [1, 2, 3], { clusterId, hasLeader }, { stage: { ...member, clusterId }, readyAtMs });
}

function parentOf({ record: { stage } }: Rig): string | null {
  return (stage.kind === "settled" ? stage : expect.fail("no founding")).lineage?.origin?.parent?.clusterId ?? null;
}

const warningsOf = ({ lines }: Rig): string[] => lines.filter((line) => /^(warn|error)/.test(line));

describe("a founder's wait for the first backup", () => {
  function founder(files: readonly string[], saveMs: number, continuous = true): Rig {
    const rig = new Rig(files, { continuous });
    expect(rig.found(minute)).to.equal(true);
    return Object.assign(rig, { isVoter: true, saveMs });
  }

  function waitedMs(rig: Rig): number {
    const fromMs = rig.nowMs;
    rig.run(minute, (step) => awaitedFirstBackup(step) === null);
    return rig.nowMs - fromMs;
  }

  it("ends once the backup is stored, or has failed", () => {
    const rig = founder(stopped, 4_000);
    expect(waitedMs(rig)).to.be.within(4_000, 5_000);
    expect(rig.backups).to.equal(3);
    for (const request of ["save", "list"] as const) {
      const failing = founder(stopped, 0);
      failing.failing.add(request);
      expect(waitedMs(failing), request).to.be.at.most(1_000);
    }
  });

  it("takes at most 10 s, and 2 s after a wait for a quiet destination", () => {
    for (const files of [[], stopped]) expect(waitedMs(founder(files, minute))).to.be.within(10_000, 10_500);
    for (const files of [crashed, ran(1, null)]) expect(waitedMs(founder(files, minute))).to.be.within(2_000, 2_500);
  });

  it("ends once a peer of its cluster is ready", () => {
    const rig = founder([], minute);
    const { clusterId } = rig.step.node ?? expect.fail("no node");
    rig.others = [voterOf(clusterId)];
    expect(awaitedFirstBackup(rig.step)?.reason).to.include("saving its first backup in /my backups");
    rig.others = [voterOf(clusterOf(1), { readyAtMs: 1 })];
    expect(awaitedFirstBackup(rig.step)).to.not.equal(null);
    rig.others = [voterOf(clusterId, { readyAtMs: 1 })];
    expect(awaitedFirstBackup(rig.step)).to.equal(null);
  });

  it("is not needed without continuous", () => {
    expect(awaitedFirstBackup(founder([], minute, false).step)).to.equal(null);
  });
});

describe("a founding beside traces of data", () => {
  for (const trace of [changes(1, 3), originMarker(2, from(1, 5))])
    it(`waits for the backups that precede a file *.${trace.split(".").at(-1)}, and names the way out`, () => {
      const rig = new FoldRig([...ran(1, null), trace]);
      expect(rig.found(2 * minute)).to.equal(false);
      expect(rig.lines.at(-1)).to.include(trace).and.include(`move the files ${series}.* away`);
      rig.files.add(backup(1, 1));
      expect(rig.found(minute)).to.equal(true);
      expect(parentOf(rig)).to.equal(clusterOf(1));
    });

  it("starts empty once they are gone, and after a first deploy that was killed before its backup", () => {
    const rig = new Rig([changes(1, 3)]);
    expect(rig.found(minute)).to.equal(false);
    rig.files.clear();
    expect(rig.found(4_000)).to.equal(true);
    expect(new Rig([...ran(1, null), alive(1, "n1", 5)]).found(minute)).to.equal(true);
  });
});

describe("the wait for a quiet destination", () => {
  const stopping = (timeMs: number): string =>
    stoppingKeepAliveName(series, { clusterId: clusterOf(1), nodeId: "n1" }, timeMs);

  function waitedS(files: readonly string[], each: (rig: Rig) => unknown = () => undefined): number {
    const rig = Object.assign(new FoldRig([...crashed, ...files]), { nowMs: epochMs });
    rig.found(2 * minute, () => each(rig));
    return (rig.nowMs - epochMs) / 1_000;
  }

  it("takes 15 s if no file is younger than a minute, and the fold does not prolong it", () => {
    const timeMs = epochMs - minute;
    expect(waitedS([alive(1, "n1", timeMs), stopping(timeMs)])).to.be.within(15, 19);
    const rig = Object.assign(new FoldRig([...crashed, changes(1, 3)]), { nowMs: epochMs });
    expect([rig.found(20_000), rig.restored]).to.eql([true, foldAt(3)]);
  });

  it("takes 30 s beside any younger file, or one with a future time", () => {
    for (const timeMs of [epochMs - 20_000, epochMs + 10 * minute])
      for (const file of [
        alive(1, "n1", timeMs),
        stopping(timeMs),
        backup(1, 2, { timeMs }),
        changes(1, 3, { timeMs }),
        marker("started", timeMs),
      ])
        expect(waitedS([file]), file).to.be.within(30, 35);
  });

  it("takes 30 s after a file has arrived, whatever its writer's clock shows", () => {
    const arrive = (rig: Rig): unknown => rig.nowMs === epochMs + 10_000 && rig.files.add(alive(1, "n1", epochMs / 2));
    expect(waitedS([], arrive)).to.be.within(40, 45);
  });
});

describe("an old directory beside a later cluster", () => {
  const later = [...stopped, ...ran(2, from(1, 5))];

  function decisionOf(files: readonly string[], others: Poll[], logEnd: LogPosition | null): string {
    const rig = Object.assign(new Rig(files).settle(1, false), { others });
    if (rig.start(2_000).kind === "readLogEnd") onLogEndRead(rig.state, logEnd);
    return rig.start(2_000).kind;
  }

  const running = [voterOf(clusterOf(2))];
  const end = { term: 2, index: 5 };

  it("gives way if that cluster is listed, runs, and includes its whole log", () => {
    expect(decisionOf(later, running, end)).to.equal("giveWay");
    expect(decisionOf([...later, ...ran(3, from(2, 1))], [voterOf(clusterOf(3))], end)).to.equal("giveWay");
  });

  it("waits for a choice if its log goes further, or cannot be read", () => {
    for (const logEnd of [{ term: 2, index: 6 }, { term: 3, index: 4 }, null])
      expect(decisionOf(later, running, logEnd)).to.equal("wait");
  });

  it("waits if that cluster is not listed, or has no leader", () => {
    for (const others of [[], [voterOf(clusterOf(2), { hasLeader: false })]])
      expect(decisionOf(later, others, end)).to.equal("wait");
  });

  it("waits if that cluster does not descend from its own, or if its own was rolled back", () => {
    expect(decisionOf([...stopped, ...ran(2, null)], running, end)).to.equal("wait");
    expect(decisionOf([...later, ...abandoned(backup(1, 4))], running, end)).to.equal("wait");
  });
});

describe("an instance that runs alone with the defaults of peers", () => {
  const lone = { isAlone: true, isRestoreImplied: true };
  const withoutRestore = (generation: number): string[] => [originMarker(generation, null, 0), backup(generation, 1)];
  const withRestore = (generation: number, known = 0): string[] => [
    ...ran(generation, null, known),
    backup(generation, 1),
  ];

  it("restores a cluster that has stopped, or was killed", () => {
    for (const files of [stopped, crashed]) {
      const rig = new Rig(files, lone);
      expect(rig.found(minute)).to.equal(true);
      expect(parentOf(rig)).to.equal(clusterOf(1));
    }
  });

  it("starts empty at once beside backups that were saved without restore, unless restore is explicit or required", () => {
    const files = [...withoutRestore(1), ...withoutRestore(2)];
    const rig = new Rig(files, lone);
    expect([rig.found(5_000), parentOf(rig), rig.start(3_000).kind]).to.eql([true, null, "start"]);
    expect(warningsOf(rig)).to.have.length(1);
    expect(warningsOf(rig)[0]).to.match(/^warn this instance runs alone, and starts empty.*without backups\.restore/);
    for (const config of [{ isAlone: true }, { ...lone, required: true }])
      expect(new Rig(files, config).found(5_000)).to.equal(false);
  });

  for (const [what, files, parent] of [
    ["and restores it", withRestore(2), clusterOf(2)],
    ["although only a laptop has a backup", [...withoutRestore(1), ...ran(2, null)], null],
  ] as const)
    it(`waits until a running cluster has stopped, ${what}`, () => {
      const rig = new Rig(files, lone);
      const beat = (): unknown => rig.nowMs % 10_000 === 0 && rig.files.add(alive(2, "n1", epochMs + rig.nowMs));
      expect(rig.found(minute, beat)).to.equal(false);
      expect(rig.lines.at(-1)).to.match(/Stop that cluster first, or give a preview .* its own name/);
      expect([rig.found(minute), parentOf(rig)]).to.eql([true, parent]);
    });

  for (const [what, files, chosen] of [
    ["two histories", [...withRestore(1), ...withRestore(2)], 1],
    ["a laptop's later backups", [...stopped, ...withoutRestore(2), ...withoutRestore(3)], 1],
    [
      "a laptop's backups that follow a restore",
      [...withoutRestore(1), ...ran(2, from(1, 1)), ...withoutRestore(3)],
      2,
    ],
  ] as const)
    it(`waits for a choice beside ${what}, and then restores`, () => {
      const rig = new Rig(files, lone);
      expect(rig.found(minute)).to.equal(false);
      expect(rig.lines.at(-1))
        .to.include(`balsa backups choose ${clusterOf(chosen)}`)
        .and.include("its own name");
      rig.files.add(choiceMarker(series, parseBackupHistory(files), clusterOf(chosen)));
      expect([rig.found(minute), parentOf(rig)]).to.eql([true, clusterOf(1)]);
    });

  it("waits if its backups were removed, also beside a laptop's", () => {
    const rig = new Rig([...withoutRestore(2), ...ran(4, from(3, 1))], lone);
    expect(rig.found(minute)).to.equal(false);
    expect(rig.lines.at(-1)).to.include("shows that there was one");
  });

  for (const [past, files] of [
    [
      "started empty beside two clusters without restore",
      [...withoutRestore(1), ...withoutRestore(2), ...withRestore(3, 2)],
    ],
    ["started empty beside two histories", [...withRestore(1), ...withRestore(2), ...withRestore(3, 2)]],
    ["turned restore on after it replaced a cluster without it", [...withoutRestore(1), ...withRestore(3)]],
  ] as const)
    it(`restores a cluster that has ${past}, and asks for no choice`, () => {
      const rig = new Rig(files, lone);
      expect([rig.found(minute), parentOf(rig)]).to.eql([true, clusterOf(3)]);
      const running = new Rig(files, lone).settle(3);
      running.run(minute);
      expect(alarmsOf(running.state).twoClusters).to.equal(null);
      expect([...running.files]).to.include.members([originMarker(1, null), backup(1, 1)]);
    });

  it("waits for the final backup of a node that stops", () => {
    const rig = new Rig(crashed, lone);
    const node = { clusterId: clusterOf(1), nodeId: "n1" };
    const beat = (): unknown => rig.files.add(stoppingKeepAliveName(series, node, epochMs + rig.nowMs));
    expect(rig.found(20_000, beat)).to.equal(false);
  });

  it("starts from its disk beside a later cluster, and warns", () => {
    const rig = new Rig([...stopped, ...ran(2, from(1, 5))], lone).settle(1, false);
    expect(rig.start(2_000).kind).to.equal("start");
    expect(rig.named(".resumed")).to.have.length(1);
    expect(warningsOf(rig).join()).to.match(/^warn this instance runs alone, and starts from its disk.*backups choose/);
  });
});

describe("a founding with peers beside the backups of an app that ran alone", () => {
  const ofLoneApp = (files: readonly string[]): string[] =>
    files.map((name) => name.replace(series, seriesOf("app", true)));
  const laptop = ofLoneApp([originMarker(2, null, 0), backup(2, 1)]);

  for (const [what, files] of Object.entries({ stopped, "was killed": crashed }))
    it(`waits beside one that ${what}, and starts empty once its last backup is dismissed`, () => {
      const given = [...ofLoneApp(files), ...laptop];
      expect(new Rig(given).found(minute), "with an explicit restore").to.equal(false);
      const rig = new Rig(given, { isRestoreImplied: true });
      expect(rig.found(minute)).to.equal(false);
      const last = ofLoneApp(files).at(-1);
      expect(rig.lines.at(-1)).to.include(`dismiss ${last} --name app --backup-dir '/my backups' --alone`);
      expect(rig.lines.at(-1)).to.match(/Stop that app first.*snapshot restore FILE --into URL.*preview.*its own name/);

      const own = new Rig(given, { commandTarget: null });
      own.found(5_000);
      rig.files.add(/add the empty file (\S+)/.exec(own.lines.join())?.[1] ?? expect.fail("no file is named"));
      expect([rig.found(5_000), parentOf(rig)]).to.eql([true, null]);
    });

  it("is not delayed by those of .balsa, or if it has backups of its own", () => {
    const [first, later] = [new Rig(laptop), new Rig([...stopped, ...ofLoneApp([...ran(2, null), backup(2, 1)])])];
    expect([first.found(5_000), parentOf(first)]).to.eql([true, null]);
    expect([later.found(minute), parentOf(later)]).to.eql([true, clusterOf(1)]);
  });
});
