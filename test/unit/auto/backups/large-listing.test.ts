import { expect } from "chai";
import { listBackups } from "../../../../src/auto/backups/destination.ts";
import { type Assessment, assess } from "../../../../src/auto/backups/history/assess.ts";
import { parseBackupHistory } from "../../../../src/auto/backups/history/history.ts";
import type { BackupListing } from "../../../../src/auto/backups/history/listing.ts";
import { rankBackups } from "../../../../src/auto/decide/backup-name.ts";
import { policyOf } from "../../../../src/auto/setup/policy.ts";
import { historyReportOf } from "../../../../src/cli/backup/destination-report.ts";
import { alive, backup, by, clusterOf, from, ran, voters } from "./files.ts";

const [minute, hour, day] = [60_000, 3_600_000, 86_400_000];
const { signal } = new AbortController();
const options = { ...policyOf({ name: "app", isAlone: false }), name: "app", restore: true, keep: 3, everyMs: day };

async function listingOf(files: Iterable<string>, onName = (): void => undefined): Promise<BackupListing> {
  const fail = (): never => expect.fail();
  async function* list(): AsyncGenerator<string> {
    for (const name of files) {
      onName();
      yield name;
    }
  }
  return { ...(await listBackups({ list, read: fail, write: fail, delete: fail }, options, signal)), ownOlder: [] };
}

function look(listing: BackupListing): Assessment {
  const recent = { bytes: 1_000, sizes: new Map(), isShortOfSpace: false };
  const node = { clusterId: clusterOf(1), lineage: { line: 1, generation: 1 }, nodeId: "n1" };
  const member = { ...node, voters, alive: null, stale: new Set<string>(), recent };
  return assess(listing, { ...options, foundingId: null, member });
}

const namesOf = (count: number, make: (at: number) => string): string[] =>
  Array.from({ length: count }, (_, at) => make(at));
const minutes = (count: number): string[] => namesOf(count, (at) => backup(1, at, { timeMs: at * minute }));

describe("a destination from which nothing was deleted", function () {
  this.timeout(120_000);

  it("is read in short slices, and its 200 000 files give the decisions of a small listing @slow", async () => {
    const [name, final] = [alive(1, "n1", 0), backup(1, 99_999, { ...by("n1"), timeMs: 20 * day })];
    const keepAlives = namesOf(190_000, (at) => name.replace(".0.alive", `.${(at + 1) * 10_000}.alive`));
    const files = [...ran(1, null), ...minutes(10_000), final, ...keepAlives];
    let [inSlice, inSliceMax] = [0, 0];
    let immediate = setImmediate(function onIteration() {
      inSlice = 0;
      immediate = setImmediate(onIteration);
    });
    const listing = await listingOf(files, () => {
      inSliceMax = Math.max(inSliceMax, ++inSlice);
    }).finally(() => clearImmediate(immediate));
    expect(inSliceMax).to.be.at.most(2_000);
    expect(listing.names.length).to.be.below(2_000);
    expect(look(listing).founding).to.deep.include({ names: [final], resumed: [final] });
    expect(historyReportOf(parseBackupHistory(files)).restores, "in balsa backups list").to.equal(final);
  });

  it("shows a founding every new file, but no change in another order", async () => {
    const files = [...ran(1, null), ...namesOf(3_000, (at) => alive(1, "n1", day + at * 10_000))];
    const fingerprintOf = async (names: string[]): Promise<string> => look(await listingOf(names)).founding.fingerprint;
    const fingerprint = await fingerprintOf(files);
    expect(await fingerprintOf(files.toReversed())).to.equal(fingerprint);
    expect(await fingerprintOf([...files, alive(1, "n1", day + 1)]), "by an earlier clock").to.not.equal(fingerprint);
  });

  it("shows the most advanced backup and those with a marker, however old they are", async () => {
    const [best, late] = [backup(1, 99_999, { timeMs: 1 }), backup(1, 2, { timeMs: 2 })];
    const { names } = await listingOf([...minutes(3_000), best, late, `${late}.late`]);
    expect(names)
      .to.include.members([best, late])
      .and.not.include(backup(1, 1, { timeMs: minute }));
  });

  it("shows all backups of a cluster that was rolled back", async () => {
    const files = [...minutes(3_000), `${backup(1, 2_999, { timeMs: 2_999 * minute })}.abandoned`];
    expect((await listingOf(files)).names).to.have.length(files.length);
  });

  it("is pruned in rounds to the backups of the intervals and the recent states", async () => {
    const files = new Set([...ran(1, null), ...minutes(4 * 24 * 60)]);
    for (let expired: readonly string[] = [""]; expired.length > 0;) {
      expired = look(await listingOf(files)).member?.expired ?? [];
      for (const name of expired) files.delete(name);
    }
    const agesMs = rankBackups(files).map(({ timeMs }) => 4 * day - timeMs);
    expect(agesMs.length).to.be.within(44, 50);
    expect(agesMs.filter((ms) => ms > 2 * hour && ms <= day).length).to.be.at.least(22);
    expect(agesMs.at(-1)).to.be.at.least(2 * day);
  });

  it("can hold a crash loop of 20 000 clusters @slow", () => {
    const loop = Array.from({ length: 20_000 }, (_, at) => [...ran(at + 2, from(at + 1, 1)), backup(at + 2, 1)]);
    const names = [...ran(1, null), backup(1, 1), ...loop.flat()];
    const { founding, conflict, member } = look({ names, otherSeries: [], older: [], ownOlder: [] });
    expect([founding.names, conflict, member?.successor?.generation]).to.eql([[backup(20_001, 1)], null, 20_001]);
  });
});
