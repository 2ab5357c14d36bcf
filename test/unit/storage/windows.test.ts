/**
 * @module
 * Files and locks on Windows. Other systems simulate it.
 */

import { mkdirSync, readdirSync, writeFileSync } from "node:fs";
import promises from "node:fs/promises";
import { syncBuiltinESMExports } from "node:module";
import { join } from "node:path";
import { expect } from "chai";
import { afterEach, describe, it } from "mocha";
import { InstanceDirectory } from "../../../src/auto/directory.ts";
import { isSharedWithCopy } from "../../../src/auto/offline/node-files.ts";
import { scopeOf } from "../../../src/auto/restart/system.ts";
import { copyPart } from "../../../src/storage/disk/files.ts";
import { tryLockDirectory } from "../../../src/storage/disk/system-lock.ts";
import { simulateWindows } from "../../support/host/platform.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";
import { cleansUp } from "./state/support.ts";

describe("a data directory on Windows", () => {
  const { rename } = promises;
  cleansUp();
  simulateWindows();

  afterEach(() => {
    Object.assign(promises, { rename });
    syncBuiltinESMExports();
  });

  // On other systems, the pipe's name is that of a Unix socket in the working directory.
  it("has one holder of its lock at a time", async () => {
    const [path, otherPath] = [temporaryDirectory(), temporaryDirectory()];
    const abandonment = new AbortController();
    const first = await tryLockDirectory(path, { abandoned: abandonment.signal });
    const second = await tryLockDirectory(`${path}/.`);
    const other = await tryLockDirectory(otherPath);
    abandonment.abort();
    const next = await tryLockDirectory(path);
    const locks = [first, second, other, next];
    for (const lock of locks) lock?.release();
    expect(locks.map((lock) => lock?.weakness)).to.deep.equal([null, undefined, null, null]);
  });

  it("is copied without LevelDB's lock file, which cannot be read", async () => {
    const [from, to] = [temporaryDirectory(), temporaryDirectory()];
    mkdirSync(join(from, "1"));
    for (const name of ["LOCK", "CURRENT"]) writeFileSync(join(from, "1", name), "");
    await copyPart(from, to);
    expect(readdirSync(join(to, "1"))).to.deep.equal(["CURRENT"]);
  });

  it("shares no file with its copy, since a link to an open file cannot be removed", () => {
    const files = ["state/1/5.ldb", "state/1.values", "n1/snapshots/1.snap", "log/1.segment"];
    expect(files.map((file) => isSharedWithCopy(file, "win32"))).to.deep.equal([false, false, false, false]);
    expect(files.map((file) => isSharedWithCopy(file, "linux"))).to.deep.equal([true, true, true, false]);
  });

  it("gets its owner file once another program has closed the old one", async () => {
    const directory = await InstanceDirectory.open(temporaryDirectory());
    const owner = { name: "shop", expect: 1, url: "http://a:1", id: "a", httpAddr: "", raftAddr: "", endpoints: [] };
    const failures = [Object.assign(new Error("busy"), { code: "EPERM" })];
    promises.rename = (from, to) => (failures.length > 0 ? Promise.reject(failures.pop()) : rename(from, to));
    syncBuiltinESMExports();
    await directory.writeOwner(owner);
    expect([failures, await directory.readOwner()]).to.deep.equal([[], owner]);
  });

  it("has a scope for pids, which no other folder shares", async () => {
    const path = temporaryDirectory();
    const scope = await scopeOf(path);
    expect(scope)
      .to.be.a("string")
      .and.equal(await scopeOf(path));
    expect(await scopeOf(temporaryDirectory())).not.to.equal(scope);
  });
});
