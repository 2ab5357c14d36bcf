/**
 * @module
 * Damage with good LevelDB checksums, as a merge or a snapshot of an earlier release leaves it.
 */

import { readdir, realpath } from "node:fs/promises";
import { join } from "node:path";
import { currentKey } from "../../../src/kv/rows/keys.ts";
import { inlineJobs } from "../../../src/storage/snapshot/jobs.ts";
import { restoreSnapshot } from "../../../src/storage/snapshot/restore-snapshot.ts";
import { writeSnapshot } from "../../../src/storage/snapshot/write-snapshot.ts";
import { generationPath, readCurrentGeneration } from "../../../src/storage/state/generation.ts";
import { LevelStateStorage, openStateDatabase } from "../../../src/storage/state/level-state-storage.ts";
import type { StateStorage } from "../../../src/storage/state/state-storage.ts";
import { MemoryStateStorage } from "../memory-state-storage.ts";
import { until } from "../until.ts";

/** Returns the damaged row, or null to hide it. */
export type Harm = (row: Uint8Array) => Uint8Array | null;

export const hidden: Harm = () => null;
export const flipped: Harm = (row) => Uint8Array.from(row, (byte, at) => (at === row.length - 1 ? byte ^ 1 : byte));

export async function harmRow(storage: StateStorage, key: string, harm: Harm): Promise<void> {
  const rowKey = currentKey(Buffer.from(key));
  const row = storage.get(rowKey);
  if (row === undefined) throw new Error(`the state has no row for ${key}`);
  await storage.write([{ key: rowKey, value: harm(row) }]);
}

async function statePathOf(data: string): Promise<string> {
  const directory = join(data, "state");
  return await realpath(generationPath(directory, (await readCurrentGeneration(directory)) ?? 0));
}

/** The node runs in this process. */
export async function untilMirrored(data: string): Promise<void> {
  const storage = await LevelStateStorage.open(await statePathOf(data));
  await until("the state has all mirrors", () => storage.hasAllMirrors || undefined).finally(() => storage.close());
}

/** Hides the rows whose keys start with `prefix`, and leaves their mirrors. */
export async function hideRows(data: string, prefix: string): Promise<void> {
  await using database = await openStateDatabase(await statePathOf(data));
  await database.clear({ gte: Buffer.from(prefix), lt: Buffer.from(`${prefix}\uffff`) });
}

/** Harms the mirrors alike. The node may be stopped, or run in this process. `lostRows` are hidden too. */
export async function harmState(
  data: string,
  key: string,
  harm: Harm,
  lostRows: readonly Uint8Array[] = [],
): Promise<void> {
  const storage = await LevelStateStorage.open(await statePathOf(data));
  try {
    await harmRow(storage, key, harm);
    for (const row of lostRows) await storage.write([{ key: row, value: null }]);
  } finally {
    await storage.close();
  }
}

export async function harmSnapshot(path: string, key: string, harm: Harm): Promise<void> {
  const storage = new MemoryStateStorage();
  const { header } = await restoreSnapshot(path, (rows) => storage.write(rows), inlineJobs);
  await harmRow(storage, key, harm);
  await writeSnapshot(path, header, storage.snapshot(), inlineJobs, () => false);
}

export async function snapshotsIn(data: string): Promise<readonly string[]> {
  const names = await readdir(join(data, "snapshots"));
  return names.filter((name) => name.endsWith(".snap")).map((name) => join(data, "snapshots", name));
}
