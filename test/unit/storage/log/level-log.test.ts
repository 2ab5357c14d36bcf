import { join } from "node:path";
import { expect } from "chai";
import { Level } from "level";
import { beforeEach, describe, it } from "mocha";
import { DamageError, StartError } from "../../../../src/base/errors/balsa-error.ts";
import { destroyLevel, LevelLog } from "../../../../src/storage/log/level-log.ts";
import type { LogOperation } from "../../../../src/storage/log/log-storage.ts";
import { temporaryDirectory } from "../../../support/host/temporary.ts";
import { rejection } from "./fixtures.ts";
import { unpackReleased } from "./released.ts";

/** The key prefix of the released log's live records. */
const lane = 0x11;
const hardStateKey = Buffer.from([0, 1]);
const startKey = Buffer.from([0, 2]);

function recordKey(index: number): Buffer {
  return Buffer.from([lane, 0, 0, 0, 0, 0, 0, 0, index]);
}

describe("a log in LevelDB", () => {
  let root: string;
  let directory: string;

  beforeEach(async () => {
    root = temporaryDirectory();
    directory = join(root, "log");
    await unpackReleased(root);
  });

  async function change(work: (level: Level<Buffer, Buffer>) => Promise<void>): Promise<void> {
    const level = new Level<Buffer, Buffer>(directory, { keyEncoding: "buffer", valueEncoding: "buffer" });
    await level.open();
    await work(level);
    await level.close();
  }

  async function operations(): Promise<readonly LogOperation[]> {
    const log = await LevelLog.open(directory);
    const read: LogOperation[] = [];
    try {
      for await (const some of log.operations()) read.push(...some);
    } finally {
      await log.close();
    }
    return read;
  }

  async function refusal(): Promise<string> {
    const error = await rejection(operations);
    expect(error).to.be.instanceOf(DamageError);
    expect(error.message).to.match(/^[^\n]+$/);
    return error.message;
  }

  it("is read as the operations that recreate it in an empty log", async () => {
    const read = await operations();
    expect(read.map(({ kind }) => kind)).to.deep.equal([
      "reset",
      "recordSnapshot",
      "append",
      ...Array<string>(read.length - 3).fill("append"),
    ]);
    expect(read.at(-1)).to.include({ firstIndex: 39, lastIndex: 42, term: 4 });
  });

  it("is empty when it is new", async () => {
    await change((level) => level.clear());
    expect(await operations()).to.deep.equal([]);
  });

  it("is rejected when a record is missing, truncated, or from another log", async () => {
    let record: Buffer = Buffer.alloc(0);
    await change(async (level) => {
      record = await level.get(recordKey(36));
      await level.del(recordKey(36));
    });
    expect(await refusal()).to.equal(`${directory}: entry 36 does not verify: it is missing`);
    await change((level) => level.put(recordKey(36), record.subarray(0, 3)));
    expect(await refusal()).to.contain("entry 36 does not verify: it is cut off after 3 bytes");
    await change(async (level) => level.put(recordKey(36), await level.get(recordKey(39))));
    expect(await refusal()).to.contain("entry 36 does not verify: it begins with entry 39");
    await change((level) => level.put(recordKey(36), record));
    expect(await operations()).to.have.length.greaterThan(3);
    await change((level) => level.put(recordKey(37), record));
    expect(await refusal()).to.contain("entry 39 does not verify: it is missing");
  });

  it("is rejected when its term and vote, or its start, are damaged or missing", async () => {
    for (const [key, words] of [
      [hardStateKey, "the row of term and vote"],
      [startKey, "the row of the log's start"],
    ] as const) {
      let whole: Buffer = Buffer.alloc(0);
      await change(async (level) => {
        whole = await level.get(key);
        const damaged = Buffer.from(whole);
        damaged.writeUInt8(damaged.readUInt8(damaged.byteLength - 1) ^ 1, damaged.byteLength - 1);
        await level.put(key, damaged);
      });
      expect(await refusal()).to.equal(`${directory}: ${words} does not verify`);
      await change((level) => level.del(key));
      expect(await refusal()).to.equal(`${directory}: ${words} is missing`);
      await change((level) => level.put(key, whole));
    }
    await change((level) => level.batch([startKey, hardStateKey].map((key) => ({ type: "del", key }))));
    expect(await refusal()).to.contain("is missing");
  });

  it("is read by one process at a time, and not removed meanwhile", async () => {
    const log = await LevelLog.open(directory);
    expect(await rejection(() => LevelLog.open(directory))).to.be.instanceOf(StartError);
    await rejection(() => destroyLevel(directory));
    await log.close();
    expect(await operations()).to.have.length.greaterThan(3);
  });
});
