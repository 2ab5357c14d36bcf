import { spawnSync } from "node:child_process";
import { fileURLToPath } from "node:url";
import { expect } from "chai";
import { describe, it } from "mocha";
import { withSourceLines } from "../support/host/source-lines.ts";

const cwd = fileURLToPath(new URL("../../../", import.meta.url));
const run = (...args: string[]) =>
  spawnSync(process.execPath, ["--import", "tsx", "scripts/test-source.ts", ...args], { cwd, encoding: "utf8" });

describe("a run of tests", () => {
  it("names the TypeScript line of a failure", () => {
    expect(withSourceLines(String(new Error("here").stack))).to.match(/\(test.project.source-runs\.test\.ts:13:/);
  });

  it("works from the sources", () => {
    const { status, stdout } = run("test/unit/base/json/duration.test.ts");
    expect([status, /[1-9]\d* passing/.test(stdout)], stdout).to.deep.equal([0, true]);
  });

  it("advises no build after another failure", () => {
    const { status, stdout, stderr } = run("test/unit/base/json/duration.test.ts", "--grep", "no such test");
    expect([status, stdout.includes("0 passing")], stdout).to.deep.equal([1, true]);
    expect(stderr).not.to.include("needs a build");
  });

  it("advises a build if the sources are not enough", () => {
    for (const path of ["test/features", "test/unit/base/errors/codes.test.ts"]) {
      const { status, stderr } = run(path);
      expect(status).not.to.equal(0);
      expect(stderr).to.include(`needs a build: npm test -- ${path}`);
    }
  });
});
