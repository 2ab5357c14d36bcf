import { mkdir, readdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect } from "chai";
import { describe, it } from "mocha";
import { ActorEndedError } from "../../../src/actors/runtime/threads.ts";
import { isOutOfSpace, waitForSpace } from "../../../src/cluster/heal/full-disk.ts";
import { newIncarnation, resolveLayout, writeIdentity } from "../../../src/storage/directory/data-directory.ts";
import { tryLockDirectory } from "../../../src/storage/disk/system-lock.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";
import { cleansUp } from "../storage/state/support.ts";

const ended = (name: string, message: string): ActorEndedError =>
  new ActorEndedError("log", { name, message, stack: "" });

describe("a node that stopped on a full disk", () => {
  cleansUp();

  it("is distinguished from one whose disk fails, and from one that has lost data", () => {
    expect(isOutOfSpace(ended("StorageError", "cannot write /data/log: ENOSPC"))).to.equal(true);
    expect(isOutOfSpace(ended("StorageError", "cannot write /data/log: EIO"))).to.equal(false);
    expect(isOutOfSpace(ended("LostDataError", "the log is gone: ENOSPC"))).to.equal(false);
  });

  it("removes its unfinished snapshots before it waits, unless the directory is in use or not a node's", async () => {
    const directory = temporaryDirectory();
    const snapshots = join(directory, "snapshots");
    const names = ["1-1.snap", "2-1.received", "incoming-3-1", "making-4-1"];
    await mkdir(snapshots);
    for (const name of names) await writeFile(join(snapshots, name), "");
    await waitForSpace(directory, AbortSignal.abort(), () => undefined);
    const identity = { nodeId: "n1", clusterId: "c", incarnation: newIncarnation() };
    await writeIdentity(await resolveLayout(directory, null), { ...identity, begin: { kind: "bootstrap" } });
    const lock = await tryLockDirectory(directory);
    await waitForSpace(directory, AbortSignal.abort(), () => undefined);
    lock?.release();
    expect(await readdir(snapshots)).to.have.members(names);
    await waitForSpace(directory, AbortSignal.abort(), () => undefined);
    expect(await readdir(snapshots)).to.have.members(names.slice(0, 2));
  });

  it("restarts when there is space, and stops waiting when it is aborted", async () => {
    const directory = temporaryDirectory();
    const logged: string[] = [];
    const log = (message: string): void => void logged.push(message);
    await waitForSpace(directory, new AbortController().signal, log, 1);
    await waitForSpace(directory, AbortSignal.abort(), log);
    const wanted = new AbortController();
    const waiting = waitForSpace(directory, wanted.signal, log, 60_000);
    wanted.abort();
    await waiting;
    expect(logged).to.deep.equal([]);
  });
});
