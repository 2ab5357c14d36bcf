import { execFileSync } from "node:child_process";
import { chmod, mkdir, stat, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect } from "chai";
import { Level } from "level";
import { beforeEach, describe, it } from "mocha";
import { FileModes } from "../../../src/storage/state/file-modes.ts";
import { skip, skipOnWindows } from "../../support/host/platform.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";

describe("the modes of LevelDB's files", () => {
  let parent = "";

  beforeEach(() => {
    parent = temporaryDirectory();
  });

  async function modeAfter(modes: FileModes, file: string): Promise<number> {
    await writeFile(file, "");
    await chmod(file, 0o644);
    await modes.restrict();
    return (await stat(file)).mode & 0o777;
  }

  it("become private for each new journal, manifest and table", async function () {
    skipOnWindows(this, "file modes");
    const modes = new FileModes(parent);
    for (const name of ["000003.log", "MANIFEST-000002", "000005.ldb", "000006.log", "LOG"])
      expect(await modeAfter(modes, join(parent, name)), name).to.equal(0o600);
    expect(await modeAfter(modes, join(parent, "other"))).to.equal(0o644);
  });

  it("keep a child process from inheriting them, also a later journal, but not the app's own LevelDB", async function () {
    if (process.platform !== "linux") skip(this, "needs /proc");
    const inherited = (): string => execFileSync("ls", ["-l", "/proc/self/fd"], { encoding: "utf8" });
    const [directory, ofApp] = [join(parent, "state"), join(parent, "state-of-app")];
    await using state = new Level(directory);
    await using other = new Level(ofApp);
    await Promise.all([state.open(), other.open()]);
    const modes = new FileModes(directory);
    for (const _ of [1, 2]) {
      expect(inherited()).to.include(`${directory}/`);
      await modes.restrict();
      expect(inherited()).to.include(`${ofApp}/LOCK`).and.not.to.include(`${directory}/`);
      await state.put("a", "1");
      // This opens a new journal.
      await (state as unknown as { compactRange(from: string, to: string): Promise<void> }).compactRange("a", "b");
    }
  });

  it("are set after a listing has failed", async function () {
    skipOnWindows(this, "file modes");
    const directory = join(parent, "late");
    const modes = new FileModes(directory);
    await modes.restrict();
    await mkdir(directory);
    expect(await modeAfter(modes, join(directory, "000003.log"))).to.equal(0o600);
  });
});
