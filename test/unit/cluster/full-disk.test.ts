import { tmpdir } from "node:os";
import { expect } from "chai";
import { describe, it } from "mocha";
import { ActorEndedError } from "../../../src/actors/runtime/threads.ts";
import { isOutOfSpace, waitForSpace } from "../../../src/cluster/heal/full-disk.ts";

const ended = (name: string, message: string): ActorEndedError =>
  new ActorEndedError("log", { name, message, stack: "" });

describe("a node that stopped on a full disk", () => {
  it("is distinguished from one whose disk fails, and from one that has lost data", () => {
    expect(isOutOfSpace(ended("StorageError", "cannot write /data/log: ENOSPC"))).to.equal(true);
    expect(isOutOfSpace(ended("StorageError", "cannot write /data/log: EIO"))).to.equal(false);
    expect(isOutOfSpace(ended("LostDataError", "the log is gone: ENOSPC"))).to.equal(false);
  });

  it("restarts when there is space, and stops waiting when it is aborted", async () => {
    const logged: string[] = [];
    const log = (message: string): void => void logged.push(message);
    await waitForSpace(tmpdir(), new AbortController().signal, log, 1);
    await waitForSpace(tmpdir(), AbortSignal.abort(), log);
    const wanted = new AbortController();
    const waiting = waitForSpace(tmpdir(), wanted.signal, log, 60_000);
    wanted.abort();
    await waiting;
    expect(logged).to.deep.equal([]);
  });
});
