import { execFileSync } from "node:child_process";
import { existsSync, lstatSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { beforeEach, describe, it } from "mocha";
import { buildOf } from "../../../scripts/stage/build.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";

const lock = JSON.stringify({ name: "other", version: "1.0.0", lockfileVersion: 3, packages: {} });

describe("another build to compare with", () => {
  let root: string;
  let directory: string;

  function git(...args: readonly string[]): void {
    const who = ["-c", "user.name=test", "-c", "user.email=test@localhost", "-c", "commit.gpgsign=false"];
    execFileSync("git", ["-C", root, ...who, ...args], { stdio: "ignore" });
  }

  /** Commits a build that writes `says` in place of its command-line program. */
  function commit(message: string): void {
    const build = `node -e "require('fs').mkdirSync('dist');require('fs').writeFileSync('dist/main.js','${message}')"`;
    const description = { name: "other", version: "1.0.0", bin: { balsa: "dist/main.js" }, scripts: { build } };
    writeFileSync(join(root, "package.json"), JSON.stringify(description));
    git("add", "--all");
    git("commit", "-m", `Say ${message}`);
  }

  beforeEach(() => {
    root = temporaryDirectory();
    directory = join(root, "elsewhere");
    mkdirSync(join(root, "node_modules"));
    writeFileSync(join(root, "node_modules/mark"), "");
    writeFileSync(join(root, "package-lock.json"), lock);
    writeFileSync(join(root, ".gitignore"), "node_modules\n");
    git("init", "--quiet", "--initial-branch", "trunk");
    commit("one");
    commit("two");
  });

  it("is built from a revision with the installed packages, and touches nothing else", async () => {
    const { name, binary } = await buildOf("HEAD~1", { root, directory });
    expect(name).to.match(/^[0-9a-f]{7,} Say one$/);
    expect(readFileSync(binary, "utf8")).to.equal("one");
    expect(existsSync(join(directory, "node_modules/mark"))).to.equal(true);
    expect(existsSync(join(root, "dist"))).to.equal(false);
    expect(
      execFileSync("git", ["-C", root, "worktree", "list"], { encoding: "utf8" }).trim().split("\n"),
    ).to.have.length(1);
  });

  it("installs its own packages when its dependencies differ", async () => {
    writeFileSync(join(root, "package-lock.json"), lock.replaceAll("1.0.0", "1.0.1"));
    const { binary } = await buildOf("trunk", { root, directory });
    expect(readFileSync(binary, "utf8")).to.equal("two");
    const packages = lstatSync(join(directory, "node_modules"), { throwIfNoEntry: false });
    expect(packages?.isSymbolicLink() ?? false).to.equal(false);
  }).timeout(60_000);

  it("is used as it is from a directory", async () => {
    mkdirSync(join(root, "dist"));
    writeFileSync(join(root, "dist/main.js"), "");
    const { name, binary } = await buildOf(root, { root, directory });
    expect({ name, binary }).to.deep.equal({ name: `the build in ${root}`, binary: join(root, "dist/main.js") });
    expect(existsSync(directory)).to.equal(false);
  });

  it("is rejected for a directory without a build, and for an unknown revision", async () => {
    const rejection = async (against: string): Promise<string> =>
      buildOf(against, { root, directory }).then(String, ({ message }: Error) => message);
    expect(await rejection(root)).to.include("is not built: run");
    expect(await rejection("nowhere")).to.include("no revision of the repository");
    expect(await rejection("--all")).to.include("no revision of the repository");
  });

  it("reports the build's output when it fails", async () => {
    writeFileSync(join(root, "package.json"), JSON.stringify({ scripts: { build: "echo it is broken; exit 3" } }));
    git("commit", "--all", "-m", "Break it");
    const rejection = await buildOf("HEAD", { root, directory }).then(String, ({ message }: Error) => message);
    expect(rejection).to.include("npm run build ended with 3").and.include("it is broken");
  });
});
