/**
 * @module
 * `balsa backups` on a directory of empty files, since only their names count.
 */

import { mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { seriesOf } from "../../../src/auto/decide/backup-name.ts";
import { formatMarker } from "../../../src/auto/history/markers.ts";
import type { HistoryReport } from "../../../src/cli/command/backup/destination-report.ts";
import { callCli } from "../../support/cluster/call-cli.ts";

const series = seriesOf("shop");
const first = "a".repeat(32);
const second = "b".repeat(32);

function backupOf(clusterId: string, generation: number, index: number, prefix = series): string {
  return `${prefix}.1.${generation}.${clusterId}.2.${index}.20260102T030405000Z.balsa`;
}

const restored = backupOf(first, 1, 10);
const late = backupOf(first, 1, 20);
const newest = backupOf(second, 2, 5);
const parent = { clusterId: first, term: 2, index: 10, isComplete: false, hasRecord: true };
const records = [
  formatMarker(series, {
    kind: "origin",
    generation: 1,
    clusterId: first,
    origin: { parent: null, knownGeneration: 0 },
  }),
  formatMarker(series, { kind: "origin", generation: 2, clusterId: second, origin: { parent, knownGeneration: 1 } }),
];
const conflict = formatMarker(series, { kind: "conflict", generation: 2, clusterId: first, otherId: second });

describe("balsa backups", () => {
  let directory = "";
  const add = (...files: string[]): void => {
    for (const file of files) writeFileSync(join(directory, file), "");
  };
  const call = (...args: string[]) =>
    callCli(["backups", ...args], { env: { BALSA_AUTO: "shop", BALSA_BACKUP_DIR: directory } });
  const report = async (...args: string[]): Promise<HistoryReport> =>
    JSON.parse(String((await call("list", "--json", ...args)).stdout)) as HistoryReport;

  beforeEach(() => {
    directory = mkdtempSync(join(tmpdir(), "balsa-destination-"));
    add(...records, restored, late, newest);
  });

  afterEach(() => rmSync(directory, { recursive: true }));

  it("lists the clusters, the backup to restore, and those that the current cluster lacks", async () => {
    const { clusters, ...summary } = await report();
    expect(summary).to.eql({
      current: second,
      restores: newest,
      lacked: [{ file: late, dismissed: false }],
      conflicts: [],
    });
    expect(
      clusters.map((cluster) => [cluster.clusterId, cluster.parent, cluster.backups.map(({ file }) => file)]),
    ).to.eql([
      [second, { clusterId: first, term: 2, index: 10, complete: false }, [newest]],
      [first, null, [late, restored]],
    ]);
    const { stdout } = await callCli(["backups", "list", "--name", "shop", "--backup-dir", directory]);
    expect(String(stdout))
      .to.include(`cluster ${second}, generation 2 (current)\n  parent: ${first} at term 2, index 10, without final`)
      .and.include(`A founding would restore ${newest}\n`)
      .and.include(`lacks:\n  ${late}\n`);
  });

  it("knows that a parent has run, although only its origin marker is left", async () => {
    const [third, founding] = ["c".repeat(32), "d".repeat(32)];
    const origin = { parent: { ...parent, clusterId: second, index: 5 }, knownGeneration: 2 };
    add(formatMarker(series, { kind: "origin", generation: 3, clusterId: third, origin }), backupOf(third, 3, 7));
    add(formatMarker(series, { kind: "origin", generation: 4, clusterId: founding, origin }));
    rmSync(join(directory, newest));
    expect((await report()).clusters.map(({ hasRun }) => hasRun)).to.eql([false, true, true, true]);
    expect(String((await call("list")).stdout))
      .to.include(`cluster ${second}, generation 2\n`)
      .and.include(`cluster ${founding}, generation 4 (no file shows a start)\n`);
  });

  it("settles a conflict with the command that it prints, and deletes nothing", async () => {
    add(conflict);
    expect(await report()).to.deep.include({ restores: null, conflicts: [[first, second]] });
    const before = readdirSync(directory);
    const [command = ""] = /backups choose .*/.exec(String((await call("list")).stdout)) ?? [];
    const { code, stdout } = await callCli(command.split(" "));
    expect([code, String(stdout)]).to.eql([0, `Chose ${first}. A founding would restore ${late}\n`]);
    expect(await report()).to.deep.include({ current: first, restores: late, conflicts: [] });
    expect(readdirSync(directory))
      .to.include.members(before)
      .and.have.length(before.length + 1);
    await call("choose", second);
    expect(await report()).to.include({ current: second, restores: newest });
  });

  it("dismisses a backup by its name or its URL, and keeps it", async () => {
    for (const file of [late, `s3://acme/shop/${late}`]) expect(await call("dismiss", file)).to.include({ code: 0 });
    expect((await report()).lacked).to.eql([{ file: late, dismissed: true }]);
  });

  it("keeps the series of an instance that runs alone apart", async () => {
    expect((await call("list", "--alone")).stderr).to.include("remove --alone");
    const own = backupOf("c".repeat(32), 9, 1, seriesOf("shop", true));
    add(own);
    expect(await report("--alone")).to.include({ restores: own });
    expect(await call("choose", "c".repeat(32), "--alone")).to.include({ code: 0 });
    expect(await report()).to.include({ restores: newest });
  });

  it("names what it does not find, and writes nothing", async () => {
    const before = readdirSync(directory);
    const cases = [
      [["choose", "c".repeat(32)], `there is no cluster "${"c".repeat(32)}"`],
      [["dismiss", conflict], "there is no backup"],
      [["list", "--name", "shopp"], 'has no backups of "shopp". It has backups of: shop\n'],
      [["choose", first, "--backup-dir", join(directory, "typo")], `cannot list ${join(directory, "typo")}`],
      [["list", "--backup-dir", join(directory, late)], "it is not a directory"],
    ] as const;
    for (const [args, message] of cases) {
      const { code, stderr } = await call(...args);
      expect(stderr).to.include(message);
      expect(code).to.equal(1);
    }
    expect(readdirSync(directory)).to.eql(before);
  });

  it("needs a name and a destination", async () => {
    expect((await callCli(["backups", "list", "--backup-dir", directory])).stderr).to.include("--name is required");
    expect((await callCli(["backups", "list", "--name", "shop"])).stderr).to.include("--backup-dir is required");
  });
});
