import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { AssertionError } from "../../../../src/base/errors/assert.ts";
import { DiskLogFiles } from "../../../../src/storage/log/disk-log-files.ts";
import type { LogFiles } from "../../../../src/storage/log/log-files.ts";
import type { LogStorage } from "../../../../src/storage/log/log-storage.ts";
import { SegmentLog } from "../../../../src/storage/log/segments/segment-log.ts";
import { temporaryDirectory } from "../../../support/host/temporary.ts";
import {
  append,
  appendsOf,
  command,
  commands,
  rejection,
  removeDirectory,
  snapshotAt,
  texts,
  vote,
} from "./fixtures.ts";
import { MemoryLogFiles } from "./memory-log-files.ts";

const everything = { bytesMax: 1_000_000 };

interface Backend {
  /** Reopens the same bytes, as after a restart. */
  readonly files: () => LogFiles;
  readonly clear: () => Promise<void>;
}

async function onDisk(): Promise<Backend> {
  const directory = temporaryDirectory();
  return { files: () => new DiskLogFiles(directory), clear: () => removeDirectory(directory) };
}

function inMemory(): Promise<Backend> {
  const files = new MemoryLogFiles();
  return Promise.resolve({ files: () => files, clear: () => Promise.resolve() });
}

/** So that a log of a few entries has several segments. */
const small = { firstBytes: 400, bytesMax: 4_000 };

for (const [name, prepare] of [
  ["memory", inMemory],
  ["a disk", onDisk],
] as const) {
  describe(`the log over ${name}`, () => {
    let backend: Backend;
    let files: LogFiles;
    let log: LogStorage;

    beforeEach(async () => {
      backend = await prepare();
      files = backend.files();
      log = new SegmentLog(files, small);
    });

    afterEach(async () => {
      await log.close();
      await backend.clear();
    });

    async function reopen(): Promise<ReturnType<LogStorage["open"]>> {
      await log.close();
      files = backend.files();
      log = new SegmentLog(files, small);
      return log.open();
    }

    async function sweepAll(): Promise<number> {
      let sweeps = 0;
      while (await log.sweep()) sweeps += 1;
      return sweeps;
    }

    it("is empty when new, and again when opened a second time", async () => {
      const empty = {
        hardState: { currentTerm: 0, votedFor: null },
        snapshot: null,
        logStart: { index: 0, term: 0 },
        termRuns: [],
        last: { index: 0, term: 0 },
        lastTime: 0,
        bytes: 0,
      };
      expect(await log.open()).to.deep.equal(empty);
      expect(await reopen()).to.deep.equal(empty);
    });

    it("returns after a restart what was written, with terms, times and vote", async () => {
      await log.open();
      await log.write([append(1, [command(1, "a", 5), command(1, "b", 6)], { currentTerm: 1, votedFor: "n1" })]);
      await log.write([append(3, [command(3, "c", 2 ** 40)], { currentTerm: 3, votedFor: null })]);
      const opened = await reopen();
      expect(opened.hardState).to.deep.equal({ currentTerm: 3, votedFor: null });
      expect(opened.last).to.deep.equal({ index: 3, term: 3 });
      expect(opened.lastTime).to.equal(2 ** 40);
      expect(opened.termRuns).to.deep.equal([
        { term: 1, firstIndex: 1 },
        { term: 3, firstIndex: 3 },
      ]);
      expect(texts(await log.read({ from: 1, to: 4, ...everything }))).to.deep.equal(["a", "b", "c"]);
    });

    it("reads from the middle, at most the requested bytes and at least one entry", async () => {
      await log.open();
      await log.write([append(1, commands(1, 20))]);
      expect(texts(await log.read({ from: 7, to: 9, ...everything }))).to.deep.equal([
        "command 6 of term 1",
        "command 7 of term 1",
      ]);
      expect(await log.read({ from: 7, to: 20, bytesMax: 1 })).to.have.length(1);
      expect(await log.read({ from: 1, to: 21, bytesMax: 19 * 3 })).to.have.length(3);
    });

    it("replaces a conflicting tail, also by a shorter one, and nothing of it comes back", async () => {
      await log.open();
      await log.write([append(1, commands(1, 10))]);
      expect(log.lastUnchanged([append(4, [command(2, "new")])])).to.deep.equal({ index: 3, term: 1 });
      const head = await log.write([append(4, [command(2, "new")])]);
      expect(head.last).to.deep.equal({ index: 4, term: 2 });
      const opened = await reopen();
      expect(opened.last).to.deep.equal({ index: 4, term: 2 });
      expect(texts(await log.read({ from: 3, to: 5, ...everything }))).to.deep.equal(["command 2 of term 1", "new"]);
    });

    it("applies the operations of one write in order, later ones overriding earlier ones", async () => {
      await log.open();
      await log.write([
        append(1, commands(1, 5)),
        append(3, [command(2, "over")]),
        vote({ currentTerm: 4, votedFor: "n2" }, { term: 2, index: 3 }),
        append(4, [command(4, "last")]),
      ]);
      const opened = await reopen();
      expect(opened.hardState).to.deep.equal({ currentTerm: 4, votedFor: "n2" });
      expect(texts(await log.read({ from: 1, to: 5, ...everything }))).to.deep.equal([
        "command 0 of term 1",
        "command 1 of term 1",
        "over",
        "last",
      ]);
    });

    it("starts after the compacted entries at once, and removes their segments later", async () => {
      await log.open();
      for (let first = 1; first <= 2000; first += 10) await log.write([append(first, commands(1, 10))]);
      const before = (await files.open()).length;
      await log.write([{ kind: "compact", index: 1950, snapshot: snapshotAt(1960, 1) }]);
      expect(await log.read({ from: 1950, to: 1960, ...everything })).to.deep.equal([]);
      const opened = await reopen();
      expect(opened.logStart).to.deep.equal({ index: 1950, term: 1 });
      expect(opened.termRuns).to.deep.equal([{ term: 1, firstIndex: 1951 }]);
      expect(opened.snapshot).to.deep.equal(snapshotAt(1960, 1));
      expect(await sweepAll()).to.be.greaterThan(1);
      expect((await files.open()).length).to.be.within(1, before - 10);
      expect((await reopen()).last).to.deep.equal({ index: 2000, term: 1 });
    });

    it("continues after everything is compacted", async () => {
      await log.open();
      await log.write([append(1, commands(2, 3))]);
      await log.write([{ kind: "compact", index: 3, snapshot: snapshotAt(3, 2) }]);
      const head = await log.write([append(4, [command(2, "next")])]);
      expect(head.last).to.deep.equal({ index: 4, term: 2 });
      const opened = await reopen();
      expect(opened.termRuns).to.deep.equal([{ term: 2, firstIndex: 4 }]);
      expect(texts(await log.read({ from: 4, to: 5, ...everything }))).to.deep.equal(["next"]);
    });

    it("ignores everything from before a reset, below and above the snapshot", async () => {
      await log.open();
      await log.write([append(1, commands(1, 2000), { currentTerm: 2, votedFor: "n1" })]);
      await log.write([{ kind: "reset", snapshot: snapshotAt(1000, 2) }]);
      const opened = await reopen();
      expect(opened).to.deep.include({
        hardState: { currentTerm: 2, votedFor: "n1" },
        snapshot: snapshotAt(1000, 2),
        logStart: { index: 1000, term: 2 },
        last: { index: 1000, term: 2 },
        termRuns: [],
        lastTime: 2000,
        bytes: 0,
      });
      await log.write([append(1001, [command(2, "after")])]);
      expect(await sweepAll()).to.be.greaterThan(0);
      expect((await reopen()).last).to.deep.equal({ index: 1001, term: 2 });
      expect(texts(await log.read({ from: 1001, to: 1002, ...everything }))).to.deep.equal(["after"]);
    });

    it("resets repeatedly while files from before earlier resets remain", async () => {
      await log.open();
      for (let life = 1; life <= 30; life++) {
        await log.write([{ kind: "reset", snapshot: snapshotAt(life * 10, life) }]);
        await log.write([append(life * 10 + 1, commands(life, 3))]);
      }
      const opened = await reopen();
      expect(opened.logStart).to.deep.equal({ index: 300, term: 30 });
      expect(opened.last).to.deep.equal({ index: 303, term: 30 });
      expect(await sweepAll()).to.equal(29);
      expect((await reopen()).last).to.deep.equal({ index: 303, term: 30 });
    });

    it("records a snapshot without removing anything, and never an older one", async () => {
      await log.open();
      await log.write([append(1, commands(1, 5))]);
      await log.write([{ kind: "recordSnapshot", snapshot: snapshotAt(4, 1) }]);
      await log.write([{ kind: "recordSnapshot", snapshot: snapshotAt(3, 1) }]);
      const opened = await reopen();
      expect(opened.snapshot).to.deep.equal(snapshotAt(4, 1));
      expect(opened.logStart).to.deep.equal({ index: 0, term: 0 });
    });

    it("reads the log as of the request, whatever is written meanwhile", async () => {
      await log.open();
      await log.write([append(1, commands(1, 50))]);
      const read = log.read({ from: 40, to: 51, ...everything });
      await log.write([append(45, [command(2, "over")])]);
      expect(texts(await read).at(-1)).to.equal("command 49 of term 1");
    });

    it("counts its bytes, less what was compacted", async () => {
      await log.open();
      const whole = await log.write(appendsOf(10, 1, commands(1, 2000)));
      expect(whole.bytes).to.be.within(2000 * 29, 2000 * 31);
      const half = await log.write([{ kind: "compact", index: 1000, snapshot: snapshotAt(1000, 1) }]);
      expect(half.bytes).to.be.within(whole.bytes * 0.48, whole.bytes * 0.52);
      const replaced = await log.write([append(1501, [command(2, "x")])]);
      expect(replaced.bytes, "what was replaced is still there").to.be.within(half.bytes, half.bytes + 200);
      expect((await reopen()).bytes).to.equal(replaced.bytes);
      const none = await log.write([{ kind: "compact", index: 1501, snapshot: snapshotAt(1501, 2) }]);
      expect(none.bytes).to.equal(0);
    });

    it("holds at most 64 KiB or one entry per record: a longer append becomes several", async () => {
      await log.open();
      const sizes = [30_000, 30_000, 30_000, 5, 100_000, 7, 60_000];
      const entries = sizes.map((size, at) => command(1, String(at).repeat(size)));
      await log.write([append(1, entries)]);
      await log.write([{ kind: "compact", index: 4, snapshot: snapshotAt(4, 1) }]);
      expect((await reopen()).logStart.index, "entries 3 and 4 share a record").to.equal(4);
      const read = await log.read({ from: 5, to: 8, ...everything });
      expect(read.map(([, , , payload]) => payload.byteLength)).to.deep.equal(sizes.slice(4));
    });

    it("returns after a restart the large entries that it wrote to sparse files", async () => {
      log = new SegmentLog(files, { firstBytes: 250_000, bytesMax: 250_000 });
      await log.open();
      const written = ["a", "b", "c", "d", "e"].map((letter) => letter.repeat(100_000));
      for (const [at, text] of written.entries()) await log.write([append(at + 1, [command(1, text)])]);
      await reopen();
      await log.write([append(6, [command(1, "f")])]);
      expect(texts(await log.read({ from: 1, to: 7, ...everything }))).to.deep.equal([...written, "f"]);
    });

    it("rejects an operation that would leave a gap or forget a term", async () => {
      await log.open();
      await log.write([append(1, commands(5, 2), { currentTerm: 5, votedFor: "n1" })]);
      const other = new SegmentLog(new MemoryLogFiles());
      await other.open();
      expect(await rejection(() => other.write([append(2, commands(1, 1))]))).to.be.instanceOf(AssertionError);
      const older = vote({ currentTerm: 4, votedFor: "n2" }, { term: 5, index: 2 });
      expect((await rejection(() => log.write([older]))).message).to.contain("never falls");
    });
  });
}
