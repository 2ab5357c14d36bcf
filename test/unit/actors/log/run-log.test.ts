import { readdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { MessageChannel } from "node:worker_threads";
import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { runLog, startLog } from "../../../../src/actors/log/run-log.ts";
import type { LogConfig } from "../../../../src/actors/protocol/config.ts";
import type { LogToRaft, RaftToLog } from "../../../../src/actors/protocol/raft-log.ts";
import { ActorChannel } from "../../../../src/actors/runtime/channel.ts";
import type { ActorContext, RunningActor } from "../../../../src/actors/runtime/context.ts";
import { createCounterMemory, SharedCounters } from "../../../../src/actors/runtime/shared-counters.ts";
import { DamageError, LostDataError, StorageError } from "../../../../src/base/errors/balsa-error.ts";
import type { Entry } from "../../../../src/raft/types.ts";
import { PeerRecordFile } from "../../../../src/storage/directory/peer-record-file.ts";
import { decodeEntries, encodeEntries } from "../../../../src/storage/format/entries.ts";
import { DurableLog } from "../../../../src/storage/log/durable-log.ts";
import type { LogStorage } from "../../../../src/storage/log/log-storage.ts";
import { SegmentLog } from "../../../../src/storage/log/segments/segment-log.ts";
import { DiskSlotFile } from "../../../../src/storage/log/watermark/slot-file.ts";
import { startProcessTimer, Watermark } from "../../../../src/storage/log/watermark/watermark.ts";
import { temporaryDirectory } from "../../../support/host/temporary.ts";
import { MemoryLogFiles } from "../../storage/log/memory-log-files.ts";

const identity = { nodeId: "n1", clusterId: "c1", incarnation: "ab".repeat(16) };

function entry(index: number, text = `command ${index}`): Entry {
  return { kind: "command", term: 1, index, time: index * 10, command: Buffer.from(text) };
}

function append(writeId: number): RaftToLog {
  const entries = encodeEntries([entry(writeId)]);
  const hardState = writeId === 1 ? { currentTerm: 1, votedFor: "n1" } : null;
  return { kind: "append", writeId, term: 1, lastIndex: writeId, hardState, firstIndex: writeId, entries };
}

/** Raft's end of the channel, and what the main thread would see. */
class Raft {
  readonly counters: SharedCounters = new SharedCounters(createCounterMemory());
  readonly received: LogToRaft[] = [];
  readonly failed: Promise<unknown>;
  readonly context: ActorContext<LogConfig>;
  readonly #channel: ActorChannel<LogToRaft, RaftToLog>;
  #waiting: { readonly until: (received: readonly LogToRaft[]) => boolean; readonly resolve: () => void }[] = [];

  constructor(directory: string) {
    const { port1, port2 } = new MessageChannel();
    this.#channel = new ActorChannel(port1, this.counters, { own: "raft", peer: "log" });
    this.#channel.onMessages((messages) => {
      this.received.push(...messages);
      for (const { until, resolve } of this.#waiting) if (until(this.received)) resolve();
      this.#waiting = this.#waiting.filter(({ until }) => !until(this.received));
    });
    let fail: (cause: unknown) => void = () => {};
    this.failed = new Promise((resolve) => {
      fail = resolve;
    });
    this.context = {
      name: "log",
      config: {
        identity,
        dataDirectory: directory,
        directory: join(directory, "log"),
        watermarkFile: join(directory, "watermark"),
      },
      counters: this.counters,
      channel: <Received, Sent>() =>
        new ActorChannel<Received, Sent>(port2, this.counters, { own: "log", peer: "raft" }),
      supervisor: {
        acquire: () => Promise.resolve(),
        release: () => Promise.resolve(),
        listening: () => {},
        log: () => {},
      },
      fail: (cause) => fail(cause),
    };
  }

  log(...messages: readonly RaftToLog[]): void {
    this.#channel.send(messages);
  }

  hears(until: (received: readonly LogToRaft[]) => boolean): Promise<void> {
    if (until(this.received)) return Promise.resolve();
    return new Promise((resolve) => this.#waiting.push({ until, resolve }));
  }

  hearsPersisted(writeId: number): Promise<void> {
    return this.hears((received) => received.some((reply) => reply.kind === "persisted" && reply.writeId === writeId));
  }

  get persisted(): readonly number[] {
    return this.received.flatMap((reply) => (reply.kind === "persisted" ? [reply.writeId] : []));
  }

  close(): void {
    this.#channel.close();
  }
}

describe("the log actor on a disk", () => {
  let directory: string;
  let raft: Raft;

  beforeEach(() => {
    directory = temporaryDirectory();
    raft = new Raft(directory);
  });

  afterEach(() => {
    raft.close();
  });

  function watermark(): Watermark {
    const file = new DiskSlotFile(join(directory, "watermark"));
    return new Watermark(file, { identity, syncIntervalMs: 1000, onFailure: () => {}, startTimer: startProcessTimer });
  }

  function peerRecords(): PeerRecordFile {
    return new PeerRecordFile(join(directory, "witness.json"), identity.incarnation);
  }

  function run(storage: LogStorage): Promise<RunningActor> {
    return runLog(raft.context, new DurableLog(storage, watermark(), "memory"), peerRecords());
  }

  it("keeps what it has acknowledged, over a restart", async () => {
    const first = await startLog(raft.context);
    raft.log(append(1), append(2));
    raft.log(append(3));
    await raft.hearsPersisted(3);
    expect(raft.persisted).to.deep.equal([1, 2, 3]);
    expect(raft.received[0]).to.include({ kind: "opened", lastIndex: 0 });
    await first.stop();
    raft.close();

    raft = new Raft(directory);
    const second = await startLog(raft.context);
    raft.log({ kind: "read", from: 1, to: 4, bytesMax: 1000 });
    await raft.hears((received) => received.some(({ kind }) => kind === "entriesRead"));
    expect(raft.received[0]).to.deep.include({
      lastIndex: 3,
      lastTime: 30,
      hardState: { currentTerm: 1, votedFor: "n1" },
    });
    const response = raft.received.find((reply) => reply.kind === "entriesRead");
    const entries = decodeEntries(response?.kind === "entriesRead" ? response.entries : new Uint8Array(0), 1);
    expect(
      entries.map((found) => (found.kind === "command" ? Buffer.from(found.command).toString() : "")),
    ).to.deep.equal(["command 1", "command 2", "command 3"]);
    expect(raft.counters.get("logBytes")).to.be.greaterThan(0);
    expect(raft.counters.get("logRecords")).to.be.greaterThan(0);
    await second.stop();
  });

  it("writes all appends that arrive during a write with one more sync, and counts them", async () => {
    const storage = new SegmentLog(new MemoryLogFiles());
    const sizes: number[] = [];
    const release: (() => void)[] = [];
    const write = storage.write.bind(storage);
    const begun = new Promise<void>((resolve) => {
      storage.write = async (operations) => {
        sizes.push(operations.length);
        resolve();
        if (sizes.length === 1) await new Promise<void>((go) => release.push(go));
        return write(operations);
      };
    });
    const actor = await run(storage);
    raft.log(append(1));
    await begun;
    for (let writeId = 2; writeId <= 10; writeId++) raft.log(append(writeId));
    // A read uses the same channel, so once its frame is received all appends are in the mailbox.
    while (raft.counters.get("raft>log:received") < 10) await new Promise((resolve) => setImmediate(resolve));
    await new Promise((resolve) => setImmediate(resolve));
    expect(raft.persisted).to.deep.equal([]);
    for (const go of release) go();
    await raft.hearsPersisted(10);
    expect(sizes).to.deep.equal([1, 9]);
    expect(raft.persisted).to.deep.equal([1, 2, 3, 4, 5, 6, 7, 8, 9, 10]);
    expect(raft.counters.get("logSyncs")).to.equal(2);
    expect(raft.counters.get("logEntries")).to.equal(10);
    await actor.stop();
  });

  it("stops the node on a failed write, and acknowledges nothing after it", async () => {
    const storage = new SegmentLog(new MemoryLogFiles());
    const write = storage.write.bind(storage);
    let attempts = 0;
    storage.write = (operations) => {
      attempts += 1;
      return attempts === 2 ? Promise.reject(new StorageError("EIO")) : write(operations);
    };
    const actor = await run(storage);
    raft.log(append(1));
    await raft.hearsPersisted(1);
    raft.log(append(2));
    raft.log(append(3));
    expect(await raft.failed).to.be.instanceOf(StorageError);
    raft.log(append(4));
    while (raft.counters.get("raft>log:received") < 4) await new Promise((resolve) => setImmediate(resolve));
    for (let round = 0; round < 5; round++) await new Promise((resolve) => setImmediate(resolve));
    expect(raft.persisted).to.deep.equal([1]);
    expect(attempts).to.equal(2);
    const error = await actor.stop().then(
      () => null,
      (cause: unknown) => cause,
    );
    expect(error).to.be.instanceOf(StorageError);
  });

  it("stops the node on a failed read and on a failed sweep", async () => {
    for (const method of ["read", "sweep"] as const) {
      raft.close();
      for (const name of ["watermark", "begun"]) await rm(join(directory, name), { force: true });
      raft = new Raft(directory);
      const storage: LogStorage = new SegmentLog(new MemoryLogFiles());
      const reject = (): Promise<never> => Promise.reject(new StorageError(`${method} EIO`));
      if (method === "read") storage.read = reject;
      else storage.sweep = reject;
      const actor = await run(storage);
      raft.log(append(1), { kind: "read", from: 1, to: 2, bytesMax: 10 });
      expect(await raft.failed).to.have.property("message", `${method} EIO`);
      await actor.stop().catch(() => {});
    }
  });

  it("finishes the write in flight when stopped, so that it is durable", async () => {
    const first = await startLog(raft.context);
    raft.log(append(1));
    await raft.hearsPersisted(1);
    raft.log(append(2));
    while (raft.counters.get("raft>log:received") < 2) await new Promise((resolve) => setImmediate(resolve));
    await new Promise((resolve) => setImmediate(resolve));
    await first.stop();
    raft.close();
    raft = new Raft(directory);
    const second = await startLog(raft.context);
    await raft.hears((received) => received.length > 0);
    expect(raft.received[0]).to.include({ kind: "opened", lastIndex: 2 });
    await second.stop();
  });

  it("does not start as a new node when the log and the watermark are lost", async () => {
    const first = await startLog(raft.context);
    await first.stop();
    raft.close();
    for (let attempt = 0; attempt < 2; attempt++) {
      raft = new Raft(directory);
      for (const name of ["log", "watermark"]) await rm(join(directory, name), { recursive: true, force: true });
      const error = await startLog(raft.context).then(
        () => null,
        (cause: unknown) => cause,
      );
      expect(error).to.be.instanceOf(LostDataError);
      expect(String(error)).to.contain("has lost its log").and.to.contain("replace this member");
      expect(raft.received).to.deep.equal([]);
      raft.close();
    }
    raft = new Raft(directory);
  });

  it("starts after a crash before the first watermark, and marks the log as begun after a crash right after it", async () => {
    await startLog(raft.context).then((actor) => actor.stop());
    raft.close();
    await rm(join(directory, "begun"));
    raft = new Raft(directory);
    await startLog(raft.context).then((actor) => actor.stop());
    raft.close();
    raft = new Raft(directory);
    expect(await readdir(directory)).to.include("begun");
    for (const name of ["watermark", "begun"]) await rm(join(directory, name));
    await startLog(raft.context).then((actor) => actor.stop());
    expect(await readdir(directory)).to.include.members(["begun", "watermark"]);
  });

  it("does not start on a log that has lost its tail, and sends nothing to raft", async () => {
    const first = await startLog(raft.context);
    raft.log(append(1));
    await raft.hearsPersisted(1);
    await first.stop();
    raft.close();
    raft = new Raft(directory);
    await rm(join(directory, "log"), { recursive: true });
    const error = await startLog(raft.context).then(
      () => null,
      (cause: unknown) => cause,
    );
    expect(error).to.be.instanceOf(LostDataError);
    expect(raft.received).to.deep.equal([]);
  });

  it("reports lost data only for damage, and not for a StorageError without a cause", async () => {
    const failureOfStart = (error: Error): Promise<unknown> => {
      const storage: LogStorage = new SegmentLog(new MemoryLogFiles());
      storage.open = () => Promise.reject(error);
      return run(storage).catch((cause: unknown) => cause);
    };
    const unreadable = new StorageError("the disk does not respond");
    expect(await failureOfStart(unreadable)).to.equal(unreadable);
    expect(await failureOfStart(new DamageError("a write does not verify"))).to.be.instanceOf(LostDataError);
  });
});
