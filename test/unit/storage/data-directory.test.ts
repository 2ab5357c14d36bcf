import { mkdir, readdir, readFile, rm, symlink, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect } from "chai";
import { beforeEach, describe, it } from "mocha";
import { DamageError, StartError, StorageError } from "../../../src/base/errors/balsa-error.ts";
import {
  explainOpenFailure,
  newIncarnation,
  openDataDirectory,
  writeIdentity,
} from "../../../src/storage/directory/data-directory.ts";
import {
  makeDirectoryDurably,
  removeDurably,
  renameDurably,
  writeFileDurably,
} from "../../../src/storage/disk/files.ts";
import { checksum } from "../../../src/storage/log/checksum.ts";
import { skip, skipOnWindows, symbolicLinks } from "../../support/host/platform.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";
import { rejection } from "./log/fixtures.ts";

/** An identity file for n1 with these fields replaced, and a matching checksum. */
function identityOf(changes: Readonly<Record<string, unknown>>): string {
  const whole = { formatVersion: 1, nodeId: "n1", clusterId: "c1", incarnation: "00", begin: { kind: "bootstrap" } };
  const contents = { ...whole, ...changes };
  return JSON.stringify({ ...contents, checksum: checksum(JSON.stringify(contents)).toString("hex") });
}

describe("a data directory", () => {
  let root: string;
  const n1 = { nodeId: "n1" };
  const begin = { kind: "join", url: "http://127.0.0.1:8091", learner: false } as const;

  beforeEach(() => {
    root = temporaryDirectory();
  });

  async function claim(path: string): Promise<string> {
    const incarnation = newIncarnation();
    await writeIdentity(await openDataDirectory(path, n1), { nodeId: "n1", clusterId: "c1", incarnation, begin });
    return incarnation;
  }

  it("is created with its parents, and is new until it has an owner", async () => {
    const path = join(root, "a", "b");
    const directory = await openDataDirectory(path, n1);
    expect(directory).to.deep.equal({
      path,
      logDirectory: join(path, "log"),
      watermarkFile: join(path, "watermark"),
      stateDirectory: join(path, "state"),
      snapshotDirectory: join(path, "snapshots"),
      voteHoldFile: join(path, "vote-hold"),
      identity: null,
    });
    expect(await readdir(path)).to.deep.equal([]);
  });

  it("knows its owner, under any spelling of its path", async function () {
    skipOnWindows(this, symbolicLinks);
    const incarnation = await claim(join(root, "n1"));
    expect(incarnation).to.match(/^[0-9a-f]{32}$/);
    await symlink(join(root, "n1"), join(root, "link"));
    const directory = await openDataDirectory(join(root, "link"), n1);
    expect(directory.path).to.equal(join(root, "n1"));
    expect(directory.identity).to.deep.equal({ nodeId: "n1", clusterId: "c1", incarnation, begin });
    expect(await readdir(join(root, "n1"))).to.deep.equal(["identity.json"]);
  });

  it("follows a symbolic link to a part on another disk", async function () {
    skipOnWindows(this, symbolicLinks);
    await claim(root);
    await mkdir(join(root, "elsewhere"));
    await symlink(join(root, "elsewhere"), join(root, "log"));
    expect((await openDataDirectory(root, n1)).logDirectory).to.equal(join(root, "elsewhere"));
  });

  it("is rejected for another node", async () => {
    await claim(root);
    const error = await rejection(() => openDataDirectory(root, { nodeId: "n2" }));
    expect(error).to.be.instanceOf(StartError);
    const mismatch = `${root} holds the data of node n1, not n2`;
    expect(error.message).to.equal(`${mismatch}: give n2 its own --data directory, or this one to n1`);
  });

  it("is given an owner once", async () => {
    const directory = await openDataDirectory(root, n1);
    const incarnation = await claim(root);
    const error = await rejection(() =>
      writeIdentity(directory, { nodeId: "n1", clusterId: "c2", incarnation: newIncarnation(), begin }),
    );
    expect(error).to.be.instanceOf(StartError);
    expect((await openDataDirectory(root, n1)).identity?.incarnation).to.equal(incarnation);
    expect(await readdir(root)).to.deep.equal(["identity.json"]);
  });

  for (const name of ["log", "watermark", "begun", "state", "snapshots"])
    it(`is rejected when it holds ${name} but no owner`, async () => {
      await mkdir(join(root, name));
      const error = await rejection(() => openDataDirectory(root, n1));
      expect(error).to.be.instanceOf(StartError);
      expect(error.message).to.contain(`${root} holds ${name} but no identity.json`);
    });

  it("is rejected when its identity or one of its parts is inaccessible", async function () {
    skipOnWindows(this, symbolicLinks);
    await symlink(join(root, "log"), join(root, "log"));
    await writeFile(join(root, "identity.json"), identityOf({}));
    const unreached = await rejection(() => openDataDirectory(root, n1));
    expect(unreached).to.be.instanceOf(StartError);
    expect(unreached.message).to.equal(`${join(root, "log")} cannot be used: ELOOP`);
    await rm(join(root, "identity.json"));
    await mkdir(join(root, "identity.json"));
    const unread = await rejection(() => openDataDirectory(root, n1));
    expect(unread).to.be.instanceOf(StorageError);
    expect(unread.message).to.equal(`cannot read ${join(root, "identity.json")}: EISDIR`);
  });

  it("accepts every valid node origin and no other, even with a correct checksum", async () => {
    const file = join(root, "identity.json");
    // A plain JavaScript caller may have omitted `learner`.
    for (const taken of [{ kind: "bootstrap" }, { ...begin, learner: true }, { kind: "join", url: begin.url }]) {
      await writeFile(file, identityOf({ begin: taken }));
      expect((await openDataDirectory(root, n1)).identity?.begin).to.deep.equal(taken);
    }
    for (const rejected of [
      { begin: null },
      { begin: "bootstrap" },
      { begin: {} },
      { begin: { kind: "other" } },
      { begin: { ...begin, kind: "other" } },
      { begin: { kind: "join", learner: false } },
      { begin: { kind: "join", url: 7, learner: false } },
      { nodeId: 1 },
      { clusterId: null },
      { incarnation: 5 },
    ]) {
      await writeFile(file, identityOf(rejected));
      const error = await rejection(() => openDataDirectory(root, { nodeId: (rejected.nodeId ?? "n1") as string }));
      expect(error, JSON.stringify(rejected)).to.be.instanceOf(DamageError);
      expect(error.message).to.contain(`${file} does not verify`);
    }
  });

  it("is rejected when it is not writable", async () => {
    const file = join(root, "file");
    await writeFile(file, "");
    const error = await rejection(() => openDataDirectory(join(file, "n1"), n1));
    expect(error).to.be.instanceOf(StartError);
    expect(error.message).to.equal(
      `${join(file, "n1")} is not writable: ${process.platform === "win32" ? "EEXIST" : "ENOTDIR"}`,
    );
  });

  it("names the missing target if it, or a parent, is a link to a volume that is not mounted", async function () {
    skipOnWindows(this, symbolicLinks);
    const [link, volume] = [join(root, "link"), join(root, "volume")];
    await symlink(volume, link);
    for (const path of [link, join(link, "balsa", "n1")]) {
      const error = await rejection(() => openDataDirectory(path, n1));
      expect(error).to.be.instanceOf(StartError);
      expect(error.message).to.include(`${link} is a link to ${volume}, which is missing`);
    }
    expect(await readdir(root)).to.eql(["link"]);
  });

  it("names the missing target of a linked log", async function () {
    skipOnWindows(this, symbolicLinks);
    await symlink(join(root, "volume"), join(root, "log"));
    expect((await rejection(() => makeDirectoryDurably(join(root, "log")))).message).to.include(
      "volume, which is missing",
    );
  });

  it("is rejected when its format has another version", async () => {
    await claim(root);
    const file = join(root, "identity.json");
    await writeFile(file, identityOf({ formatVersion: 3 }));
    const error = await rejection(() => openDataDirectory(root, n1));
    expect(error).to.be.instanceOf(StartError);
    expect(error.message).to.equal(`${file} has format version 3, this node reads 2`);
  });

  it("is rejected when its identity does not verify", async () => {
    await claim(root);
    const file = join(root, "identity.json");
    const text = await readFile(file, "utf8");
    const otherVersion = text.replace('"formatVersion": 2', '"formatVersion": 3');
    for (const damaged of [text.replace("n1", "n2"), otherVersion, text.slice(0, 20), "[]", "null", ""]) {
      await writeFile(file, damaged);
      const error = await rejection(() => openDataDirectory(root, n1));
      expect(error).to.be.instanceOf(DamageError);
      expect(error.message).to.contain(`${file} does not verify`);
    }
  });
});

describe("a database that does not open", () => {
  it("is reported as in use by another process if it is locked, and otherwise as a disk error", () => {
    const locked = Object.assign(new Error("lock"), { code: "LEVEL_LOCKED" });
    for (const error of [locked, new Error("not open", { cause: locked })]) {
      const explained = explainOpenFailure("/data/log", error);
      expect(explained).to.be.instanceOf(StartError);
      expect(explained.message).to.equal("another process uses /data/log");
    }
    for (const [error, why] of [
      [new Error("no space"), "no space"],
      [new Error("not open", { cause: new Error("no space") }), "no space"],
      ["no space", "no space"],
    ] as const) {
      const explained = explainOpenFailure("/data/log", error);
      expect(explained).to.be.instanceOf(StorageError);
      expect(explained.message).to.equal(`/data/log cannot be opened: ${why}`);
    }
  });
});

describe("durable files", () => {
  it("are replaced atomically, renamed and removed, and leave no temporary files", async () => {
    const root = temporaryDirectory();
    const deep = join(root, "a", "b");
    await makeDirectoryDurably(deep);
    await makeDirectoryDurably(deep);
    await writeFileDurably(join(deep, "x"), Buffer.from("one, longer"));
    await writeFileDurably(join(deep, "x"), Buffer.from("two"));
    expect(await readFile(join(deep, "x"), "utf8")).to.equal("two");
    await renameDurably(join(deep, "x"), join(root, "y"));
    expect(await readdir(deep)).to.deep.equal([]);
    await removeDurably(join(root, "a"));
    expect(await readdir(root)).to.deep.equal(["y"]);
  });

  it("report path and cause on a disk error", async function () {
    skipOnWindows(this, "/dev/null");
    const error = await rejection(() => writeFileDurably("/dev/null/x", Buffer.from("one")));
    expect(error).to.be.instanceOf(StorageError);
    expect(error.message).to.equal("cannot write /dev/null/x.tmp: ENOTDIR");
    const made = await rejection(() => makeDirectoryDurably("/dev/null/a/b"));
    expect(made.message).to.equal("cannot make the directory /dev/null/a/b: ENOTDIR");
  });

  it("fail with a reason if the directory cannot be created", async function () {
    if (process.platform !== "linux") skip(this, "only Linux has /proc");
    const error = await rejection(() => makeDirectoryDurably("/proc/none/deeper"));
    expect(error.message).to.equal("cannot make the directory /proc/none/deeper: ENOENT");
  });
});
