/**
 * @module
 * What the binary sets up before it runs a command.
 */

import { chmodSync, chownSync, mkdirSync, readdirSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { beforeEach, describe, it } from "mocha";
import { Child } from "../../../scripts/stage/child.ts";
import { binaryPath, packageVersion } from "../../../src/cluster/package-files.ts";
import { skip, skipOnWindows } from "../../support/host/platform.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";

describe("the start of the binary", () => {
  let home = "";

  beforeEach(function () {
    skipOnWindows(this, "owners and modes of files");
    home = temporaryDirectory();
  });

  /** Runs `balsa --version` with only these variables, and returns the expression's value at its end. */
  async function valueAtExit(expression: string, env: NodeJS.ProcessEnv, args = ["--version"]): Promise<unknown> {
    const probe = `process.once("beforeExit", async () => console.error(JSON.stringify(${expression} ?? null)))`;
    const flags = ["--import", `data:text/javascript,${encodeURIComponent(probe)}`];
    const child = new Child(process.execPath, [...flags, binaryPath(), ...args], { env, cwd: home });
    const { code, stderr } = await child.finish();
    expect([code, String(child.output("stdout"))], stderr).to.deep.equal([0, `${packageVersion()}\n`]);
    return JSON.parse(stderr);
  }

  const cacheOf = (env: NodeJS.ProcessEnv, args?: string[]): Promise<unknown> =>
    valueAtExit('process.getBuiltinModule("node:module").getCompileCacheDir()', env, args);

  it("gives Node.js's pool 16 threads, unless the variable has another size", async function () {
    if (process.platform !== "linux") skip(this, "only Linux lists the threads in /proc");
    const threads = '(await process.getBuiltinModule("node:fs").promises.readdir("/proc/self/task")).length';
    const withFour = Number(await valueAtExit(threads, { UV_THREADPOOL_SIZE: "4" }));
    expect(await valueAtExit(threads, {})).to.equal(withFour + 12);
  });

  it("keeps compiled code in a private folder of the home, and ignores a damaged file there", async () => {
    const folder = String(await cacheOf({ HOME: home }));
    expect(folder).to.include(join(home, ".cache/balsa"));
    expect(statSync(join(home, ".cache/balsa")).mode & 0o777).to.equal(0o700);
    const files = readdirSync(folder);
    expect(files).not.to.deep.equal([]);
    for (const file of files) writeFileSync(join(folder, file), "damaged");
    expect(await cacheOf({ HOME: home })).to.equal(folder);
  });

  it("follows XDG_CACHE_HOME and the variables of Node.js, and has no cache for a node", async () => {
    expect(await cacheOf({ HOME: home, NODE_DISABLE_COMPILE_CACHE: "1" })).to.equal(null);
    expect(await cacheOf({ HOME: home }, ["serve", "--version"])).to.equal(null);
    expect(await cacheOf({ HOME: home, NODE_COMPILE_CACHE: join(home, "own") })).to.include(join(home, "own"));
    expect(await cacheOf({ HOME: home, XDG_CACHE_HOME: home })).to.include(join(home, "balsa"));
    expect(readdirSync(home)).to.have.members(["own", "balsa"]);
  });

  it("sets no variable for the cache, which a child program would inherit", async () => {
    expect(
      await valueAtExit("Object.keys(process.env).filter((name) => /^NODE/.test(name))", { HOME: home }),
    ).to.deep.equal([]);
  });

  it("has no cache without a usable home", async () => {
    writeFileSync(join(home, ".cache"), "");
    for (const env of [{}, { HOME: "." }, { HOME: join(home, "missing") }, { HOME: home }])
      expect(await cacheOf(env), JSON.stringify(env)).to.equal(null);
    expect(readdirSync(home)).to.deep.equal([".cache"]);
  });

  it("has no cache where other users can write", async () => {
    mkdirSync(join(home, ".cache/balsa"), { recursive: true, mode: 0o700 });
    for (const folder of [".", ".cache", ".cache/balsa"]) {
      chmodSync(join(home, folder), 0o777);
      expect(await cacheOf({ HOME: home }), folder).to.equal(null);
      chmodSync(join(home, folder), 0o700);
    }
  });

  it("leaves nothing in the home of another user, as under sudo", async function () {
    if (process.getuid?.() !== 0) skip(this, "only root can change a folder's owner");
    chownSync(home, 65_534, 65_534);
    expect(await cacheOf({ HOME: home })).to.equal(null);
    expect(readdirSync(home)).to.deep.equal([]);
  });
});
