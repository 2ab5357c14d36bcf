import { access, cp, readdir, readFile, rm, truncate, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect } from "chai";
import { beforeEach, describe, it } from "mocha";
import { DamageError, StartError } from "../../../../src/base/errors/balsa-error.ts";
import { openDataDirectory, writeIdentity } from "../../../../src/storage/directory/data-directory.ts";
import { DurableLog } from "../../../../src/storage/log/durable-log.ts";
import { openLogDirectory } from "../../../../src/storage/log/log-directory.ts";
import type { LogContents } from "../../../../src/storage/log/log-storage.ts";
import { SegmentLog } from "../../../../src/storage/log/segments/segment-log.ts";
import { DiskSlotFile } from "../../../../src/storage/log/watermark/slot-file.ts";
import { startProcessTimer, Watermark } from "../../../../src/storage/log/watermark/watermark.ts";
import { temporaryDirectory } from "../../../support/host/temporary.ts";
import { append, command, rejection, texts } from "./fixtures.ts";
import { releasedContents, releasedIdentity, releasedTexts, unpackReleased } from "./released.ts";

describe("the directory of a log", () => {
  let root: string;
  let directory: string;

  beforeEach(async () => {
    root = temporaryDirectory();
    directory = join(root, "log");
  });

  interface Opened {
    readonly contents: LogContents;
    readonly entries: readonly string[];
  }

  /** Opens the log as a node does, and appends the given entries. */
  async function run(...more: readonly string[]): Promise<Opened> {
    const { files, release } = await openLogDirectory(directory, root);
    try {
      const options = { syncIntervalMs: 1e6, onFailure: () => {}, startTimer: startProcessTimer };
      const file = new DiskSlotFile(join(root, "watermark"));
      const watermark = new Watermark(file, { ...options, identity: releasedIdentity });
      const log = new DurableLog(new SegmentLog(files), watermark, directory);
      const contents = await log.open();
      const { logStart, last } = contents;
      const range = { from: logStart.index + 1, to: last.index + 1, bytesMax: 1e9 };
      const entries = range.from < range.to ? texts(await log.read(range)) : [];
      for (const [at, text] of more.entries()) await log.write([append(last.index + 1 + at, [command(4, text)])]);
      await log.close();
      return { contents, entries };
    } finally {
      await release();
    }
  }

  async function formatVersion(): Promise<number> {
    return (JSON.parse(await readFile(join(root, "identity.json"), "utf8")) as { formatVersion: number }).formatVersion;
  }

  it("holds segments and a lock, and is open in one process at a time", async () => {
    const identity = { ...releasedIdentity, begin: { kind: "bootstrap" } } as const;
    await writeIdentity(await openDataDirectory(root, releasedIdentity), identity);
    expect((await run("first")).entries).to.deep.equal([]);
    expect((await readdir(directory)).sort()).to.deep.equal(["in-use", "segments"]);
    const { release } = await openLogDirectory(directory, root);
    const error = await rejection(() => openLogDirectory(directory, root));
    expect(error).to.be.instanceOf(StartError);
    expect(error.message).to.equal(`another process uses ${directory}`);
    await release();
    expect((await run()).entries).to.deep.equal(["first"]);
  });

  it("opens even if its lock files are damaged", async () => {
    await unpackReleased(root);
    await run();
    for (const name of await readdir(join(directory, "in-use"))) await writeFile(join(directory, "in-use", name), "x");
    expect((await run()).entries).to.deep.equal(releasedTexts);
  });

  describe("from the release that stored it in LevelDB", () => {
    beforeEach(() => unpackReleased(root));

    it("is migrated completely, and its old files are removed", async () => {
      expect(await formatVersion()).to.equal(1);
      const { contents, entries } = await run("next");
      expect(contents).to.deep.include(releasedContents);
      expect(entries).to.deep.equal(releasedTexts);
      expect((await readdir(directory)).sort()).to.deep.equal(["in-use", "segments"]);
      expect(await formatVersion(), "which that release refuses").to.equal(2);
      const { identity } = await openDataDirectory(root, releasedIdentity);
      expect(identity).to.deep.equal({ ...releasedIdentity, begin: { kind: "bootstrap" } });
      expect((await run()).entries).to.deep.equal([...releasedTexts, "next"]);
    });

    it("is migrated again after a crash during migration, whatever that left behind", async () => {
      await run("later");
      const segments = join(directory, "segments");
      const [name = ""] = await readdir(segments);
      for (const bytes of [0, 100, 300, 1_000_000]) {
        const half = join(root, "half");
        await cp(segments, half, { recursive: true });
        await truncate(join(half, name), bytes);
        await rm(directory, { recursive: true });
        await unpackReleased(root);
        await cp(half, segments, { recursive: true });
        const { contents, entries } = await run();
        expect(contents).to.deep.include(releasedContents);
        expect(entries, `${bytes} bytes were there`).to.deep.equal(releasedTexts);
      }
    });

    it("is not migrated twice, even if a crash left some of its old files", async () => {
      const old = await readdir(directory);
      for (const left of [old, ["LOCK"], ["LOCK", "CURRENT"], old.filter((name) => name !== "CURRENT")]) {
        await rm(root, { recursive: true });
        await unpackReleased(root);
        await cp(directory, join(root, "old"), { recursive: true });
        await run("since");
        for (const name of left) await cp(join(root, "old", name), join(directory, name));
        expect((await run()).entries, left.join()).to.deep.equal([...releasedTexts, "since"]);
        expect((await readdir(directory)).sort()).to.deep.equal(["in-use", "segments"]);
      }
    });

    it("is rejected and left unchanged if it does not verify", async () => {
      const [table = ""] = (await readdir(directory)).filter((name) => name.endsWith(".ldb")).slice(-1);
      const bytes = await readFile(join(directory, table));
      const at = bytes.indexOf("entry 41");
      expect(at).to.be.greaterThan(0);
      bytes.write("X", at);
      await writeFile(join(directory, table), bytes);
      for (let attempt = 0; attempt < 2; attempt += 1) {
        const error = await rejection(() => run());
        expect(error).to.be.instanceOf(DamageError);
        expect(error.message).to.equal(`${directory}: entry 39 does not verify: its chain hash differs`);
        expect(await formatVersion()).to.equal(1);
        await access(join(directory, "CURRENT"));
      }
      bytes.write("e", at);
      await writeFile(join(directory, table), bytes);
      expect((await run()).entries).to.deep.equal(releasedTexts);
    });

    it("does not start empty when its files are gone", async () => {
      await rm(directory, { recursive: true });
      for (let attempt = 0; attempt < 2; attempt += 1) {
        expect((await rejection(() => run())).message).to.contain("this log has lost acknowledged entries");
      }
    });
  });
});
