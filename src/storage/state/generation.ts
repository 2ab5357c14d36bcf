/**
 * @module
 * Generations of the state. Each has a directory, `state/<number>/`, and the synced file `state/CURRENT` names the
 * valid one (docs/architecture/storage.md).
 *
 * A crash at any step leaves at most one valid generation, because CURRENT is replaced by an atomic rename. All others
 * are removed when the state is opened.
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

/** Makes the generation the valid one. Its rows must already be durable. Durable when it resolves. */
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

/**
 * Creates an empty directory for the next generation, numbered above all earlier ones. Returns its number and real
 * path. With `removesOthers`, it first removes all generations, none of which may be open.
 */
export async function makeGeneration(
  stateDirectory: string,
  { removesOthers }: { readonly removesOthers: boolean } = { removesOthers: false },
): Promise<{ generation: number; path: string }> {
  const taken = await listGenerations(stateDirectory);
  const current = (await readCurrentGeneration(stateDirectory)) ?? 0;
  const generation = Math.max(0, current, ...taken) + 1;
  if (removesOthers) {
    // Otherwise a crash could leave CURRENT naming a part of a generation.
    await removeDurably(join(stateDirectory, currentName));
    await removeOtherGenerations(stateDirectory, generation);
  }
  await makeDirectoryDurably(generationPath(stateDirectory, generation));
  return { generation, path: await realpath(generationPath(stateDirectory, generation)) };
}

/** Removes every generation except `retained`. None of them may be open. */
export async function removeOtherGenerations(stateDirectory: string, retained: number): Promise<void> {
  for (const generation of await listGenerations(stateDirectory))
    if (generation !== retained) await removeDurably(generationPath(stateDirectory, generation));
}

/** Where a damaged generation stays if nothing is known to replace it. No start reads or removes it. */
export function damagedGenerationPath(stateDirectory: string): string {
  return join(stateDirectory, "damaged");
}

export function generationPath(stateDirectory: string, generation: number): string {
  return join(stateDirectory, String(generation));
}

function currentText(generation: number): string {
  const text = `balsa-state 1 generation ${generation}`;
  return `${text} ${crc32(text).toString(16).padStart(8, "0")}\n`;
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
 * The options of every handle on a generation of the state, in any thread. The buffer and cache sizes come from the
 * first handle that opens a path, which is the main thread's.
 */
export const stateDatabaseOptions: StateDatabaseOptions = {
  keyEncoding: "view",
  valueEncoding: "view",
  multithreading: true,
  // A full buffer is synced as one table, and the log's syncs wait behind it. The numbered batch rows must cover two
  // buffers (src/kv/rows/meta.ts).
  writeBufferSize: 8 * 1024 * 1024,
  cacheSize: 16 * 1024 * 1024,
  compression: false,
  // Compaction makes one system call per block. Tables are memory-mapped, so a read touches only part of a block.
  blockSize: 64 * 1024,
};
