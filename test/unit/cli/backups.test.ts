/**
 * @module
 * `balsa backups` on a directory. Its files are empty unless a command reads them.
 */

import { execFileSync } from "node:child_process";
import { readdirSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { open } from "node:fs/promises";
import { join } from "node:path";
import { expect } from "chai";
import { beforeEach, describe, it } from "mocha";
import { formatMarker } from "../../../src/auto/backups/history/markers.ts";
import { seriesOf } from "../../../src/auto/decide/backup-name.ts";
import type { HistoryReport } from "../../../src/cli/backup/destination-report.ts";
import { backupBytes, backupKey } from "../../support/backup-bytes.ts";
import { callCli } from "../../support/cluster/call-cli.ts";
import { skipOnWindows, symbolicLinks } from "../../support/host/platform.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";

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
const firstStarted = formatMarker(series, { kind: "started", generation: 1, clusterId: first });
const secondStarted = formatMarker(series, { kind: "started", generation: 2, clusterId: second });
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
    directory = temporaryDirectory();
    add(...records, restored, late, newest);
  });

  it("knows that a parent has run, although only its origin marker is left", async () => {
    for (const file of [restored, late]) rmSync(join(directory, file));
    expect((await report()).clusters.map(({ hasRun }) => hasRun)).to.eql([true, true]);
    expect(String((await call("list")).stdout)).to.not.include("has not run");
  });

  it("lists the clusters, the backup to restore, and those that the current cluster lacks", async () => {
    add(secondStarted);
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

  it("says that only an explicit restore starts from a cluster that ran without it", async () => {
    expect(await report()).to.include({ restores: newest, needsExplicitRestore: true });
    expect(String((await call("list")).stdout))
      .to.include(`Only with BALSA_BACKUP_RESTORE=true would a founding restore ${newest}\n`)
      .and.not.include("A founding would restore");
  });

  it("settles a conflict with the command that it prints, and deletes nothing", async () => {
    add(conflict, firstStarted);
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

  describe("verify", () => {
    const sound = backupBytes([backupKey("order", "paid")]);
    const verify = async (...args: string[]): Promise<unknown[]> => {
      const { code, stdout } = await call("verify", "--json", ...args);
      return [
        code,
        ...(JSON.parse(String(stdout)) as { file: string; is: string }[]).map(({ file, is }) => [file, is]),
      ];
    };

    it("reads the backup that a founding would restore, and with --all each", async () => {
      for (const file of [newest, restored]) writeFileSync(join(directory, file), sound);
      writeFileSync(join(directory, late), sound.subarray(0, -1));
      const { code, stdout } = await call("verify");
      expect([code, String(stdout)]).to.eql([0, `${newest} is=sound revision=7 keys=1\n`]);
      expect(await verify("--all")).to.eql([1, [newest, "sound"], [late, "damaged"], [restored, "sound"]]);
      expect((await call("verify", "--all")).stderr).to.include(`${late} is incomplete`);
    });

    it("fails for a backup that is damaged, although an earlier one is sound", async () => {
      writeFileSync(join(directory, restored), sound);
      expect(await verify()).to.eql([1, [newest, "damaged"]]);
    });

    it("fails for a backup that cannot be read, although an earlier one is sound", async function () {
      skipOnWindows(this, symbolicLinks);
      writeFileSync(join(directory, restored), sound);
      rmSync(join(directory, newest));
      symlinkSync(join(directory, "missing"), join(directory, newest));
      expect(await verify()).to.eql([1, [newest, "unreadable"]]);
    });

    it("passes over a backup that is pruned after the listing", async function () {
      skipOnWindows(this, "mkfifo");
      // The command waits at this pipe, after its listing and before the other backups.
      rmSync(join(directory, newest));
      execFileSync("mkfifo", [join(directory, newest)]);
      writeFileSync(join(directory, late), sound);
      const result = verify("--all");
      const pipe = await open(join(directory, newest), "w");
      rmSync(join(directory, restored));
      await pipe.writeFile(sound);
      await pipe.close();
      expect(await result).to.eql([0, [newest, "sound"], [late, "sound"]]);
    });

    it("fails if a founding would restore nothing", async () => {
      add(conflict);
      const undecided = await call("verify");
      expect([undecided.code, undecided.stderr.includes("To choose one")]).to.eql([1, true]);
      for (const file of [conflict, restored, late, newest]) rmSync(join(directory, file));
      for (const args of [[], ["--all"]])
        expect(await call("verify", ...args)).to.include({
          code: 1,
          stderr: `balsa: ${directory} has no backup to verify\n`,
        });
    });
  });

  describe("restore", () => {
    const at = (hour: number, file: string): string => file.replace("T030405", `T0${hour}0000`);
    /** The files are empty, so the command fails with the name of its choice before it sends a request. */
    const restore = (time: string) => call("restore", "--at", time, "--into", "127.0.0.1:1", "--dry-run");

    it("takes the most advanced backup from before the time, among those that the current cluster includes", async () => {
      for (const file of [restored, late, newest]) rmSync(join(directory, file));
      const [abandoned, behind] = [at(7, backupOf(second, 2, 9)), at(6, backupOf(second, 2, 4))];
      add(at(1, backupOf(first, 1, 3)), at(2, restored), at(3, late), at(5, newest), behind);
      add(abandoned, `${abandoned}.abandoned`, at(4, backupOf("c".repeat(32), 9, 1, seriesOf("blog"))));
      for (const [time, hour, file] of [
        ["2026-01-02T01:59:59.999Z", 1, backupOf(first, 1, 3)],
        ["2026-01-02T02:00Z", 2, restored],
        ["2026-01-02T06:30+02:00", 2, restored],
        ["2026-01-02T08:00Z", 5, newest],
      ] as const)
        expect((await restore(time)).stderr, time)
          .to.include(`was saved at 2026-01-02T0${hour}:00:00.000Z\n`)
          .and.include(`${at(hour, file)} is empty`);
      const { code, stderr } = await restore("2026-01-01T00:00Z");
      expect([code, stderr.includes("Its earliest was saved at 2026-01-02T01:00:00.000Z")]).to.eql([1, true]);
    });

    it("does not guess between two histories", async () => {
      add(conflict);
      const { code, stderr } = await restore("2027-01-01");
      expect([code, stderr.includes("To choose one")]).to.eql([1, true]);
    });

    it("needs a time and a cluster", async () => {
      for (const [args, message] of [
        [["--into", "127.0.0.1:1"], "--at is required"],
        [["--at", "2h"], "--into is required"],
        [["--at", "10", "--into", "127.0.0.1:1"], '--at: "10" is not a time such as'],
      ] as const) {
        const { code, stderr } = await call("restore", ...args);
        expect([code, stderr.includes(message)], stderr).to.eql([2, true]);
      }
    });
  });

  it("needs a name and a destination", async () => {
    expect((await callCli(["backups", "list", "--backup-dir", directory])).stderr).to.include("--name is required");
    expect((await callCli(["backups", "list", "--name", "shop"])).stderr).to.include("--backup-dir is required");
  });
});
