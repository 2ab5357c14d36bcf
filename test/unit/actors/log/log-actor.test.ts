import { expect } from "chai";
import { describe, it } from "mocha";
import {
  createLogActor,
  type LogActor,
  type LogActorOptions,
  type LogInput,
  stepLogActor,
} from "../../../../src/actors/log/log-actor.ts";
import type { RaftToLog } from "../../../../src/actors/protocol/raft-log.ts";
import { encode } from "../../../../src/base/cbor/codec.ts";
import { AssertionError } from "../../../../src/base/errors/assert.ts";
import { emptyConfiguration } from "../../../../src/raft/types.ts";
import { decodePacked, entryTypes } from "../../../../src/storage/format/entries.ts";
import type { LogContents } from "../../../../src/storage/log/log-storage.ts";

const options: LogActorOptions = { writeBytesMax: 1_000_000, sizeStepBytes: 100 };

const contents: LogContents = {
  hardState: { currentTerm: 0, votedFor: null },
  snapshot: null,
  logStart: { index: 0, term: 0 },
  termRuns: [],
  last: { index: 0, term: 0 },
  lastTime: 0,
  bytes: 0,
};

const snapshot = {
  lastIncludedIndex: 9,
  lastIncludedTerm: 1,
  lastIncludedTime: 0,
  configuration: emptyConfiguration,
};

/** An actor that has opened, with its first sweep done. */
function openedActor(overrides: Partial<LogActorOptions> = {}): LogActor {
  const { actor } = createLogActor(contents, { ...options, ...overrides });
  stepLogActor(actor, [{ kind: "swept", more: false }]);
  return actor;
}

function append(writeId: number): RaftToLog {
  const entries = encode([[1, 0, entryTypes.command, new Uint8Array([writeId])]]);
  return { kind: "append", writeId, term: 1, lastIndex: writeId, hardState: null, firstIndex: writeId, entries };
}

function read(from: number): RaftToLog {
  return { kind: "read", from, to: from + 1, bytesMax: 1000 };
}

function received(...messages: readonly RaftToLog[]): readonly LogInput[] {
  return messages.map((message) => ({ kind: "received", message }));
}

function persisted(writeId: number): unknown {
  return { kind: "persisted", writeId, term: 1, lastIndex: writeId };
}

const written: LogInput = { kind: "written", bytes: 0 };

describe("the log actor", () => {
  it("first reports the log's contents, and sweeps files left by an earlier process", () => {
    const { effects } = createLogActor({ ...contents, last: { index: 7, term: 2 }, bytes: 500 }, options);
    expect(effects.replies.map(({ kind }) => kind)).to.deep.equal(["opened", "size"]);
    expect(effects.replies[0]).to.include({ lastIndex: 7, lastTime: 0, snapshot: null });
    expect(effects.sweep).to.equal(true);
  });

  it("writes at once when idle, and acknowledges only after the write", () => {
    const actor = openedActor();
    const begun = stepLogActor(actor, received(append(1)));
    expect(begun.write).to.have.length(1);
    expect(begun.replies).to.deep.equal([]);
    expect(stepLogActor(actor, [written]).replies).to.deep.equal([persisted(1)]);
  });

  it("combines all appends that arrive during a write into one, and acknowledges them in order", () => {
    const actor = openedActor();
    stepLogActor(actor, received(append(1)));
    for (let writeId = 2; writeId <= 9; writeId++) {
      expect(stepLogActor(actor, received(append(writeId))).write).to.equal(null);
    }
    const next = stepLogActor(actor, [written]);
    expect(next.replies).to.deep.equal([persisted(1)]);
    expect(next.write).to.have.length(8);
    const done = stepLogActor(actor, [written]);
    expect(done.replies).to.deep.equal([2, 3, 4, 5, 6, 7, 8, 9].map(persisted));
    expect(done.write).to.equal(null);
  });

  it("echoes the write's term in each acknowledgement, even if its entries were since replaced", () => {
    const actor = openedActor();
    const over: RaftToLog = { ...append(1), kind: "append", writeId: 2, term: 5, lastIndex: 1 } as RaftToLog;
    stepLogActor(actor, received(append(1), over));
    expect(stepLogActor(actor, [written]).replies).to.deep.equal([
      persisted(1),
      { kind: "persisted", writeId: 2, term: 5, lastIndex: 1 },
    ]);
  });

  it("bounds the bytes of one write, and takes at least one append", () => {
    const actor = openedActor({ writeBytesMax: 1 });
    expect(stepLogActor(actor, received(append(1), append(2))).write).to.have.length(1);
    expect(stepLogActor(actor, [written]).write).to.have.length(1);
  });

  it("orders a read between earlier and later requests", () => {
    const actor = openedActor();
    const first = stepLogActor(actor, received(read(1), append(1), read(1), append(2)));
    expect(first.reads).to.deep.equal([{ from: 1, to: 2, bytesMax: 1000 }]);
    expect(first.write).to.have.length(1);
    const second = stepLogActor(actor, [written]);
    expect(second.reads).to.have.length(1);
    expect(second.write).to.have.length(1);
  });

  it("responds to a read with packed entries, and with no bytes when they are compacted", () => {
    const actor = openedActor();
    const entry = [3, 5, entryTypes.command, Buffer.from("x")] as const;
    const { replies } = stepLogActor(actor, [
      { kind: "entriesRead", from: 4, entries: [entry] },
      { kind: "entriesRead", from: 2, entries: [] },
    ]);
    const [found, compacted] = replies;
    expect(found).to.include({ kind: "entriesRead", from: 4 });
    if (found?.kind !== "entriesRead") throw new Error("it is no answer to a read");
    const [back] = decodePacked(found.entries);
    expect(back?.slice(0, 3)).to.deep.equal([3, 5, entryTypes.command]);
    expect(Buffer.from(back?.[3] ?? []).toString()).to.equal("x");
    expect(compacted).to.deep.equal({ kind: "entriesRead", from: 2, entries: new Uint8Array(0) });
  });

  it("reports a finished reset, and sweeps after it and after compaction, one at a time", () => {
    const actor = openedActor();
    stepLogActor(actor, received({ kind: "reset", snapshot }));
    const done = stepLogActor(actor, [written]);
    expect(done.replies).to.deep.equal([{ kind: "resetDone", snapshot }]);
    expect(done.sweep).to.equal(true);
    stepLogActor(actor, received({ kind: "compact", index: 9, snapshot }));
    expect(stepLogActor(actor, [written]).sweep).to.equal(false);
    expect(stepLogActor(actor, [{ kind: "swept", more: true }]).sweep).to.equal(true);
    expect(stepLogActor(actor, [{ kind: "swept", more: false }]).sweep).to.equal(false);
  });

  it("reports the size when it has changed by more than a step", () => {
    const actor = openedActor();
    const sizes = [50, 100, 101, 150, 0].map((bytes) => {
      stepLogActor(actor, received({ kind: "recordSnapshot", snapshot }));
      return stepLogActor(actor, [{ kind: "written", bytes }]).replies;
    });
    expect(sizes).to.deep.equal([[], [], [{ kind: "size", bytes: 101 }], [], [{ kind: "size", bytes: 0 }]]);
  });

  it("acknowledges nothing after a disk failure, not even what completed in the same step", () => {
    const actor = openedActor();
    stepLogActor(actor, received(append(1)));
    const failed = stepLogActor(actor, [written, { kind: "failed", cause: "EIO" }]);
    const nothing = { reads: [], write: null, replies: [], sweep: false, savePeerRecords: null };
    expect(failed).to.deep.equal({ ...nothing, failure: { cause: "EIO" } });
    const after = stepLogActor(actor, [...received(append(2), read(1)), written, { kind: "failed", cause: "again" }]);
    expect(after).to.deep.equal({ ...nothing, failure: null });
  });

  it("saves the newest peer records, one write at a time, and retries a failed write", () => {
    const actor = openedActor();
    const remember = (id: number) =>
      ({
        kind: "savePeerRecords",
        id,
        record: {
          start: { number: id, token: 1 },
          startsBefore: [],
          voteFloor: null,
          isRolledBack: false,
          committedChange: null,
          peers: [],
        },
      }) as const;
    stepLogActor(actor, received(append(1)));
    expect(stepLogActor(actor, received(remember(1))).savePeerRecords, "it waits for no write").to.include({ id: 1 });
    expect(stepLogActor(actor, received(remember(2), remember(3))).savePeerRecords).to.equal(null);
    const next = stepLogActor(actor, [{ kind: "peerRecordsSaved", id: 1 }]);
    expect(next.replies).to.deep.equal([{ kind: "peerRecordsSaved", id: 1 }]);
    expect(next.savePeerRecords).to.include({ id: 3 });
    const again = stepLogActor(actor, [{ kind: "peerRecordsNotSaved", message: remember(3) }]);
    expect(again.replies).to.deep.equal([]);
    expect(again.savePeerRecords).to.include({ id: 3 });
    stepLogActor(actor, received(remember(4)));
    expect(stepLogActor(actor, [{ kind: "peerRecordsNotSaved", message: remember(3) }]).savePeerRecords).to.include({
      id: 4,
    });
  });

  it("asserts that a write completes only once", () => {
    expect(() => stepLogActor(openedActor(), [written])).to.throw(AssertionError);
  });
});
