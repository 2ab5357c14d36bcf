import { rm } from "node:fs/promises";
import { join } from "node:path";
import { expect } from "chai";
import { describe, it } from "mocha";
import { DamageError } from "../../../../src/base/errors/balsa-error.ts";
import { DiskLogFiles } from "../../../../src/storage/log/disk-log-files.ts";
import { DurableLog } from "../../../../src/storage/log/durable-log.ts";
import type { LogStorage } from "../../../../src/storage/log/log-storage.ts";
import { SegmentLog } from "../../../../src/storage/log/segments/segment-log.ts";
import { DiskSlotFile } from "../../../../src/storage/log/watermark/slot-file.ts";
import { startProcessTimer, Watermark } from "../../../../src/storage/log/watermark/watermark.ts";
import { temporaryDirectory } from "../../../support/host/temporary.ts";
import { append, appendsOf, command, commands, rejection, snapshotAt, vote } from "./fixtures.ts";
import { MemoryLogFiles } from "./memory-log-files.ts";
import { identity, MemorySlotFile } from "./watermark/fixtures.ts";

const options = { identity, syncIntervalMs: 1_000_000, onFailure: () => {}, startTimer: startProcessTimer };

interface Disk {
  readonly files: MemoryLogFiles;
  readonly file: MemorySlotFile;
}

function newDisk(): Disk {
  return { files: new MemoryLogFiles(), file: new MemorySlotFile() };
}

function logOn({ files, file }: Disk, storage: LogStorage = new SegmentLog(files)): DurableLog {
  return new DurableLog(storage, new Watermark(file, options), "memory");
}

/** Crashes during a write, with or without its bytes on disk. */
async function crashDuring(disk: Disk, write: Parameters<LogStorage["write"]>[0], isWritten: boolean): Promise<void> {
  const storage = new SegmentLog(disk.files);
  const reached = new Promise<void>((resolve) => {
    const writeFiles = storage.write.bind(storage);
    storage.write = async (operations) => {
      if (isWritten) await writeFiles(operations);
      resolve();
      return new Promise(() => {});
    };
  });
  const log = logOn(disk, storage);
  await log.open();
  void log.write(write);
  await reached;
  // Power cut: only the synced part of the watermark survives.
  disk.file.bytes = disk.file.synced;
}

describe("the log with its watermark", () => {
  it("opens again after writes, truncations, compaction and reset", async () => {
    const disk = newDisk();
    const log = logOn(disk);
    await log.open();
    await log.write([append(1, commands(1, 100), { currentTerm: 1, votedFor: "n1" })]);
    await log.write([append(51, [command(2, "x")])]);
    expect((await logOn(disk).open()).last).to.deep.equal({ index: 51, term: 2 });
    await log.write([{ kind: "compact", index: 51, snapshot: snapshotAt(51, 2) }]);
    expect((await logOn(disk).open()).last).to.deep.equal({ index: 51, term: 2 });
    await log.write([{ kind: "reset", snapshot: snapshotAt(40, 3) }]);
    expect((await logOn(disk).open()).last).to.deep.equal({ index: 40, term: 3 });
    await log.close();
  });

  it("refuses to start when an acknowledged tail is gone", async () => {
    const disk = newDisk();
    const log = logOn(disk);
    await log.open();
    await log.write(appendsOf(1, 1, commands(1, 9)));
    const before = disk.files.copy();
    await log.write([append(10, commands(1, 1))]);
    const error = await rejection(() => logOn({ ...disk, files: before }).open());
    expect(error).to.be.instanceOf(DamageError);
    expect(error.message).to.equal(
      "memory: this log has lost acknowledged entries: it ends at 9, entry 10 was durable",
    );
    await log.close();
  });

  it("refuses to start when an older term, another vote, or another tail has come back", async () => {
    const disk = newDisk();
    const log = logOn(disk);
    await log.open();
    await log.write([append(1, commands(1, 3), { currentTerm: 4, votedFor: "n2" })]);
    for (const [operation, words] of [
      [append(1, commands(1, 3), { currentTerm: 3, votedFor: "n2" }), "it knows term 3, 4 was durable"],
      [append(1, commands(1, 3), { currentTerm: 4, votedFor: "n3" }), "its vote of term 4 is n3, one for n2"],
      [append(1, commands(1, 3), { currentTerm: 4, votedFor: null }), "its vote of term 4 is missing, one for n2"],
      [append(1, commands(2, 3), { currentTerm: 4, votedFor: "n2" }), "its entry 3 is of term 2, one of term 1"],
    ] as const) {
      const files = new MemoryLogFiles();
      const other = new SegmentLog(files);
      await other.open();
      await other.write([operation]);
      const error = await rejection(() => logOn({ files, file: disk.file }).open());
      expect(error.message).to.contain(words);
    }
    await log.close();
  });

  for (const [what, operation] of [
    ["a term", vote({ currentTerm: 1, votedFor: null })],
    ["a vote", vote({ currentTerm: 1, votedFor: "n1" })],
    ["entries", append(1, commands(1, 3))],
    ["a snapshot", { kind: "recordSnapshot" as const, snapshot: snapshotAt(1, 1) }],
  ] as const)
    it(`refuses to start when the watermark is missing beside a log that holds ${what}`, async () => {
      const disk = newDisk();
      const log = logOn(disk);
      await log.open();
      await log.write([operation]);
      const error = await rejection(() => logOn({ files: disk.files, file: new MemorySlotFile() }).open());
      expect(error.message).to.equal("memory: the watermark of this log is missing");
      await log.close();
    });

  it("also protects the entries that it found above the watermark at startup", async () => {
    const disk = newDisk();
    const log = logOn(disk);
    await log.open();
    await log.write([append(1, commands(1, 3), { currentTerm: 1, votedFor: "n1" })]);
    await log.close();
    await crashDuring(disk, [append(4, commands(1, 1))], true);
    const before = disk.files.copy();
    await crashDuring(disk, [append(5, commands(1, 1))], true);
    expect((await logOn(disk).open()).last).to.deep.equal({ index: 5, term: 1 });
    // Raft may have acknowledged entry 5 since. A power cut now loses that entry.
    disk.file.bytes = disk.file.synced;
    expect((await rejection(() => logOn({ ...disk, files: before }).open())).message).to.contain(
      "it ends at 4, entry 5 was durable",
    );
  });

  it("closes its files and its watermark when it refuses to start", async () => {
    const disk = newDisk();
    const log = logOn(disk);
    await log.open();
    await log.write([append(1, commands(1, 3))]);
    await log.close();
    const closed: string[] = [];
    const files = new MemoryLogFiles();
    files.close = () => void closed.push("files");
    disk.file.close = () => void closed.push("watermark");
    await rejection(() => logOn({ files, file: disk.file }).open());
    expect(closed).to.deep.equal(["files", "watermark"]);
  });

  for (const isWritten of [true, false]) {
    const view = isWritten ? "after" : "before";
    for (const [name, operation] of [
      ["a shorter tail of a lower term", append(4, [command(2, "x")])],
      ["a reset to below the end", { kind: "reset" as const, snapshot: snapshotAt(6, 4) }],
      ["a reset to above the end", { kind: "reset" as const, snapshot: snapshotAt(60, 4) }],
      ["more entries", append(11, commands(4, 5))],
    ] as const) {
      it(`starts again after a power cut ${view} the batch of ${name} is written, before the watermark`, async () => {
        const disk = newDisk();
        const log = logOn(disk);
        await log.open();
        await log.write([append(1, commands(1, 3), { currentTerm: 4, votedFor: "n1" })]);
        await log.write([append(4, commands(3, 7))]);
        await log.close();
        await crashDuring(disk, [operation], isWritten);
        const opened = await logOn(disk).open();
        if (!isWritten) expect(opened.last).to.deep.equal({ index: 10, term: 3 });
        else expect(opened.last).to.not.deep.equal({ index: 10, term: 3 });
      });
    }
  }

  it("syncs the watermark before it acknowledges a change of term or vote, but not for entries", async () => {
    const disk = newDisk();
    const log = logOn(disk);
    await log.open();
    const before = disk.file.syncs;
    await log.write([append(1, commands(1, 5))]);
    expect(disk.file.syncs).to.equal(before);
    expect(disk.file.unsynced.size).to.equal(1);
    let expected = before;
    for (const hardState of [
      { currentTerm: 2, votedFor: "n3" },
      { currentTerm: 3, votedFor: "n3" },
      { currentTerm: 4, votedFor: null },
      { currentTerm: 4, votedFor: "n1" },
    ]) {
      await log.write([vote(hardState, { term: 1, index: 5 })]);
      expected += 1;
      expect(disk.file.syncs, JSON.stringify(hardState)).to.equal(expected);
      expect(disk.file.unsynced.size).to.equal(0);
    }
    await log.write([vote({ currentTerm: 4, votedFor: "n1" }, { term: 1, index: 5 })]);
    expect(disk.file.syncs, "nothing of it has changed").to.equal(expected);
    await log.close();
  });

  it("detects on a real disk that its files are gone, and creates no new ones", async () => {
    const directory = temporaryDirectory();
    const place = join(directory, "log");
    const make = () =>
      new DurableLog(
        new SegmentLog(new DiskLogFiles(place)),
        new Watermark(new DiskSlotFile(join(directory, "watermark")), options),
        place,
      );
    const log = make();
    await log.open();
    await log.write([append(1, commands(1, 5), { currentTerm: 1, votedFor: "n1" })]);
    await log.close();
    await rm(place, { recursive: true });
    for (let attempt = 0; attempt < 2; attempt++) {
      const error = await rejection(() => make().open());
      expect(error.message).to.contain("this log has lost acknowledged entries: it knows term 0, 1 was durable");
    }
  });
});
