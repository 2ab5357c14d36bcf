import { createHash } from "node:crypto";
import { existsSync } from "node:fs";
import { readdir, readFile } from "node:fs/promises";
import { Readable } from "node:stream";
import { expect } from "chai";
import { beforeEach, describe, it } from "mocha";
import type { Operation } from "../../../../src/kv/command.ts";
import type { LeaseId } from "../../../../src/kv/rows/lease-id.ts";
import { ChangesFile } from "../../../../src/storage/backup/changes-file.ts";
import { blocksOf, ChangesEncoder, type ChangesHeader } from "../../../../src/storage/backup/changes-format.ts";
import { type ChangesSource, encodeChanges } from "../../../../src/storage/backup/changes-writer.ts";
import { BackupEncoder } from "../../../../src/storage/backup/chunks.ts";
import { verifyChanges } from "../../../../src/storage/backup/fold.ts";
import { sortInSteps } from "../../../../src/storage/backup/sort-in-steps.ts";
import { BackupFormatError, UnknownVersionError } from "../../../../src/storage/backup/source.ts";
import { temporaryDirectory } from "../../../support/host/temporary.ts";
import { MemoryView } from "../../../support/server/memory-view.ts";
import { bytes, cleansUp } from "../state/support.ts";
import { clusterId, contentOf, Files, type Position, type Saved, source } from "./chains.ts";

describe("change files", () => {
  cleansUp();
  let state: MemoryView;
  let files: Files;
  let base: Saved;
  let sequence = 0;

  const apply = (operation: Operation): unknown => state.apply({ origin: 1, sequence: ++sequence, operation });
  const put = (key: string, value: string | Uint8Array = "value", leaseId: LeaseId = 0): unknown => {
    const stored = typeof value === "string" ? bytes(value) : value;
    return apply({ kind: "put", key: bytes(key), value: stored, leaseId, condition: { kind: "none" } });
  };
  const remove = (key: string): unknown => apply({ kind: "delete", key: bytes(key), condition: { kind: "none" } });
  const setMetadata = (space: "tokens" | "caches" | "clientUrls", value: string): unknown =>
    apply({ kind: "metadata", space, name: bytes("name"), value: bytes(value), expected: "any" });
  const changes = (after: Position): Promise<Saved> => files.changes(state.readView(), after);
  const encode = ({ index, revision }: Position, more: Partial<ChangesSource> = {}, withTokens = true) =>
    encodeChanges(state.readView(), { afterIndex: index, afterRevision: revision, withTokens }, { ...source, ...more });
  const errorOf = (file: Uint8Array): Promise<unknown> =>
    verifyChanges({ name: "file", read: () => Readable.from([file]) }).catch((cause: unknown) => cause);

  async function headerOf({ path }: Saved): Promise<ChangesHeader> {
    const file = await ChangesFile.open(path);
    await file.close();
    return file.header;
  }

  async function expectFoldsToState(chain: readonly Saved[]): Promise<void> {
    expect(await files.fold(base, chain)).to.include({ kind: "folded" });
    const backup = await files.backup(state.readView());
    expect(await contentOf(files.output)).to.deep.equal(await contentOf(backup.path));
    expect(await readdir(files.work)).to.deep.equal([]);
  }

  /** A file with a record, a deletion, a lease and metadata. */
  async function sample(): Promise<Saved> {
    apply({ kind: "leaseGrant", ttlMs: 5_000, leaseId: 7 });
    put("leased", "value", 7);
    remove("old");
    setMetadata("caches", "group");
    return await changes(base);
  }

  beforeEach(async () => {
    state = new MemoryView();
    files = new Files(temporaryDirectory());
    put("old");
    put("unchanged");
    base = await files.backup(state.readView());
  });

  describe("the writer", () => {
    it("holds only the last record of each changed key, and tokens only on request", async () => {
      put("key", "first");
      put("key", "second");
      setMetadata("tokens", "secret");
      setMetadata("caches", "group");
      setMetadata("clientUrls", "http://member");
      const words = ["unchanged", "first", "second", "secret", "group", "http://member"];
      for (const withTokens of [true, false]) {
        const result = await encode(base, {}, withTokens);
        if (result.kind !== "file") expect.fail(result.kind);
        expect(result).to.include({ clusterId, term: 1, index: 7, revision: 4 });
        const found = words.filter((word) => Buffer.from(result.bytes).includes(word));
        expect(found).to.deep.equal(withTokens ? ["second", "secret", "group"] : ["second", "group"]);
      }
    });

    it("is behind without a later entry, or if the state is replaced", async () => {
      expect(await encode(base)).to.deep.equal({ kind: "behind" });
      put("a");
      put("b");
      state.replacedScans = 1;
      expect(await encode(base)).to.deep.equal({ kind: "behind" });
    });

    it("needs a backup for a revision that it lacks, and beyond its limit", async () => {
      expect(await encode({ index: 1, revision: 3 })).to.deep.equal({ kind: "needsBackup" });
      put("a", new Uint8Array(2_000));
      expect(await encode(base, { bytesMax: 1_000 })).to.deep.equal({ kind: "needsBackup" });
      put("a", "small again");
      expect(await encode(base, { bytesMax: 1_000 })).to.include({ kind: "file" });
      for (let at = 0; at < 20; at++) put(`key/${at}`, "");
      expect(await encode(base, { bytesMax: 1_000 })).to.deep.equal({ kind: "needsBackup" });
      expect(state.openCursors).to.equal(0);
    });

    it("needs a backup once the history is dropped", async () => {
      put("a");
      const view = Object.defineProperty(state.readView(), "historyFrom", { value: base.revision + 1 });
      const request = { afterIndex: base.index, afterRevision: base.revision, withTokens: false };
      expect(await encodeChanges(view, request, source)).to.deep.equal({ kind: "needsBackup" });
    });

    it("pauses between steps, and ignores what is written meanwhile", async () => {
      for (let at = 0; at < 40; at++) put(`key/${at}`, new Uint8Array(100_000).fill(at));
      const backup = await files.backup(state.readView());
      let pauses = 0;
      const result = await encode(base, { pause: async () => void put(`key/${pauses++}`, "later") });
      if (result.kind !== "file") expect.fail(result.kind);
      expect(pauses).to.be.above(10);
      await files.fold(base, [{ ...result, path: await files.write(result.bytes) }]);
      expect(await contentOf(files.output)).to.deep.equal(await contentOf(backup.path));
    });

    it("takes the records from the history if their keys have changed again", async () => {
      const keys = Array.from({ length: 40 }, (_, at) => `key/${at}`);
      for (const [at, key] of keys.entries()) put(key, new Uint8Array(at % 2 === 0 ? 100_000 : 1).fill(at));
      const backup = await files.backup(state.readView());
      const encoding = encode(base);
      for (const key of keys.slice(3)) put(key, "later");
      const result = await encoding;
      if (result.kind !== "file") expect.fail(result.kind);
      await files.fold(base, [{ ...result, path: await files.write(result.bytes) }]);
      expect(await contentOf(files.output)).to.deep.equal(await contentOf(backup.path));
    });

    it("sorts a long list in steps", async () => {
      const numbers = Array.from({ length: 20_001 }, (_, at) => (at * 7_919) % 10_007);
      const compare = (one: number, other: number): number => one - other;
      let pauses = 0;
      expect(
        await sortInSteps(numbers, compare, async () => {
          pauses++;
        }),
      ).to.deep.equal(numbers.toSorted(compare));
      expect(pauses).to.be.above(4);
    });
  });

  describe("the parser", () => {
    it("rejects every cut, every flipped bit and an appended byte as damage", async () => {
      const file = await readFile((await sample()).path);
      expect(await errorOf(file)).to.equal(undefined);
      const damaged = [Buffer.concat([file, Buffer.alloc(1)])];
      for (const [at, byte] of file.entries()) {
        damaged.push(Buffer.from(file.subarray(0, at)));
        for (let bit = 0; bit < 8; bit++) damaged.push(Buffer.from(file).fill(byte ^ (1 << bit), at, at + 1));
      }
      for (const each of damaged)
        expect(await errorOf(each))
          .to.be.instanceOf(BackupFormatError)
          .and.not.instanceOf(UnknownVersionError);
    }).timeout(60_000);

    it("rejects a file of another kind", async () => {
      for (const file of [await readFile(base.path), bytes("<html></html>")])
        expect(await errorOf(file)).to.have.property("message", "file is not a change file");
    });

    it("rejects items and blocks out of order, even with valid checksums", async () => {
      const header = await headerOf(await sample());
      const deleted = (key: string) => ({ key: bytes(key), value: null });
      const lease = (leaseId: LeaseId) => ({ leaseId, ttlMs: 1_000, implicit: false });
      const cases: [(encoder: ChangesEncoder) => Buffer[], string][] = [
        [(encoder) => [encoder.keys([deleted("b"), deleted("a")])], "keys out of order"],
        [(encoder) => [encoder.keys([deleted("a")]), encoder.keys([deleted("a")])], "keys out of order"],
        [(encoder) => [encoder.leases([lease(-1n), lease(1)])], "leases out of order"],
        [(encoder) => [encoder.leases([lease(1)]), encoder.keys([deleted("a")])], "out of place"],
        [(encoder) => [encoder.keys([deleted("")])], "invalid key"],
      ];
      for (const [blocksOfCase, message] of cases) {
        const encoder = new ChangesEncoder();
        const file = Buffer.concat([encoder.head(header), ...blocksOfCase(encoder), encoder.end()]);
        expect(String(await errorOf(file))).to.include(message);
      }
    });
  });

  describe("a fold", () => {
    it("keeps large values, and leases with wide and reused ids", async () => {
      const ids: LeaseId[] = [-(2n ** 63n), -1n, 2n ** 53n, Number.MAX_SAFE_INTEGER, 1];
      for (const leaseId of ids) {
        apply({ kind: "leaseGrant", ttlMs: 5_000, leaseId });
        put(`leased/${leaseId}`, "value", leaseId);
      }
      put("large", new Uint8Array(1_000_000).fill(7));
      const first = await changes(base);
      apply({ kind: "leaseRevoke", leaseId: 1 });
      apply({ kind: "leaseGrant", ttlMs: 9_000, leaseId: 1 });
      put("again", "value", 1);
      await expectFoldsToState([first, await changes(first)]);
    });

    it("merges a long chain in groups, and keeps the deletions of each", async () => {
      const chain: Saved[] = [];
      for (let at = 0; at < 70; at++) {
        put(`key/${at % 50}`, String(at));
        if (at % 3 === 0) remove(`key/${at - 20}`);
        if (at === 30) remove("old");
        setMetadata("caches", String(at));
        chain.push(await changes(chain.at(-1) ?? base));
      }
      await expectFoldsToState(chain);
    });

    for (const [count, title] of [
      [600, "keeps several blocks of leases"],
      [34_000, "keeps more leases than it sorts in memory @slow"],
    ] as const)
      it(title, async () => {
        const ids = Array.from({ length: count }, (_, at) => 1 + ((at * 7_919) % count));
        for (const [at, leaseId] of ids.entries()) {
          apply({ kind: "leaseGrant", ttlMs: 5_000, leaseId });
          put(`key/${at}`, "", leaseId);
        }
        expect(await files.fold(base, [await changes(base)])).to.include({ kind: "folded" });
        const folded = (await contentOf(files.output)).leases.map(({ leaseId }) => leaseId);
        expect(folded.join()).to.equal(ids.toSorted((one, other) => one - other).join());
      }).timeout(120_000);

    it("takes its time from the last file", async () => {
      const header = { ...(await headerOf(await sample())), time: "2020-01-02T03:04:05.000Z" };
      const last = await changes(base);
      const encoder = new ChangesEncoder();
      const next = { ...header, afterIndex: last.index, appliedIndex: last.index + 1 };
      const path = await files.write([encoder.head(next), encoder.end()]);
      await files.fold(base, [last, { path, clusterId, index: next.appliedIndex }]);
      expect(await readFile(files.output, "latin1")).to.include(header.time);
    });

    it("names a damaged, foreign or misplaced file, and leaves nothing behind", async () => {
      const first = await sample();
      put("later");
      const second = await changes(first);
      const cut = async (file: Saved) => ({
        ...file,
        path: await files.write((await readFile(file.path)).subarray(0, -1)),
      });
      const foreign = await encode(first, { clusterId: "other" });
      if (foreign.kind !== "file") expect.fail(foreign.kind);
      const cases: [Saved[], number, string][] = [
        [[await cut(base), first], 0, "it is incomplete"],
        [[base, await cut(first), second], 1, "it is incomplete"],
        [[base, first, { ...second, path: await files.write(foreign.bytes) }], 2, "it belongs to another cluster"],
        [[base, { ...first, index: first.index + 1 }], 1, "its name states"],
        [[base, { ...first, path: (await cut(base)).path }], 1, "it is not a change file"],
        [[base, second], 1, "it does not continue from index 2"],
      ];
      for (const [inputs, culprit, reason] of cases) {
        const result = await files.fold(inputs[0] ?? base, inputs.slice(1));
        expect(result).to.include({ kind: "damaged", path: inputs[culprit]?.path });
        expect(result).to.have.property("reason").that.includes(reason);
        expect([existsSync(files.output), await readdir(files.work)]).to.deep.equal([false, []]);
      }
    });

    it("is a mismatch if the file continues another history, or a used lease is missing", async () => {
      await sample();
      base = await files.backup(state.readView());
      put("later");
      const file = await changes(base);
      const { keys, leases, ...header } = await contentOf(base.path);
      for (const [someKeys, someLeases] of [
        [keys.slice(0, -1), leases],
        [keys, []],
      ] as const) {
        const encoder = new BackupEncoder();
        const head = encoder.head({ ...header, clusterId, time: "" });
        const blocks = Array.from(blocksOf(someKeys), (block) => encoder.keys(block));
        const path = await files.write([head, ...blocks, encoder.leases(someLeases), encoder.end()]);
        expect(await files.fold({ ...base, path }, [file])).to.deep.equal({ kind: "mismatch" });
        expect(existsSync(files.output)).to.equal(false);
      }
    });

    it("throws for a missing file, and for an intact one of a later format", async () => {
      const file = await sample();
      const content = Buffer.from(`balsa changes 2\n${"x".repeat(200_000)}`);
      const later = await files.write([content, createHash("sha256").update(content).digest()]);
      const thrownFor = (path: string) => files.fold(base, [{ ...file, path }]).catch((cause: unknown) => cause);
      expect(await thrownFor(`${later}-missing`)).to.have.property("code", "ENOENT");
      expect(String(await thrownFor(later))).to.include("is a change file of format 2");
    });
  });
});
