import { expect } from "chai";
import { beforeEach, describe, it } from "mocha";
import { AssertionError } from "../../../../src/base/errors/assert.ts";
import { StorageError } from "../../../../src/base/errors/balsa-error.ts";
import type { LogFiles } from "../../../../src/storage/log/log-files.ts";
import { SegmentLog } from "../../../../src/storage/log/segments/segment-log.ts";
import { append, command, commands, rejection, snapshotAt, vote } from "./fixtures.ts";
import { MemoryLogFiles } from "./memory-log-files.ts";

describe("the log's file I/O", () => {
  /** Records all calls, and blocks the next write until it is released. */
  class WatchedFiles extends MemoryLogFiles {
    readonly done: string[] = [];
    held: Promise<void> | null = null;

    override async create(name: string, bytes: number): Promise<void> {
      this.done.push(`create ${name} of ${bytes}`);
      await super.create(name, bytes);
    }

    override async write(name: string, position: number, bytes: Buffer): Promise<void> {
      const { held } = this;
      this.held = null;
      await held;
      this.done.push(`write ${name}`);
      await super.write(name, position, bytes);
    }

    override async rename(from: string, to: string): Promise<void> {
      this.done.push(`rename ${from} to ${to}`);
      await super.rename(from, to);
    }

    override async remove(name: string): Promise<void> {
      this.done.push(`remove ${name}`);
      await super.remove(name);
    }
  }

  let files: WatchedFiles;
  let log: SegmentLog;

  beforeEach(async () => {
    files = new WatchedFiles();
    log = new SegmentLog(files, { firstBytes: 1000, bytesMax: 3000 });
    await log.open();
  });

  it("is one write to an existing file, with the next file created before the last one is full", async () => {
    for (let index = 1; index <= 12; index += 1) await log.write([append(index, [command(1, "x".repeat(100))])]);
    expect(files.done).to.deep.equal([
      "create next of 1000",
      "write next",
      "rename next to 0000000000000001.segment",
      ...Array<string>(2).fill("write 0000000000000001.segment"),
      "create next of 2000",
      ...Array<string>(2).fill("write 0000000000000001.segment"),
      "write next",
      "rename next to 0000000000000002.segment",
      ...Array<string>(5).fill("write 0000000000000002.segment"),
      "create next of 3000",
      "write 0000000000000002.segment",
    ]);
  });

  it("creates sparse files only while writes are large", async () => {
    const sparse: boolean[] = [];
    const memory: LogFiles = new MemoryLogFiles();
    const create = memory.create.bind(memory);
    memory.create = (name, bytes, isSparse) => {
      sparse.push(isSparse);
      return create(name, bytes, isSparse);
    };
    log = new SegmentLog(memory, { firstBytes: 250_000, bytesMax: 250_000 });
    await log.open();
    const sizes = [100_000, 100_000, 100_000, ...Array<number>(10).fill(10_000)];
    for (const [at, size] of sizes.entries()) await log.write([append(at + 1, [command(1, "x".repeat(size))])]);
    expect(sparse).to.deep.equal([false, true, false]);
  });

  it("is nothing for a write that changes nothing", async () => {
    await log.write([append(1, commands(1, 1), { currentTerm: 1, votedFor: "n1" })]);
    files.done.length = 0;
    await log.write([vote({ currentTerm: 1, votedFor: "n1" }, { term: 1, index: 1 })]);
    await log.write([{ kind: "compact", index: 0, snapshot: snapshotAt(0, 0) }]);
    expect(files.done).to.deep.equal([]);
  });

  it("creates a file as large as its first write", async () => {
    const head = await log.write([append(1, [command(1, "x".repeat(20_000))])]);
    expect(files.size("0000000000000001.segment")).to.be.within(head.bytes, head.bytes + 300);
  });

  it("is retried when the next file could not be preallocated, and fails the write that needs it", async () => {
    files.create = () => Promise.reject(new StorageError("ENOSPC"));
    expect(await rejection(() => log.write([append(1, commands(1, 1))]))).to.be.instanceOf(StorageError);
    log = new SegmentLog(files, { firstBytes: 1000, bytesMax: 3000 });
    await log.open();
    Reflect.deleteProperty(files, "create");
    await log.write([append(1, [command(1, "x".repeat(100))])]);
    files.create = () => Promise.reject(new StorageError("ENOSPC"));
    for (let index = 2; index <= 5; index += 1) await log.write([append(index, [command(1, "x".repeat(100))])]);
    Reflect.deleteProperty(files, "create");
    await log.write([append(6, [command(1, "x".repeat(500))])]);
    expect(files.done.at(-1)).to.equal("rename next to 0000000000000002.segment");
  });

  it("reads each byte once or twice on opening, in bounded chunks, however long the log is", async () => {
    class CountedFiles extends MemoryLogFiles {
      bytes = 0;
      bytesMax = 0;

      override read(name: string, position: number, into: Buffer): number {
        this.bytesMax = Math.max(this.bytesMax, into.byteLength);
        const read = super.read(name, position, into);
        this.bytes += read;
        return read;
      }
    }
    const counted = new CountedFiles();
    const large = new SegmentLog(counted);
    await large.open();
    for (let index = 1; index <= 400; index += 1) {
      await large.write([append(index, [command(1, "x".repeat(1000 * (1 + (index % 60))))])]);
    }
    const written = [...counted.files.values()].reduce((sum, { byteLength }) => sum + byteLength, 0);
    for (let time = 0; time < 2; time += 1) {
      counted.bytes = 0;
      await new SegmentLog(counted).open();
      expect(counted.bytes).to.be.within(0.5 * written, 1.5 * written);
      expect(counted.bytesMax).to.be.at.most(1024 * 1024);
    }
  });

  it("is one write at a time, and no read meanwhile", async () => {
    await log.write([append(1, commands(1, 3))]);
    let release = (): void => undefined;
    files.held = new Promise((resolve) => {
      release = resolve;
    });
    const writing = log.write([append(4, commands(1, 1))]);
    expect(await rejection(() => log.write([append(5, commands(1, 1))]))).to.be.instanceOf(AssertionError);
    expect(await rejection(() => log.read({ from: 1, to: 3, bytesMax: 100 }))).to.be.instanceOf(AssertionError);
    release();
    expect((await writing).last).to.deep.equal({ index: 4, term: 1 });
    expect(await log.read({ from: 4, to: 5, bytesMax: 100 })).to.have.length(1);
  });

  for (const drop of [
    { kind: "compact", index: 20, snapshot: snapshotAt(20, 1) },
    { kind: "reset", snapshot: snapshotAt(50, 2) },
  ] as const)
    it(`removes nothing that an in-flight ${drop.kind} is only about to drop`, async () => {
      for (let index = 1; index <= 20; index += 1) await log.write([append(index, [command(1, "x".repeat(200))])]);
      let release = (): void => undefined;
      files.held = new Promise((resolve) => {
        release = resolve;
      });
      const writing = log.write([drop]);
      expect(await log.sweep()).to.equal(false);
      release();
      await writing;
      expect(await log.sweep()).to.equal(true);
      expect(files.done.at(-1)).to.equal("remove 0000000000000001.segment");
    });
});
