/**
 * @module
 * Which processes count as ended, and what their files list.
 */

import { spawnSync } from "node:child_process";
import { appendFile, cp, mkdir, readdir, rename, utimes } from "node:fs/promises";
import { join } from "node:path";
import { expect } from "chai";
import { beforeEach, describe, it } from "mocha";
import { type EndedProcess, LeaseFiles } from "../../../../src/auto/restart/lease-files.ts";
import { hasEnded, isZombie } from "../../../../src/auto/restart/proof.ts";
import { temporaryDirectory } from "../../../support/host/temporary.ts";

describe("the proof that a process has ended", () => {
  it("needs the same scope, and a pid that is absent or a zombie", () => {
    for (const state of ["absent", "zombie", "present"] as const) {
      expect(hasEnded({ scope: "a", pid: 7 }, "a", () => state)).to.equal(state !== "present");
      expect(hasEnded({ scope: "b", pid: 7 }, "a", () => state)).to.equal(false);
    }
  });

  it("takes no process with a running thread for a zombie", () => {
    expect(isZombie("Name:\tnode\nState:\tZ (zombie)\nThreads:\t1\n")).to.equal(true);
    expect(isZombie("Name:\tnode\nState:\tZ (zombie)\nThreads:\t11\n")).to.equal(false);
    expect(isZombie("Name:\tnode\nState:\tT (stopped)\nThreads:\t1\n")).to.equal(false);
  });
});

describe("LeaseFiles", () => {
  let root = "";
  let folder = "";
  let files: LeaseFiles;

  const open = async (name: string): Promise<LeaseFiles> =>
    (await LeaseFiles.open(join(root, name))) ?? expect.fail("no scope");

  beforeEach(async () => {
    root = temporaryDirectory();
    folder = join(root, "a", "auto", "leases");
    await mkdir(folder, { recursive: true });
    files = await open("a");
    files.add({ id: "12", ttlMs: 5, remainingMs: 5 }, "c");
  });

  /** Gives this process's file to a process that has ended, and returns its name. */
  async function endProcess(): Promise<string> {
    const [name = ""] = await readdir(folder);
    const ended = name.replace(`-${process.pid}-`, `-${spawnSync(process.execPath, ["--version"]).pid}-`);
    await rename(join(folder, name), join(folder, ended));
    return ended;
  }

  async function sweep(swept: LeaseFiles): Promise<EndedProcess[]> {
    const found: EndedProcess[] = [];
    await swept.sweep((ended) => Promise.resolve(void found.push(ended)));
    return found;
  }

  it("tells whether another process lists leases", async () => {
    const other = await open("a");
    await sweep(files);
    await sweep(other);
    expect([files.hasOthers, other.hasOthers]).to.eql([false, true]);
  });

  it("gives the complete lines of an ended process once, and nothing of a running one", async () => {
    files.markInterrupted();
    expect(await sweep(await open("a"))).to.deep.equal([]);
    await appendFile(join(folder, await endProcess()), '{"id":"1');
    expect(await sweep(files)).to.deep.equal([
      { leases: [{ id: "12", ttlMs: 5, clusterId: "c" }], isInterrupted: true },
    ]);
    expect(await readdir(folder)).to.deep.equal([]);
  });

  it("ignores the files in a copy of the directory, and removes them when they are old", async () => {
    const name = await endProcess();
    await cp(join(root, "a"), join(root, "b"), { recursive: true });
    const copy = await open("b");
    expect(await sweep(copy)).to.deep.equal([]);
    await utimes(join(root, "b", "auto", "leases", name), 0, 0);
    expect(await sweep(copy)).to.deep.equal([]);
    expect(await readdir(join(root, "b", "auto", "leases"))).to.deep.equal([]);
  });

  it("leaves no listener after its client has closed, unless a lasting lease is still held", () => {
    const listeners = process.listenerCount("exit");
    const leases = ["13", "14"].map((id) => ({ id, ttlMs: 5, remainingMs: 5 }));
    for (const lease of leases) {
      files.add(lease, "c");
      files.markLasting(lease);
    }
    const added = leases.map((lease) => {
      lease.remainingMs = 0;
      files.close();
      return process.listenerCount("exit") - listeners;
    });
    expect(added).to.deep.equal([1, 0]);
  });

  it("drops released leases from a growing file", async () => {
    for (let id = 100; id < 400; id += 1) files.add({ id: String(id), ttlMs: 5, remainingMs: 0 }, "c");
    await endProcess();
    const ids = (await sweep(files)).flatMap(({ leases }) => leases.map(({ id }) => id));
    expect(ids).to.include("12").and.have.length.below(40);
  });
});
