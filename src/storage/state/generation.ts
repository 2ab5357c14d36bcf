/**
 * @module
 * Generations of the state: one directory each, `state/<number>/`, and one synced file, `state/CURRENT`, that
 * names the valid one (docs/architecture/storage.md).
 *
 * A crash at any step leaves exactly one: a generation counts only once CURRENT names it, and CURRENT is
 * replaced by renaming. What it does not name is removed when the state is opened.
 */

import { readdir, realpath } from "node:fs/promises";
import { join } from "node:path";
import { crc32 } from "node:zlib";
import { makeDirectoryDurably, readTextIfPresent, removeDurably, writeFileDurably } from "../disk/files.ts";

const currentName = "CURRENT";
const currentPattern = /^balsa-state 1 generation (\d{1,15}) ([0-9a-f]{8})\n$/;
const generationPattern = /^\d{1,15}$/;

/** The generation that CURRENT names; null when there is none, or it is damaged: the state is then rebuilt. */
export async function readCurrentGeneration(stateDirectory: string): Promise<number | null> {
  const text = await readTextIfPresent(join(stateDirectory, currentName));
  if (text === null) return null;
  const number = currentPattern.exec(text)?.[1];
  return number !== undefined && currentText(Number(number)) === text ? Number(number) : null;
}

/** From here on the generation is the valid one. Its rows must be durable already. Durable when it resolves. */
export async function writeCurrentGeneration(stateDirectory: string, generation: number): Promise<void> {
  await writeFileDurably(join(stateDirectory, currentName), new TextEncoder().encode(currentText(generation)));
}

/** Every generation that has a directory, ascending. */
export async function listGenerations(stateDirectory: string): Promise<number[]> {
  const names = await readdir(stateDirectory);
  return names
    .filter((name) => generationPattern.test(name))
    .map(Number)
    .sort((one, other) => one - other);
}

/** An empty directory for the next generation, above all that ever had one here; its real path. */
export async function makeGeneration(stateDirectory: string): Promise<{ generation: number; path: string }> {
  const taken = await listGenerations(stateDirectory);
  const current = (await readCurrentGeneration(stateDirectory)) ?? 0;
  const generation = Math.max(0, current, ...taken) + 1;
  await makeDirectoryDurably(generationPath(stateDirectory, generation));
  return { generation, path: await realpath(generationPath(stateDirectory, generation)) };
}

/** Removes every generation but `kept`. Nobody may hold one of them open. */
export async function removeOtherGenerations(stateDirectory: string, kept: number): Promise<void> {
  for (const generation of await listGenerations(stateDirectory))
    if (generation !== kept) await removeDurably(generationPath(stateDirectory, generation));
}

export function generationPath(stateDirectory: string, generation: number): string {
  return join(stateDirectory, String(generation));
}

function currentText(generation: number): string {
  const words = `balsa-state 1 generation ${generation}`;
  return `${words} ${crc32(words).toString(16).padStart(8, "0")}\n`;
}

export interface StateDatabaseOptions {
  readonly keyEncoding: "view";
  readonly valueEncoding: "view";
  readonly multithreading: true;
  readonly writeBufferSize: number;
  readonly cacheSize: number;
  readonly compression: boolean;
  readonly blockSize: number;
}

/**
 * For every handle on a generation of the state, in any thread. LevelDB takes buffer and cache of the first
 * one that opens a path, which is main's.
 */
export const stateDatabaseOptions: StateDatabaseOptions = {
  keyEncoding: "view",
  valueEncoding: "view",
  multithreading: true,
  // A full buffer is synced as one table, and the syncs of the log wait behind it. The numbered rows have to cover two
  // buffers (src/kv/rows/meta.ts).
  writeBufferSize: 8 * 1024 * 1024,
  cacheSize: 16 * 1024 * 1024,
  compression: false,
  // Compaction writes each block by a system call of its own. Tables are mapped, so a read touches only a part of one.
  blockSize: 64 * 1024,
};
