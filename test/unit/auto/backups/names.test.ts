import { expect } from "chai";
import { formatMarker, type Marker, parseMarker } from "../../../../src/auto/backups/history/markers.ts";
import {
  type BackupFacts,
  formatBackupName,
  parseBackupName,
  rankBackups,
  seriesOf,
  shortHash,
} from "../../../../src/auto/decide/backup-name.ts";

const [ours, earlier] = ["a".repeat(32), "b".repeat(32)];
const voters = ["n1", "n2", "n3"].map(shortHash);

function backup(index: number, more: Partial<BackupFacts> = {}): string {
  const facts = { line: 1, generation: 5, clusterId: ours, term: 2, index, timeMs: 1e12, final: null };
  return formatBackupName(seriesOf("shop"), { ...facts, ...more });
}

const by = (node: string): Partial<BackupFacts> => ({ final: { node: shortHash(node), voters } });
const before = { generation: 4, clusterId: earlier };

describe("the names of auto's backups", () => {
  it("hold all facts, and fit a file system for any name", () => {
    const final = { node: shortHash("n1"), voters: ["1", "2", "3", "4", "5"].map(shortHash) };
    const facts = {
      line: 2e12,
      generation: 2e12,
      clusterId: ours,
      term: 1e6,
      index: 7e13,
      timeMs: 1_700_000_000_123,
      final,
    };
    const name = formatBackupName(seriesOf("../Shop ü".repeat(14)), facts);
    expect(parseBackupName(name)).to.eql({ ...facts, name });
    expect(name).to.match(/^[\w.-]{1,220}$/);
    expect(seriesOf("a b").toLowerCase()).to.not.equal(seriesOf("A.b").toLowerCase());
  });

  it("are ordered by generation, term and index, whatever their time", () => {
    const ranked = [
      backup(1, { term: 3, timeMs: 1 }),
      backup(10, by("n2")),
      backup(10),
      backup(9, { timeMs: 2e12 }),
      backup(99, { ...before, term: 9 }),
    ];
    expect(rankBackups([...ranked.toReversed(), "notes.txt"]).map(({ name }) => name)).to.eql(ranked);
  });

  it("keep their cluster's generation if their instance had lost its record", () => {
    const unknown = backup(11, { line: 0, generation: 0 });
    expect(rankBackups([backup(99, before), backup(10), unknown])[0]?.name).to.equal(unknown);
  });
});

describe("the names of auto's markers", () => {
  const parent = { clusterId: earlier, term: 1e6, index: 7e13, isComplete: true, hasRecord: true };
  const cluster = { clusterId: ours, generation: 2e12 };
  const markers: Marker[] = [
    { kind: "origin", ...cluster, origin: { parent: null, knownGeneration: 0 } },
    { kind: "origin", ...cluster, origin: { parent, knownGeneration: 1e12 } },
    {
      kind: "origin",
      ...cluster,
      origin: { parent: { ...parent, isComplete: false, hasRecord: false }, knownGeneration: 1 },
    },
    { kind: "started", ...cluster },
    { kind: "withdrawn", ...cluster },
    { kind: "chosen", ...cluster },
    { kind: "conflict", ...cluster, otherId: earlier },
    { kind: "alive", clusterId: ours, node: shortHash("n1"), count: 2e12 },
    { kind: "dismissed", clusterId: ours, term: 3, index: 7e13 },
  ];

  it("hold all facts, fit a file system, and are no backups", () => {
    for (const marker of markers) {
      const name = formatMarker(seriesOf("../Shop ü".repeat(14), true), marker);
      expect(parseMarker(name)).to.eql(marker);
      expect(name).to.match(/^[\w.-]{1,220}$/);
      expect(parseBackupName(name)).to.equal(null);
    }
  });

  it("keep the start marker of release 0.4", () => {
    const name = formatMarker(seriesOf("released"), { kind: "started", clusterId: ours, generation: 7 });
    expect(name).to.equal(`released-d29eae13.7.${ours}.started`);
  });

  it("are not read into other files", () => {
    const near = [`x.1.${ours}.1.nothing.origin`, `x.${ours}.started`, `x.1.${ours}.chosen.txt`, "alive", backup(1)];
    expect(near.map(parseMarker)).to.eql(near.map(() => null));
  });
});
