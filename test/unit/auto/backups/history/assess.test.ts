import { expect } from "chai";
import {
  type AssessedMember,
  type Assessment,
  type AssessOptions,
  assess,
  type MemberAssessment,
} from "../../../../../src/auto/backups/history/assess.ts";
import { choiceMarker, dismissalMarker, parseBackupHistory } from "../../../../../src/auto/backups/history/history.ts";
import { sortListing } from "../../../../../src/auto/backups/history/listing.ts";
import { parseBackupName, seriesOf } from "../../../../../src/auto/decide/backup-name.ts";
import { policyOf } from "../../../../../src/auto/setup/policy.ts";
import { alive, backup, by, clusterOf, from, marker, originMarker, ran, series, voters } from "../files.ts";

const [minute, day] = [60_000, 86_400_000];
const base: AssessOptions = {
  ...policyOf({ name: "app", isAlone: false }),
  restore: true,
  keep: 1,
  everyMs: day,
  foundingId: null,
  member: null,
};

function look(files: readonly string[], more: Partial<AssessOptions> = {}): Assessment {
  const listing = sortListing(files, "app", more.isAlone === true);
  return assess({ ...listing, ownOlder: listing.older }, { ...base, ...more });
}

/** What the voter n1 of this cluster concludes. */
function voter(
  generation: number,
  files: readonly string[],
  more: Partial<AssessOptions> = {},
  own: Partial<AssessedMember> = {},
): MemberAssessment {
  const lineage = { line: 1, generation };
  const member = {
    clusterId: clusterOf(generation),
    lineage,
    nodeId: "n1",
    voters,
    alive: null,
    stale: new Set<string>(),
    recent: { bytes: 0, sizes: new Map(), isShortOfSpace: false },
  };
  return look(files, { ...more, member: { ...member, ...own } }).member ?? expect.fail();
}

const lackedBy = (generation: number, files: string[]): string[] =>
  voter(generation, files).lacked.map(({ name }) => name);
const expiredBy = (generation: number, files: string[], more?: Partial<AssessOptions>): string[] =>
  voter(generation, files, more).expired.filter((name) => name.includes(".balsa"));
const choose = (generation: number, files: string[]): string[] => [
  ...files,
  choiceMarker(series, parseBackupHistory(files), clusterOf(generation)),
];

describe("the backups that a cluster lacks", () => {
  const late = backup(1, 8, by("n1"));
  const chain = [
    ...ran(1, null),
    backup(1, 7),
    ...ran(2, from(1, 7)),
    ...ran(3, from(2, 5)),
    backup(3, 1, { timeMs: day }),
  ];

  it("include a late one of any ancestor, which is marked and never pruned, and blocks no founding", () => {
    const files = [...chain, late];
    expect(lackedBy(3, files)).to.eql([late]);
    expect(voter(3, files).missing.reports).to.eql([`${late}.late`]);
    expect(expiredBy(3, files)).to.eql([backup(1, 7)]);
    expect(look(files).conflict).to.equal(null);
    expect(look(files).founding.names).to.eql([backup(3, 1, { timeMs: day })]);
  });

  it("include one of a cluster whose origin marker was pruned long ago", () => {
    expect(lackedBy(3, [...ran(3, from(2, 5)), backup(3, 1), backup(1, 1)])).to.eql([backup(1, 1)]);
  });

  it("include all that an empty founding has passed over", () => {
    const files = [...ran(1, null), backup(1, 1), backup(1, 2), ...ran(2, null), backup(2, 1, { line: 2 })];
    expect(lackedBy(2, files)).to.eql([backup(1, 2), backup(1, 1)]);
    expect(expiredBy(2, files)).to.eql([]);
  });

  it("raise no alarm once dismissed, and still stay", () => {
    const dismissed = [...chain, late, dismissalMarker(series, parseBackupName(late) ?? expect.fail())];
    expect(lackedBy(3, dismissed)).to.eql([]);
    expect(expiredBy(3, dismissed)).to.not.include(late);
    expect(lackedBy(3, [...dismissed, backup(1, 9)])).to.eql([backup(1, 9)]);
  });

  it("raise the alarm again after a second rollback, although the first is dismissed", () => {
    const first = backup(1, 50, { ...by("n1"), timeMs: 1 });
    const [sameStop, second] = [backup(1, 49, { ...by("n2"), timeMs: 2 }), backup(1, 30, { timeMs: day })];
    const dismissal = (name: string): string => dismissalMarker(series, parseBackupName(name) ?? expect.fail());
    const abandoned = [backup(1, 40), first, sameStop, second].flatMap((name) => [name, `${name}.abandoned`]);
    const files = [...ran(1, null), ...abandoned, dismissal(first)];
    expect(lackedBy(1, files)).to.eql([second]);
    expect(lackedBy(1, [...files, dismissal(second)])).to.eql([]);
  });

  it("exclude further final backups of a completely restored cluster, unless it has run again", () => {
    const restored = backup(1, 7, by("n2"));
    const files = [...ran(1, null), restored, late, ...ran(2, from(1, 7, { isComplete: true }))];
    expect(lackedBy(2, files)).to.eql([]);
    expect(lackedBy(2, [...files, backup(1, 9)]), "a periodic one").to.eql([backup(1, 9), late]);
    expect(lackedBy(2, choose(2, choose(1, files))), "it was chosen meanwhile").to.eql([late]);
    expect(lackedBy(2, [...files, `${restored}.resumed`])).to.eql([late]);
    expect(lackedBy(2, [...files, `${late}.late`])).to.eql([late]);
  });

  it("include the final backup of a node whose disk was rolled back unnoticed", () => {
    const [before, after] = [backup(1, 50, by("n1")), backup(1, 9, { ...by("n1"), timeMs: minute })];
    const files = [...ran(1, null), before, ...ran(2, from(1, 50))];
    expect(lackedBy(2, [...files, after])).to.eql([after]);
    expect(lackedBy(2, [...files, after, `${after}.resumed`]), "its clock was set back").to.eql([]);
    expect(lackedBy(2, [...files, backup(1, 9, { ...by("n2"), timeMs: minute })]), "another voter").to.eql([]);
  });

  it("may exist if a final backup has arrived only after its node has started again", () => {
    const final = backup(1, 7, { ...by("n2"), timeMs: minute });
    const resumedWith = (file: string): readonly string[] => look([...ran(1, null), final, file]).founding.resumed;
    expect(resumedWith(alive(1, "n2", minute + 1))).to.eql([final]);
    expect(resumedWith(alive(1, "n2", minute)), "from before the stop").to.eql([]);
    expect(resumedWith(alive(1, "n3", minute + 1)), "of another node").to.eql([]);
  });

  it("follow the order of release 0.4 among clusters without an origin marker", () => {
    const otherLine = backup(1, 9, { line: 0 });
    const old = [otherLine, backup(2, 1), backup(2, 2), `${backup(2, 2)}.late`, backup(3, 4)];
    expect(lackedBy(3, old)).to.eql([backup(2, 2), otherLine]);
    const upgraded = [...old, backup(3, 5), ...ran(4, from(3, 4, { hasRecord: false })), backup(4, 1)];
    expect(lackedBy(4, upgraded)).to.eql([backup(3, 5), backup(2, 2), otherLine]);
  });
});

describe("two histories in one destination", () => {
  const forked = [...ran(1, null), backup(1, 9), ...ran(2, from(1, 7)), backup(2, 1)];
  const recorded = [...forked, ...voter(1, forked).missing.reports];
  const idsOf = (files: string[]): unknown => look(files).conflict?.map(({ generation }) => generation);

  it("are recorded by the cluster that still runs, and block a founding until one is chosen", () => {
    expect(voter(1, forked).successor?.generation).to.equal(2);
    expect(idsOf(forked)).to.equal(undefined);
    expect(idsOf(recorded)).to.eql([1, 2]);
    const chosen = choose(1, recorded);
    expect(look(chosen)).to.nested.include({ conflict: null, "founding.names[0]": backup(1, 9) });
    expect(look(chosen).founding.highestRank).to.be.above(2);
    expect(lackedBy(1, chosen)).to.eql([backup(2, 1)]);
    expect(voter(2, chosen)).to.include({ isRejected: true });
    expect(voter(2, chosen).missing.reports.filter((name) => name.endsWith(".conflict"))).to.eql([]);
    expect(look(choose(2, chosen)).founding.names, "a second choice").to.eql([backup(2, 1)]);
  });

  it("offer the latest descendant of each side", () => {
    expect(idsOf([...recorded, ...ran(3, from(1, 9))])).to.eql([3, 2]);
  });

  it("show without a marker if a founding did not know the other cluster", () => {
    const siblings = [...ran(1, null), backup(1, 9), ...ran(2, null, 0), backup(2, 1, { line: 2 })];
    expect(idsOf(siblings)).to.eql([1, 2]);
    expect(idsOf(choose(2, siblings))).to.equal(undefined);
  });

  it("keep the older backups of both", () => {
    const files = [...recorded, backup(1, 3), backup(2, 2, { timeMs: day })];
    expect(expiredBy(2, files)).to.eql([backup(2, 1)]);
  });

  it("keep the origin markers that link a cluster to the backups of its ancestors", () => {
    const chain = [...ran(1, null), backup(1, 1), ...ran(2, from(1, 1)), ...ran(3, from(2, 1)), backup(3, 1)];
    expect(voter(3, [...chain, ...ran(4, null, 0), backup(4, 1)]).expired).to.not.include(originMarker(2, from(1, 1)));
  });

  it("are not suspected because of a withdrawn founding, and only suspected because of a marker of release 0.4", () => {
    const own = [...ran(1, null), backup(1, 9, by("n1"))];
    const pending = [...own, originMarker(2, from(1, 9))];
    expect(voter(1, pending)).to.deep.include({ successor: undefined, foundings: [originMarker(2, from(1, 9))] });
    expect(look(pending).founding.resumed).to.eql([backup(1, 9, by("n1"))]);
    expect(look([...pending, marker("withdrawn", 2)]).founding).to.eql(look(own).founding);
    const marked = voter(1, [...own, marker("started", 2)]);
    expect([marked.successor, marked.suspectedSuccessor?.generation]).to.eql([undefined, 2]);
    expect(voter(1, [...own, backup(2, 1)]).successor?.generation).to.equal(2);
  });

  it("are ordered by the origin marker, even if an instance has lost its record and taken a new generation", () => {
    const lineage = { line: 0, generation: 9 };
    expect(voter(1, forked, {}, { lineage }).successor?.generation).to.equal(2);
  });
});

describe("the series of an instance that runs alone", () => {
  const alone = { isAlone: true, series: seriesOf("app", true) };
  const own = backup(5, 1, { timeMs: day }).replace(series, alone.series);

  it("borrows only files of release 0.4, and only while it has no backup", () => {
    expect(look([backup(1, 1)], alone).founding).to.deep.include({ names: [backup(1, 1)], isBorrowed: true });
    const killed = ran(5, from(1, 1)).map((name) => name.replace(series, alone.series));
    const again = look([backup(1, 1), ...killed], alone).founding;
    expect(again).to.deep.include({ names: [backup(1, 1)], resumed: [backup(1, 1)], highestRank: 5 });
    expect(look([backup(1, 1), own], alone).founding).to.deep.include({ names: [own], isBorrowed: false });
    expect(look([backup(1, 1), ...ran(1, null)], alone).founding).to.deep.include({ names: [], isEmpty: true });
  });

  it("is never restored with peers, but named if it is newer", () => {
    expect(look([backup(1, 1), own]).founding).to.nested.include({ "names[0]": backup(1, 1), "newerAlone.name": own });
    expect(look([backup(1, 1, { timeMs: 2 * day }), own]).founding.newerAlone).to.equal(undefined);
  });
});

describe("pruning the backups of auto", () => {
  it("keeps one backup of each interval, and the latest", () => {
    const times = [0, minute, day, day + minute, 2 * day, 2 * day + minute, 2 * day + 2 * minute];
    const files = times.map((timeMs, index) => backup(1, index, { timeMs }));
    expect(expiredBy(1, files, { keep: 2 })).to.eql([0, 1, 3, 5].map((at) => files[at]));
  });

  it("leaves the backups from before a crash loop, and the origin markers that link them", () => {
    const good = [...ran(1, null), backup(1, 1), backup(1, 5, by("n1")), backup(1, 4, by("n2"))];
    let files = good;
    for (let generation = 2; generation < 12; generation++) {
      const timeMs = generation * 1_000;
      files = [...files, ...ran(generation, from(generation - 1, 5)), backup(generation, 1, { timeMs })];
      const { expired, lacked } = voter(generation, files, { keep: 3 });
      expect(lacked).to.eql([]);
      files = [...files.filter((name) => !expired.includes(name)), backup(generation, 5, { ...by("n1"), timeMs })];
    }
    expect(files.filter((name) => name.endsWith(".balsa")).slice(0, -2)).to.eql(good.slice(2));
  });

  it("keeps the last state of a cluster that ran for long, until its interval goes", () => {
    const last = backup(2, 5, { ...by("n1"), timeMs: 60 * minute });
    const files = [backup(1, 1), backup(2, 1), last, backup(3, 1, { timeMs: 61 * minute })];
    expect(expiredBy(3, files, { keep: 2 })).to.eql([backup(2, 1)]);
    const later = [1, 2].map((days) => backup(3, 1 + days, { timeMs: days * day }));
    expect(expiredBy(3, [...files, ...later], { keep: 2 })).to.have.members(files);
  });

  it("deletes nothing before the cluster has a periodic backup", () => {
    expect(expiredBy(2, [backup(1, 1), backup(1, 2), backup(2, 3, by("n1")), "n1-20260101T000000Z.balsa"])).to.eql([]);
  });

  it("keeps the final backup of a stopped voter, but not of one that runs or was removed", () => {
    const files = [backup(1, 9), ...["n1", "n2", "gone"].map((node) => backup(1, 3, by(node)))];
    expect(expiredBy(1, files)).to.have.members([backup(1, 3, by("n1")), backup(1, 3, by("gone"))]);
    expect(expiredBy(1, [backup(1, 2), backup(1, 3, by("n1"))]), "it has more").to.eql([]);
  });

  it("keeps no final backup from an earlier stop, in this cluster or with the last state of another", () => {
    const [outdated, last] = [backup(1, 3, by("n2")), backup(1, 9, by("n2"))];
    expect(expiredBy(1, [backup(1, 5), outdated, `${outdated}.resumed`])).to.eql([outdated]);
    expect(expiredBy(2, [backup(1, 1), outdated, last, backup(2, 1)], { keep: 2 })).to.eql([outdated]);
  });

  it("deletes the marker of a final backup only after that backup", () => {
    const final = backup(1, 3, by("n1"));
    expect(expiredBy(1, [backup(1, 9), final, `${final}.resumed`])).to.eql([final]);
    expect(expiredBy(1, [backup(1, 9), `${final}.resumed`])).to.eql([`${final}.resumed`]);
  });

  it("deletes the markers of earlier clusters once no backup needs them", () => {
    const files = [...ran(1, null), ...ran(2, from(1, 1)), backup(2, 1), ...ran(3, from(2, 1)), backup(3, 1)];
    expect(voter(3, files).expired).to.have.members([...ran(1, null), marker("started", 2)]);
  });

  it("keeps the start marker of a cluster that nothing else shows to have run", () => {
    const files = [...ran(1, null), backup(1, 1), ...ran(2, from(1, 1)), ...ran(3, from(1, 1)), backup(3, 1)];
    expect(voter(3, files).expired).to.eql([marker("started", 1)]);
  });

  it("deletes the keep-alive files that are superseded or left behind", () => {
    const [current, peer, left] = [alive(2, "n1", 2), alive(2, "n2", 1), alive(2, "n3", 1)];
    const files = [...ran(1, null), alive(1, "n2", 1), ...ran(2, null), alive(2, "n1", 1), current, peer, left];
    const { expired } = voter(2, files, {}, { alive: current, stale: new Set([left, current]) });
    expect(expired).to.have.members([alive(1, "n2", 1), alive(2, "n1", 1), left]);
  });

  it("counts the cluster's files of release 0.3 as its oldest", () => {
    const older = ["n1-20260102T000000Z.balsa", "n1-20260101T000000Z.balsa"];
    expect(expiredBy(1, [backup(1, 1), ...older], { keep: 2 })).to.eql(older.slice(1));
  });
});
