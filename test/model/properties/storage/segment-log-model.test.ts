import { expect } from "chai";
import * as fc from "fast-check";
import { describe, it } from "mocha";
import type { SnapshotMetadata, TermRun } from "../../../../src/raft/types.ts";
import type { PackedEntry } from "../../../../src/storage/format/entries.ts";
import { DiskLogFiles } from "../../../../src/storage/log/disk-log-files.ts";
import type { LogFiles } from "../../../../src/storage/log/log-files.ts";
import type { LogHead, LogOperation } from "../../../../src/storage/log/log-storage.ts";
import { SegmentLog } from "../../../../src/storage/log/segments/segment-log.ts";
import { temporaryDirectory } from "../../../support/host/temporary.ts";
import { command, removeDirectory, snapshotAt } from "../../../unit/storage/log/fixtures.ts";
import { MemoryLogFiles } from "../../../unit/storage/log/memory-log-files.ts";

/** So that a log of a few entries has several segments. */
const sizes = { firstBytes: 300, bytesMax: 50_000 };

/** A fraction in [0, 1) that selects among the choices that are valid when its step runs. */
const share = fc.double({ min: 0, max: 1, maxExcluded: true, noNaN: true });

const change = fc.oneof(
  {
    weight: 6,
    arbitrary: fc.record({
      kind: fc.constant("append" as const),
      /** How many of the last entries it replaces: often none, seldom many. */
      replaced: fc.oneof(fc.constant(0), fc.nat({ max: 3 }), fc.nat({ max: 40 })),
      /** Bytes of payload of each entry. */
      sizes: fc.array(fc.oneof(fc.nat({ max: 20 }), fc.constantFrom(0, 20_000, 66_000)), { maxLength: 12 }),
      newTerm: fc.boolean(),
      vote: fc.boolean(),
    }),
  },
  { weight: 2, arbitrary: fc.record({ kind: fc.constant("compact" as const), at: share }) },
  {
    weight: 1,
    arbitrary: fc.record({ kind: fc.constantFrom("reset" as const, "recordSnapshot" as const), at: share }),
  },
);

const step = fc.oneof(
  {
    weight: 5,
    arbitrary: fc.record({ kind: fc.constant("write" as const), changes: fc.array(change, { maxLength: 5 }) }),
  },
  {
    weight: 3,
    arbitrary: fc.record({
      kind: fc.constant("read" as const),
      from: share,
      to: share,
      bytesMax: fc.constantFrom(1, 30, 50_000, 1e9),
    }),
  },
  { weight: 1, arbitrary: fc.record({ kind: fc.constantFrom("reopen" as const, "sweep" as const) }) },
  {
    weight: 2,
    arbitrary: fc.record({
      kind: fc.constant("crash" as const),
      changes: fc.array(change, { maxLength: 3 }),
      cut: share,
    }),
  },
);

type Change = typeof change extends fc.Arbitrary<infer Value> ? Value : never;
type Step = typeof step extends fc.Arbitrary<infer Value> ? Value : never;

/** The log as an array: what it must hold, and how far it may be compacted. */
class Model {
  /** Entries above `base`, where the log began when it was last reset. */
  base = 0;
  baseTerm = 0;
  baseTime = 0;
  entries: PackedEntry[] = [];
  /** The start is at or below this, and at or above `base`. */
  compactedTo = 0;
  snapshot: SnapshotMetadata | null = null;
  hardState = { currentTerm: 0, votedFor: null as string | null };

  get last(): number {
    return this.base + this.entries.length;
  }

  termAt(index: number): number {
    return index === this.base ? this.baseTerm : (this.entries[index - this.base - 1]?.[0] ?? 0);
  }

  copy(): Model {
    return Object.assign(new Model(), this, { entries: [...this.entries] });
  }

  /** Turns the change into an operation that is valid now, and applies it to the model. */
  take(drawn: Change): LogOperation {
    if (drawn.kind === "append") return this.#append(drawn);
    const index = this.compactedTo + Math.floor(drawn.at * (this.last - this.compactedTo + 1));
    const snapshot = snapshotAt(index, this.termAt(index));
    if (drawn.kind === "reset") {
      // Resets to below or above the end of the log.
      const to = snapshotAt(index + (drawn.at > 0.7 ? 50 : 0), this.termAt(this.last));
      this.base = to.lastIncludedIndex;
      this.baseTerm = to.lastIncludedTerm;
      this.baseTime = to.lastIncludedTime;
      this.entries = [];
      this.snapshot = to;
      this.compactedTo = this.base;
      return { kind: "reset", snapshot: to };
    }
    if (index > (this.snapshot?.lastIncludedIndex ?? 0)) this.snapshot = snapshot;
    if (drawn.kind === "recordSnapshot") return { kind: "recordSnapshot", snapshot };
    this.compactedTo = index;
    return { kind: "compact", index, snapshot };
  }

  #append(drawn: Change & { kind: "append" }): LogOperation {
    const firstIndex = Math.max(this.compactedTo + 1, this.last + 1 - drawn.replaced);
    const term = this.termAt(this.last) + (drawn.newTerm ? 1 : 0);
    const entries = drawn.sizes.map((size, at) => command(term, `${firstIndex + at}/${term}`.padEnd(size), firstIndex));
    if (entries.length > 0) this.entries.splice(firstIndex - this.base - 1, Number.POSITIVE_INFINITY, ...entries);
    if (drawn.vote) this.hardState = { currentTerm: Math.max(term, this.hardState.currentTerm), votedFor: `n${term}` };
    const hardState = drawn.vote ? this.hardState : null;
    return { kind: "append", firstIndex, entries, hardState, term: this.termAt(this.last), lastIndex: this.last };
  }

  termRuns(start: number): TermRun[] {
    const runs: TermRun[] = [];
    for (let firstIndex = start + 1; firstIndex <= this.last; firstIndex += 1) {
      const term = this.termAt(firstIndex);
      if (runs.at(-1)?.term !== term) runs.push({ term, firstIndex });
    }
    return runs;
  }

  /** The result of reading [from, to): up to `bytesMax`, and at least one entry. */
  read(from: number, to: number, bytesMax: number): PackedEntry[] {
    const read: PackedEntry[] = [];
    let bytes = 0;
    for (const entry of this.entries.slice(from - this.base - 1, to - this.base - 1)) {
      bytes += entry[3].byteLength;
      if (read.length > 0 && bytes > bytesMax) break;
      read.push(entry);
    }
    return read;
  }
}

/** Files that tear the next write to an existing segment, as if the process had died. */
class TornFiles extends MemoryLogFiles {
  /** The fraction of the write that reaches the file; null for all of it. */
  cut: number | null = null;

  override async write(name: string, position: number, bytes: Buffer): Promise<void> {
    if (this.cut === null) return super.write(name, position, bytes);
    await super.write(name, position, bytes.subarray(0, Math.floor(this.cut * bytes.byteLength)));
    throw new Error("the process has gone");
  }
}

/** Runs steps on a log and on the model, and compares them. */
class Comparison {
  readonly #files: () => LogFiles;
  #model = new Model();
  #log: SegmentLog;
  #head: LogHead | null = null;
  #open: LogFiles;

  constructor(files: () => LogFiles) {
    this.#files = files;
    this.#open = files();
    this.#log = new SegmentLog(this.#open, sizes);
  }

  async run(steps: readonly Step[]): Promise<void> {
    await this.#log.open();
    try {
      for (const one of steps) await this.#do(one);
      await this.#reopen();
      await this.#sweep();
    } finally {
      await this.#log.close();
    }
  }

  #do(one: Step): Promise<void> {
    switch (one.kind) {
      case "write":
        return this.#write(one.changes);
      case "read":
        return this.#read(one);
      case "reopen":
        return this.#reopen();
      case "sweep":
        return this.#sweep();
      case "crash":
        return this.#crash(one);
    }
  }

  async #write(changes: readonly Change[]): Promise<void> {
    const model = this.#model;
    this.#head = await this.#log.write(changes.map((drawn) => model.take(drawn)));
    expect(this.#head.last).to.deep.equal({ index: model.last, term: model.termAt(model.last) });
    expect(this.#head.hardState).to.deep.equal(model.hardState);
    await this.#readAll();
  }

  /** A torn write must have no effect. */
  async #crash({ changes, cut }: Step & { kind: "crash" }): Promise<void> {
    if (!(this.#open instanceof TornFiles)) return;
    const before = this.#model.copy();
    this.#open.cut = cut;
    const isWritten = await this.#log.write(changes.map((drawn) => this.#model.take(drawn))).then(
      () => true,
      () => false,
    );
    this.#open.cut = null;
    // A change without effect causes no write.
    if (!isWritten) this.#model = before;
    await this.#reopen();
  }

  async #readAll(): Promise<void> {
    const { compactedTo, last } = this.#model;
    if (compactedTo < last) await this.#compare(compactedTo + 1, last + 1, 1e9);
  }

  #read(drawn: Step & { kind: "read" }): Promise<void> {
    const { compactedTo, last } = this.#model;
    if (compactedTo === last) return Promise.resolve();
    const from = compactedTo + 1 + Math.floor(drawn.from * (last - compactedTo));
    const to = from + 1 + Math.floor(drawn.to * (last - from + 1));
    return this.#compare(from, to, drawn.bytesMax);
  }

  async #compare(from: number, to: number, bytesMax: number): Promise<void> {
    const read = await this.#log.read({ from, to, bytesMax });
    expect(read.map(nameOf)).to.deep.equal(this.#model.read(from, to, bytesMax).map(nameOf));
  }

  async #reopen(): Promise<void> {
    const model = this.#model;
    await this.#log.close();
    this.#open = this.#files();
    this.#log = new SegmentLog(this.#open, sizes);
    const opened = await this.#log.open();
    const start = opened.logStart.index;
    expect(start).to.be.within(model.base, model.compactedTo);
    expect(opened.logStart.term).to.equal(model.termAt(start));
    expect(opened.termRuns).to.deep.equal(model.termRuns(start));
    expect(opened.last).to.deep.equal({ index: model.last, term: model.termAt(model.last) });
    expect(opened.lastTime).to.equal(model.entries.at(-1)?.[1] ?? model.baseTime);
    expect(opened.hardState).to.deep.equal(model.hardState);
    expect(opened.snapshot).to.deep.equal(model.snapshot);
    if (this.#head !== null) expect(opened.bytes).to.equal(this.#head.bytes);
    if (start < model.last) await this.#compare(start + 1, model.last + 1, 1e9);
  }

  /** Removes obsolete segments. The remaining ones must suffice. */
  async #sweep(): Promise<void> {
    while (await this.#log.sweep());
    await this.#reopen();
  }
}

/** A short string that identifies an entry and its contents. */
function nameOf([term, time, type, payload]: PackedEntry): string {
  return `${term} ${time} ${type} ${payload.byteLength} ${Buffer.from(payload).toString("latin1").trimEnd()}`;
}

describe("the log against an array model", () => {
  it("holds the same entries, whether changes come in one write or several, or are torn", async () => {
    const property = fc.asyncProperty(fc.array(step, { maxLength: 30 }), async (steps) => {
      const files = new TornFiles();
      await new Comparison(() => files).run(steps);
    });
    await fc.assert(property, { numRuns: 200 });
  });

  it("holds the same entries on a real disk", async () => {
    const property = fc.asyncProperty(fc.array(step, { maxLength: 20 }), async (steps) => {
      const directory = temporaryDirectory();
      try {
        await new Comparison(() => new DiskLogFiles(directory)).run(steps);
      } finally {
        await removeDirectory(directory);
      }
    });
    await fc.assert(property, { numRuns: 15 });
  });
});
