/**
 * @module
 * Fuzz targets that read a file by name: snapshots, backups, change files, LevelDB tables, and a directory's identity.
 */

import { mkdirSync, mkdtempSync, readdirSync, readFileSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { isMainThread } from "node:worker_threads";
import { Level } from "level";
import { emptyMeta } from "../../../src/kv/rows/meta.ts";
import { type BackupBlock, readBackup } from "../../../src/storage/backup/backup-file.ts";
import { type ChangesBlock, ChangesFile } from "../../../src/storage/backup/changes-file.ts";
import { openDataDirectory, writeIdentity } from "../../../src/storage/directory/data-directory.ts";
import { PeerRecordFile } from "../../../src/storage/directory/peer-record-file.ts";
import { inspectSnapshot } from "../../../src/storage/snapshot/job.ts";
import { inlineJobs } from "../../../src/storage/snapshot/jobs.ts";
import { writeSnapshot } from "../../../src/storage/snapshot/write-snapshot.ts";
import { stateDatabaseOptions } from "../../../src/storage/state/generation.ts";
import { inspectTable } from "../../../src/storage/state/verify/table-file.ts";
import { MemoryStateStorage } from "../../support/memory-state-storage.ts";
import { snapshotAt } from "../../unit/storage/log/fixtures.ts";
import { sampleBackup, sampleChanges } from "./disk-targets.ts";
import { rejected, type Target } from "./target.ts";

/**
 * One directory for the process. Threads inherit it through the environment, because a terminated thread cannot clean
 * up.
 */
const shared = (process.env["BALSA_FUZZ_DIRECTORY"] ??= realpathSync(mkdtempSync(join(tmpdir(), "balsa-fuzz-"))));
const scratch = mkdtempSync(join(shared, "thread-"));
if (isMainThread) process.once("exit", () => rmSync(shared, { recursive: true, force: true }));
const file = join(scratch, "file");
const incarnation = "0123456789abcdef0123456789abcdef";
/** The size of a table's footer, which holds only offsets and meaningless padding. */
const footerBytes = 48;

export const fileTargets: readonly Target[] = [
  {
    name: "snapshots",
    valid: [await sampleSnapshot()],
    read: (bytes) => {
      writeFileSync(file, bytes);
      return inspectSnapshot(file).header === null ? rejected : bytes;
    },
    isSealed: true,
    isSlow: true,
  },
  {
    name: "backups",
    valid: [sampleBackup()],
    read: async (bytes) => {
      writeFileSync(file, bytes);
      const blocks: BackupBlock[] = [];
      try {
        return [await readBackup(file, (block) => void blocks.push(block)), blocks];
      } catch (error) {
        if (error instanceof Error && error.name === "BackupFormatError") return rejected;
        throw error;
      }
    },
    isSealed: true,
    isSlow: true,
  },
  {
    name: "change files",
    valid: [sampleChanges()],
    read: async (bytes) => {
      const blocks: ChangesBlock[] = [];
      try {
        const changes = await ChangesFile.open({ name: "file", read: () => Readable.from([bytes]) });
        for await (const block of changes.blocks()) blocks.push(block);
        return [changes.header, blocks];
      } catch (error) {
        if (error instanceof Error && error.name === "BackupFormatError") return rejected;
        throw error;
      }
    },
    isSealed: true,
  },
  {
    name: "tables of LevelDB",
    valid: [await sampleTable()],
    read: (bytes) => {
      writeFileSync(file, bytes);
      return inspectTable(file) === null ? bytes.subarray(0, bytes.byteLength - footerBytes) : rejected;
    },
    isSealed: true,
    isSlow: true,
  },
  {
    name: "what other disks held",
    valid: [await samplePeerRecords()],
    read: async (bytes) => {
      writeFileSync(file, bytes);
      return (await new PeerRecordFile(file, incarnation).read()) ?? rejected;
    },
    isSealed: true,
    isSlow: true,
  },
  {
    name: "identities of directories",
    valid: [await sampleIdentity()],
    read: async (bytes) => {
      const directory = join(scratch, "directory");
      mkdirSync(directory, { recursive: true });
      writeFileSync(join(directory, "identity.json"), bytes);
      try {
        return (await openDataDirectory(directory, { nodeId: "n1" })).identity;
      } catch (error) {
        if (error instanceof Error && ["StartError", "StorageError"].includes(error.name)) return rejected;
        throw error;
      }
    },
    isSealed: true,
    isSlow: true,
  },
];

async function samplePeerRecords(): Promise<Uint8Array> {
  await new PeerRecordFile(file, incarnation).write({
    start: { number: 7, token: 2 ** 46 },
    startsBefore: [{ number: 6, token: 5 }],
    isRolledBack: false,
    committedChange: { term: 2, index: 7 },
    voteFloor: { term: 2, index: 9 },
    peers: [
      { nodeId: "n2", incarnation: "b", start: { number: 4, token: 77 }, durablePosition: { term: 3, index: 2 ** 34 } },
    ],
  });
  return Uint8Array.from(readFileSync(file));
}

async function sampleSnapshot(): Promise<Uint8Array> {
  const storage = new MemoryStateStorage();
  const meta = { ...emptyMeta, appliedIndex: 7, appliedTerm: 2, time: 1_007 };
  const rows = Array.from({ length: 20 }, (_, at) => ({ key: Uint8Array.of(1, at), value: Buffer.from(`row ${at}`) }));
  await storage.write(rows);
  await writeSnapshot(file, { metadata: snapshotAt(7, 2), meta }, storage.snapshot(), inlineJobs, () => false);
  return Uint8Array.from(readFileSync(file));
}

async function sampleTable(): Promise<Uint8Array> {
  const path = join(scratch, "level");
  const open = async (): Promise<Level<Uint8Array, Uint8Array>> => {
    const database = new Level<Uint8Array, Uint8Array>(path, { ...stateDatabaseOptions });
    await database.open();
    return database;
  };
  const database = await open();
  for (let at = 0; at < 40; at += 1) await database.put(Buffer.from(`key ${at}`), new Uint8Array(300).fill(at));
  await database.close();
  await (await open()).close(); // Opening again turns LevelDB's journal into a table.
  const name = readdirSync(path).find((entry) => entry.endsWith(".ldb")) ?? "";
  return Uint8Array.from(readFileSync(join(path, name)));
}

async function sampleIdentity(): Promise<Uint8Array> {
  const path = join(scratch, "identity");
  const directory = await openDataDirectory(path, { nodeId: "n1" });
  await writeIdentity(directory, {
    nodeId: "n1",
    clusterId: "c1",
    incarnation,
    begin: { kind: "bootstrap" },
  });
  return Uint8Array.from(readFileSync(join(path, "identity.json")));
}
