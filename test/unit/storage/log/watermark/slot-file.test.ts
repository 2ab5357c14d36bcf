import { existsSync, readdirSync, readlinkSync } from "node:fs";
import { mkdir, readdir, readFile, rm } from "node:fs/promises";
import { join } from "node:path";
import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { DamageError, StorageError } from "../../../../../src/base/errors/balsa-error.ts";
import { DiskSlotFile } from "../../../../../src/storage/log/watermark/slot-file.ts";
import { skip, skipOnWindows } from "../../../../support/host/platform.ts";
import { temporaryDirectory } from "../../../../support/host/temporary.ts";
import { rejection } from "../fixtures.ts";

const openFiles = "/proc/self/fd";

/** The number of descriptors that this process has open on the file. */
function descriptorsOf(path: string): number {
  const targets = readdirSync(openFiles).map((name) => {
    try {
      return readlinkSync(join(openFiles, name));
    } catch {
      return "closed since";
    }
  });
  return targets.filter((target) => target === path).length;
}

describe("the watermark file", () => {
  let directory: string;
  let path: string;
  let file: DiskSlotFile;

  beforeEach(() => {
    directory = temporaryDirectory();
    path = join(directory, "watermark");
    file = new DiskSlotFile(path);
  });

  afterEach(() => {
    file.close();
  });

  it("is absent at first, and then holds what is written to it", async () => {
    expect(await file.read()).to.equal(null);
    await file.create(Buffer.from("0123456789"));
    file.write(Buffer.from("ab"), 3);
    await file.sync();
    expect((await new DiskSlotFile(path).read())?.toString()).to.equal("012ab56789");
    expect((await readdir(directory)).sort()).to.deep.equal(["begun", "watermark"]);
  });

  it("is reported as lost on every read if it is missing after it once existed", async () => {
    await file.create(Buffer.from("x"));
    await rm(path);
    for (const requested of [file, new DiskSlotFile(path)]) {
      const error = await rejection(() => requested.read());
      expect(error).to.be.instanceOf(DamageError);
      expect(error.message).to.equal(`${directory} has lost its log: ${path} is missing; replace this member`);
    }
  });

  it("is also reported as lost if a crash came before its creation was recorded", async () => {
    await file.create(Buffer.from("x"));
    await rm(join(directory, "begun"));
    expect((await file.read())?.toString()).to.equal("x");
    expect(await readFile(join(directory, "begun"))).to.have.length(0);
    await rm(path);
    expect((await rejection(() => file.read())).message).to.contain("has lost its log");
  });

  it("fails with its name and the system's reason", async () => {
    await mkdir(path);
    const unread = await rejection(() => file.read());
    expect(unread).to.be.instanceOf(StorageError);
    expect(unread.message).to.equal(`${path} cannot be read: EISDIR`);
    await rm(path, { recursive: true });
    expect(() => file.write(Buffer.from("x"), 0)).to.throw(StorageError, `${path} cannot be written: ENOENT`);
    expect((await rejection(() => file.sync())).message).to.equal(`${path} cannot be synced: ENOENT`);
  });

  it("is opened once for any number of writes, and never after it is closed", async function () {
    skipOnWindows(this, openFiles);
    if (!existsSync(openFiles)) skip(this, `${openFiles} is not there`);
    await file.create(Buffer.from("0123456789"));
    for (let position = 0; position < 5; position += 1) file.write(Buffer.from("x"), position);
    await file.sync();
    expect(descriptorsOf(path)).to.equal(1);
    file.close();
    expect(descriptorsOf(path)).to.equal(0);
    file.close();
    file.write(Buffer.from("y"), 5);
    expect((await file.read())?.toString()).to.equal("xxxxxy6789");
  });
});
