/**
 * @module
 * `balsa apply` and `balsa export --dir` on a real node.
 */

import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { describe, it } from "mocha";
import { FolderStage, numbered } from "../../../support/cluster/folder-stage.ts";

describe("balsa apply and export --dir", function () {
  this.timeout(120_000);
  const stage = new FolderStage({ valueBytesMax: 1_000 });

  it("an export applies without a change, and the skipped keys stay", async () => {
    const revision = await stage.put({ "c/db/host": "db1", "c/empty": "", "c/.env": "x", "c/../up": "y", "c2/a": "z" });
    await stage.client.put("c/alive", "yes", { ttl: "1h" });
    const directory = stage.newPath();
    const exported = await stage.run(["export", "c/", "--dir", directory]);
    expect([exported.code, exported.out, exported.err.match(/skipped "/g)?.length]).to.eql([0, "", 3]);
    expect(readdirSync(directory).sort()).to.eql(["db", "empty"]);
    expect(readFileSync(join(directory, "db", "host"), "utf8")).to.equal("db1\n");
    expect(await stage.run(["apply", directory, "c/", "--delete", "--yes"])).to.include({ code: 0, out: "" });
    expect(await stage.revision()).to.equal(revision + 1);
    expect((await stage.run(["export", "c/", "--dir", directory])).err).to.include("not empty");
  });

  it("export checks everything first, and --raw keeps the bytes", async () => {
    await stage.put({ "c/a": "1", "c/b": "secret\r\n" });
    const directory = stage.newPath();
    const { code, err } = await stage.run(["export", "c/", "--dir", directory]);
    expect([code, err.includes("--raw"), err.includes("secret"), existsSync(directory)]).to.eql([
      1,
      true,
      false,
      false,
    ]);
    expect((await stage.run(["export", "c/", "--dir", directory, "--raw"])).code).to.equal(0);
    expect((await stage.run(["apply", directory, "d/", "--raw", "--yes"])).code).to.equal(0);
    expect(await stage.state("d/")).to.eql({ "d/a": "1", "d/b": "secret\r\n" });
  });

  it("export needs a folder only with --dir", async () => {
    await stage.put({ "c/a": "1" });
    const dir = ["--dir", stage.newPath()];
    for (const args of [dir, ["c", ...dir], ["c/", "--dir", ""], ["c/", "--raw"]])
      expect((await stage.run(["export", ...args])).code, args.join(" ")).to.equal(2);
    expect(JSON.parse((await stage.run(["export", "c"])).out)).to.include({ key: "c/a", value: "1" });
  });

  it("apply deletes only with --delete, and never for a missing or empty directory", async () => {
    await stage.put({ "c/old": "1" });
    for (const directory of [stage.newPath(), stage.directoryWith({}), stage.directoryWith({ ".git/HEAD": "" })])
      expect((await stage.run(["apply", directory, "c/", "--delete", "--yes"])).code).to.equal(1);
    expect(await stage.run(["apply", stage.newPath(), "c/", "--delete", "--dry-run"])).to.include({ code: 1, out: "" });
    const directory = stage.directoryWith({ "db/port": "\ufeff5432\r\n" });
    await stage.run(["apply", directory, "c/", "--yes"]);
    expect(await stage.state()).to.eql({ "c/db/port": "5432", "c/old": "1" });
    await stage.run(["apply", directory, "c/", "--yes", "--delete"]);
    expect(await stage.state()).to.eql({ "c/db/port": "5432" });
  });

  it("apply writes nothing if any transaction has a value above the node's limit", async () => {
    for (const name of ["0", "z"]) {
      const directory = stage.directoryWith({ ...numbered("", 130), [name]: "v".repeat(1_001) });
      const { code, err } = await stage.run(["apply", directory, "c/", "--yes", "--no-atomic"]);
      expect([code, err.includes(`"c/${name}" is too large`), await stage.state()], err).to.eql([1, true, {}]);
    }
  });

  it("export and apply skip the empty keys that mark folders, but copy does not", async () => {
    const keys = { "c/": "", "c/db/": "", "c/db/host": "db1" };
    await stage.put(keys);
    const directory = stage.newPath();
    const { code, err } = await stage.run(["export", "c/", "--dir", directory]);
    expect([code, err.match(/skipped "[^"]*"/g)]).to.eql([0, ['skipped "c/"', 'skipped "c/db/"']]);
    expect(await stage.run(["apply", directory, "c/", "--delete", "--yes"])).to.include({ code: 0, out: "" });
    await stage.run(["copy", "c/", "d/", "--yes"]);
    expect(await stage.state()).to.eql({ ...keys, "d/": "", "d/db/": "", "d/db/host": "db1" });
    await stage.put({ "c/db/": "a value" });
    expect((await stage.run(["export", "c/", "--dir", stage.newPath()])).code).to.equal(1);
  });

  it("apply deletes no key below an empty directory, and a preview only warns", async () => {
    const keys = { "c/a/é/key": "1", "c/b/key": "1", "c/limit": "1" };
    await stage.put(keys);
    const directory = stage.directoryWith({ limit: "2", "b/.git": "gitdir: ../.git/modules/b" });
    const empty = join(directory, "a", "e\u0301");
    mkdirSync(empty, { recursive: true });
    const apply = ["apply", directory, "c/", "--delete"];
    for (const [flag, expected] of [
      ["--dry-run", 3],
      ["--yes", 1],
    ] as const) {
      const { code, err } = await stage.run([...apply, flag]);
      expect([code, err.match(/" is empty/g)?.length, await stage.state()], err).to.eql([expected, 2, keys]);
      expect(err).to.include(JSON.stringify(empty)).and.include("remove it");
    }
    expect((await stage.run(["apply", directory, "c/", "--yes"])).code).to.equal(0);
    for (const path of [empty, join(directory, "b")]) rmSync(path, { recursive: true });
    rmSync(join(directory, "a"), { recursive: true });
    expect([(await stage.run([...apply, "--yes"])).code, await stage.state()]).to.eql([0, { "c/limit": "2" }]);
  });

  it("apply deletes no key whose file a sparse checkout omits, and a preview only warns", async () => {
    const keys = { "c/a/key": "1", "c/gone": "1", "c/module/key": "1", "c/é/key": "1" };
    await stage.put(keys);
    const root = stage.directoryWith({ "settings/a/key": "1", "settings/é/key": "1" });
    const git = (...args: string[]) => execFileSync("git", ["-C", root, ...args], { stdio: "pipe" });
    git("init");
    git("add", ".");
    git("update-index", "--add", "--cacheinfo", `160000,${"1".repeat(40)},settings/module`);
    git("-c", "user.name=a", "-c", "user.email=a@example.com", "-c", "commit.gpgSign=false", "commit", "-m", "a");
    const apply = ["apply", join(root, "settings"), "c/", "--delete"];
    for (const [present, key] of [
      ["settings/module", "c/é/key"],
      ["settings/é", "c/module/key"],
    ] as const) {
      git("sparse-checkout", "set", "--no-cone", "settings/a", present);
      const [preview, { code, err }] = [await stage.run([...apply, "--dry-run"]), await stage.run([...apply, "--yes"])];
      expect([preview.code, code, await stage.state()], err).to.eql([3, 1, keys]);
      for (const text of [preview.err, err]) expect(text).to.include(`sparse checkout omits the file of "${key}"`);
    }
    await stage.client.delete("c/module/key");
    const { code } = await stage.run([...apply, "--yes"]);
    expect([code, await stage.state()]).to.eql([0, { "c/a/key": "1", "c/é/key": "1" }]);
  });

  it("apply rejects deletions if git cannot run, but only in a checkout that may be sparse", async () => {
    const root = stage.directoryWith({ "settings/a/key": "1", "settings/b/key": "1" });
    const git = (...args: string[]) => execFileSync("git", ["-C", root, ...args], { stdio: "pipe" });
    const applyWithoutGit = async (checkout: string): Promise<"kept" | "deleted"> => {
      await stage.put({ "c/gone": "1" });
      const args = ["apply", join(checkout, "settings"), "c/", "--delete", "--yes"];
      const { code, err } = await stage.run(args, { env: { PATH: stage.directoryWith({}) } });
      const isKept = "c/gone" in (await stage.state());
      expect([code, err.includes("git cannot list what it omits")], err).to.eql([Number(isKept), isKept]);
      return isKept ? "kept" : "deleted";
    };
    git("init");
    git("add", ".");
    git("-c", "user.name=a", "-c", "user.email=a@example.com", "-c", "commit.gpgSign=false", "commit", "-m", "a");
    expect(await applyWithoutGit(root)).to.equal("deleted");
    git("sparse-checkout", "set", "settings/a");
    expect(await applyWithoutGit(root)).to.equal("kept");
    const worktree = stage.newPath();
    git("worktree", "add", "--detach", worktree);
    git("-C", worktree, "sparse-checkout", "set", "settings/a");
    git("sparse-checkout", "disable");
    expect([await applyWithoutGit(root), await applyWithoutGit(worktree)]).to.eql(["deleted", "kept"]);
    rmSync(root, { recursive: true });
    expect(await applyWithoutGit(worktree)).to.equal("kept");
  });

  it("apply deletes beside an empty directory, and below one with a .gitkeep", async () => {
    await stage.put({ "c/db": "1", "c/db2/host": "1", "c/old/key": "1" });
    const directory = stage.directoryWith({ limit: "2", "old/.gitkeep": "" });
    mkdirSync(join(directory, "db"));
    const { code } = await stage.run(["apply", directory, "c/", "--delete", "--yes"]);
    expect([code, await stage.state()]).to.eql([0, { "c/limit": "2" }]);
  });
});
