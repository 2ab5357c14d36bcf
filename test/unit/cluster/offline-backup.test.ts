import { readdirSync, readFileSync, rmSync, statSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { beforeEach, describe, it } from "mocha";
import { applyWholeLog } from "../../../src/actors/raft/whole-log.ts";
import { saveOfflineBackup } from "../../../src/cluster/backup/offline-backup.ts";
import { withInlineLog } from "../../../src/cluster/offline/inline-log.ts";
import { withInlineStore } from "../../../src/cluster/offline/inline-store.ts";
import { readBackup } from "../../../src/storage/backup/backup-file.ts";
import { resolveLayout, writeIdentity } from "../../../src/storage/directory/data-directory.ts";
import { encodeCommand } from "../../../src/storage/format/command.ts";
import { entryTypes } from "../../../src/storage/format/entries.ts";
import { copyLog } from "../../../src/storage/log/copy-log.ts";
import { DiskLogFiles } from "../../../src/storage/log/disk-log-files.ts";
import { SegmentLog } from "../../../src/storage/log/segments/segment-log.ts";
import { segmentName } from "../../../src/storage/log/segments/segment-set.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";
import { idOf, ours } from "../auto/fixtures.ts";
import { bytes, cleansUp } from "../storage/state/support.ts";

const identity = { nodeId: "n1", clusterId: ours, incarnation: idOf(1), begin: { kind: "bootstrap" } } as const;
let data = "";

const segment = (number: number, root = data): string => join(root, "log", "segments", segmentName(number));
const stateFile = (part: string): string => {
  const directory = join(data, "state", "1");
  return join(directory, readdirSync(directory).find((name) => name.includes(part)) ?? part);
};

/** The value of `v` is large enough for a value file. */
const valueFor = (key: string): string => key.repeat(key === "v" ? 5000 : 1000);

/** Appends a put of each key, from that index on. A segment holds two of them. */
async function append(firstIndex: number, keys: string, term = 1): Promise<void> {
  const log = new SegmentLog(new DiskLogFiles(join(data, "log", "segments")), { firstBytes: 2900, bytesMax: 2900 });
  await log.open();
  for (const [at, key] of keys.split("").entries()) {
    const index = firstIndex + at;
    const pair = { key: bytes(`key-${key}`), value: bytes(valueFor(key)) };
    const operation = { kind: "put", ...pair, leaseId: 0, condition: { kind: "none" } } as const;
    const entries = [[term, 0, entryTypes.command, encodeCommand({ origin: 7, sequence: index, operation })]] as const;
    const hardState = { currentTerm: term, votedFor: null };
    await log.write([{ kind: "append", firstIndex: index, lastIndex: index, term, entries, hardState }]);
  }
  await log.close();
}

/** Opening the log raises its watermark. */
async function acknowledge(): Promise<void> {
  await withInlineLog(await resolveLayout(data, identity), identity, async () => undefined);
}

async function applyAll(): Promise<void> {
  const directory = await resolveLayout(data, identity);
  await withInlineLog(directory, identity, (log) =>
    withInlineStore(directory, identity, (store) => applyWholeLog(log, store)),
  );
}

/** Flips a bit at an offset, or in the last occurrence of a text. */
function damage(path: string, where: number | string): void {
  const content = readFileSync(path);
  const at = typeof where === "number" ? where : content.lastIndexOf(where);
  content.writeUInt8(content.readUInt8(at) ^ 16, at);
  writeFileSync(path, content);
}

async function save(): Promise<{ keys: string; loss: string | null }> {
  const path = join(temporaryDirectory(), "backup");
  const { signal } = new AbortController();
  const { loss } = await saveOfflineBackup({ data, path, withTokens: false, signal, onBytes: () => undefined });
  let keys = "";
  await readBackup(path, (block) => {
    for (const { key, value } of block.kind === "keys" ? block.keys : []) {
      const letter = Buffer.from(key).toString().replace("key-", "");
      expect(Buffer.from(value).toString()).to.equal(valueFor(letter));
      keys += letter;
    }
  });
  return { keys, loss };
}

describe("the backup of a stopped node whose state lags by several segments", function () {
  this.timeout(60_000);
  cleansUp();
  const complete = { keys: "abcdefghijkl", loss: null };

  // The state has a to d in a table, and e in its journal. So it ends within the third of six segments.
  beforeEach(async () => {
    data = temporaryDirectory();
    await writeIdentity(await resolveLayout(data, null), identity);
    await acknowledge();
    await append(1, "abcd");
    await applyAll();
    await append(5, "e");
    await applyAll();
    await append(6, "fghijkl");
    await acknowledge();
  });

  it("is complete without the segments that the state has applied", async () => {
    damage(segment(1), "aaaa");
    damage(segment(2), 20);
    expect(await save()).to.eql(complete);
  });

  it("needs only the last segment once the state has caught up", async () => {
    await applyAll();
    await append(13, "m");
    damage(segment(6), 20);
    expect(await save()).to.eql({ keys: `${complete.keys}m`, loss: null });
  });

  it("omits entries that a later segment replaces", async () => {
    await append(13, "mnopq");
    await append(14, "xyz", 2);
    expect(await save()).to.eql({ keys: `${complete.keys}mxyz`, loss: null });
  });

  for (const [part, harm] of Object.entries({
    "the head of the first segment that it needs": () => damage(segment(3), 20),
    "an unapplied entry": () => damage(segment(4), "gggg"),
    "the last acknowledged entry": () => damage(segment(6), "llll"),
    "the first segment that it needs": () => rmSync(segment(3)),
    "a segment in the middle": () => rmSync(segment(5)),
    "the last segment": () => rmSync(segment(6)),
    "the watermark": () => rmSync(join(data, "watermark")),
  }))
    it(`holds the applied state, and reports the loss of ${part}`, async () => {
      harm();
      const { keys, loss } = await save();
      expect(keys).to.equal("abcde");
      expect(loss).to.include(data);
    });

  for (const [part, harm] of Object.entries({
    "a key of the history": () => damage(stateFile(".ldb"), 3),
    "a current row": () => damage(stateFile(".ldb"), "dddd"),
    "LevelDB's manifest": () => damage(stateFile("MANIFEST"), 10),
    "the name of the generation": () => damage(join(data, "state", "CURRENT"), 0),
  }))
    it(`reads the whole log after damage in ${part}`, async () => {
      harm();
      expect(await save()).to.eql(complete);
      damage(segment(1), "aaaa");
      expect(await save().catch(String)).to.include(segmentName(1));
    });

  it("rebuilds a damaged state from its snapshot, or from the whole log if that is damaged too", async () => {
    await withInlineStore(await resolveLayout(data, identity), identity, (store) =>
      store.request("snapshotTaken", [{ kind: "takeSnapshot" }]),
    );
    damage(stateFile(".ldb"), 3);
    damage(segment(1), 20);
    expect(await save()).to.eql(complete);
    for (const name of readdirSync(join(data, "snapshots"))) {
      const path = join(data, "snapshots", name);
      damage(path, statSync(path).size - 100);
    }
    expect(await save().catch(String)).to.include(segmentName(1));
    damage(segment(1), 20); // Flips the bit back.
    expect(await save()).to.eql(complete);
  });

  for (const [state, harm] of Object.entries({
    damaged: (path: string) => damage(path, "vvvv"),
    "cut off": (path: string) => truncateSync(path, 100),
    missing: (path: string) => rmSync(path),
  }))
    it(`reads the whole log if a value file is ${state}`, async () => {
      await append(13, "v");
      await applyAll();
      await append(14, "w");
      await applyAll();
      harm(stateFile(".values"));
      expect(await save()).to.eql({ keys: `${complete.keys}vw`, loss: null });
      damage(segment(1), "aaaa");
      expect(await save().catch(String)).to.include(segmentName(1));
    });

  it("neither writes nor keeps a link to the segments", async () => {
    const paths = [1, 2, 3, 4, 5, 6].map((number) => segment(number));
    const describeAll = () => paths.map((path) => [statSync(path).nlink, statSync(path).mtimeMs, readFileSync(path)]);
    const before = describeAll();
    expect(await save()).to.eql(complete);
    expect(describeAll()).to.eql(before);
  });

  it("applies again what LevelDB's journal has lost", async () => {
    damage(stateFile(".log"), "eeee");
    expect(await save()).to.eql(complete);
  });

  it("reports a state that was applied from another log", async () => {
    for (const part of ["log", "watermark", "begun"]) rmSync(join(data, part), { recursive: true });
    await acknowledge();
    await append(1, "stuvwxyz", 2);
    expect((await save()).loss).to.include("entry 5 of term 1, but in the log it is of term 2");
  });

  it("shares only segments that a restarted node leaves unchanged", async () => {
    const copy = temporaryDirectory();
    await copyLog(join(data, "log"), join(copy, "log"));
    const shared = [1, 2, 3, 4, 5, 6].filter((number) => statSync(segment(number, copy)).nlink > 1);
    expect(shared).to.eql(process.platform === "win32" ? [] : [1, 2, 3, 4, 5]);
  });
});
