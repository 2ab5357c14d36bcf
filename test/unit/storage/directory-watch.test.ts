import { closeSync, mkdirSync, openSync, readdirSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { beforeEach, describe, it } from "mocha";
import { DirectoryWatch } from "../../../src/storage/directory/directory-watch.ts";
import { openLogDirectory } from "../../../src/storage/log/log-directory.ts";
import { skipOnWindows } from "../../support/host/platform.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";
import { failureOf } from "../../support/until.ts";
import { cleansUp, cleanUp } from "./state/support.ts";

describe("the watch of a directory that is in use", () => {
  cleansUp();
  let path = "";
  let descriptor = 0;

  beforeEach(async function () {
    skipOnWindows(this, "a rename of an open directory");
    path = join(temporaryDirectory(), "node");
    mkdirSync(path);
    descriptor = openSync(path, "r");
    cleanUp(async () => closeSync(descriptor));
  });

  function replace(): void {
    renameSync(path, `${path}.hidden`);
    mkdirSync(join(path, "log/segments"), { recursive: true });
  }

  it("reports another directory at the path, also after the first has returned", () => {
    const watch = new DirectoryWatch({ path, descriptor });
    expect(watch.isReplaced()).to.equal(false);
    replace();
    expect(() => watch.requireSame()).to.throw("writes are in the hidden directory");
    rmSync(path, { recursive: true });
    renameSync(`${path}.hidden`, path);
    expect(watch.isReplaced()).to.equal(true);
  });

  it("reports nothing while the path is missing", () => {
    const watch = new DirectoryWatch({ path, descriptor });
    renameSync(path, `${path}.hidden`);
    expect(watch.isReplaced()).to.equal(false);
    renameSync(`${path}.hidden`, path);
    expect(watch.isReplaced()).to.equal(false);
  });

  it("reports nothing without a descriptor, after a mismatch at the start, or once it is closed", () => {
    const closed = new DirectoryWatch({ path, descriptor });
    closed.close();
    replace();
    const watches = [closed, new DirectoryWatch(undefined), new DirectoryWatch({ path, descriptor })];
    expect(watches.map((watch) => watch.isReplaced())).to.deep.equal([false, false, false]);
  });

  it("keeps the log from creating, reusing, renaming or removing a segment in the other directory", async () => {
    const { files, release } = await openLogDirectory(join(path, "log"), path, { path, descriptor });
    cleanUp(release);
    await files.open();
    await files.create("next", 16, true);
    replace();
    closeSync(openSync(join(path, "log/segments/next"), "w"));
    const calls = [
      files.create("a", 16, true),
      files.write("next", 0, Buffer.of(1)),
      files.rename("next", "b"),
      files.remove("next"),
    ];
    for (const failure of await Promise.all(calls.map(failureOf))) expect(String(failure)).to.contain("was replaced");
    expect(readdirSync(join(path, "log/segments"))).to.deep.equal(["next"]);
  });
});
