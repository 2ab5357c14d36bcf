/**
 * @module
 * The redo file: the rows of one batch, saved before LevelDB is given them
 * (docs/architecture/storage.md, "The redo file").
 *
 * Its bytes: crc-32 of all that follows; version of the format (1 byte); bytes of the rows (4); number of the batch (8);
 * `appliedIndex` before it (8); then each row: lengths of key and value (4 each), and both. A row that is deleted has
 * the greatest length, and no value. Each batch is written over the one before, and none is synced.
 */

import { closeSync, openSync, readSync, writeSync } from "node:fs";
import { join } from "node:path";
import { crc32 } from "node:zlib";
import { StorageError } from "../../base/errors/balsa-error.ts";
import { putUint32, putWhole, uint32At, wholeAt } from "../../kv/rows/keys.ts";
import type { RowChange, RowChanges } from "../../kv/rows/row.ts";
import { errorCode, privateFileMode, removeDurably } from "../disk/files.ts";

export interface RedoBatch<Rows extends RowChanges = readonly RowChange[]> {
  /** As `StateMeta.batch`. */
  readonly number: number;
  /** `appliedIndex` of the state that the rows change. */
  readonly afterIndex: number;
  readonly rows: Rows;
}

/** Of the rows of a batch. Copying more would take as long as LevelDB's write. */
export const redoBytesMax: number = 64 * 1024;

const fileName = "redo";
const formatVersion = 1;
const headBytes = 25;
const rowHeadBytes = 8;
const deleted = 2 ** 32 - 1;

/** Whether the rows take at most `bytesMax` in the file. */
export function fitsRedo(rows: RowChanges, bytesMax: number): boolean {
  let bytes = 0;
  for (const { key, value } of rows) {
    bytes += rowHeadBytes + key.length + (value?.length ?? 0);
    if (bytes > bytesMax) return false;
  }
  return true;
}

/** A handle on the file of a generation, either to save or to load: its first use opens it. Failures are `StorageError`s. */
export class RedoFile {
  readonly #path: string;
  #descriptor: number | null = null;
  #memory: Uint8Array | null = null;

  constructor(generationPath: string) {
    this.#path = join(generationPath, fileName);
  }

  /** Outlives the process when it returns, not the machine. The rows have to fit `redoBytesMax`. */
  save(batch: RedoBatch<RowChanges>): void {
    this.#memory ??= new Uint8Array(headBytes + redoBytesMax);
    const bytes = encodeInto(this.#memory, batch);
    try {
      this.#descriptor ??= openSync(this.#path, "w+", privateFileMode);
      for (let at = 0; at < bytes; ) at += writeSync(this.#descriptor, this.#memory, at, bytes - at, at);
    } catch (cause) {
      throw new StorageError(`cannot write the state in ${this.#path}: ${errorCode(cause)}`, { cause });
    }
  }

  /** Null when there is no whole batch, as while the next one is being saved. */
  load(): RedoBatch | null {
    try {
      const descriptor = (this.#descriptor ??= openSync(this.#path, "r"));
      const head = new Uint8Array(headBytes);
      readSync(descriptor, head, 0, headBytes, 0);
      const bytes = new Uint8Array(headBytes + Math.min(uint32At(head, 5), redoBytesMax));
      readSync(descriptor, bytes, 0, bytes.length, 0);
      return decode(bytes);
    } catch (cause) {
      if (errorCode(cause) === "ENOENT") return null;
      throw new StorageError(`cannot read the state in ${this.#path}: ${errorCode(cause)}`, { cause });
    }
  }

  close(): void {
    if (this.#descriptor !== null) closeSync(this.#descriptor);
    this.#descriptor = null;
  }

  /** Closes it, too. */
  async remove(): Promise<void> {
    this.close();
    await removeDurably(this.#path);
  }
}

/** Gives how many bytes of `memory` it has filled. */
function encodeInto(memory: Uint8Array, { number, afterIndex, rows }: RedoBatch<RowChanges>): number {
  let end = headBytes;
  for (const { key, value } of rows) {
    putUint32(memory, end, key.length);
    putUint32(memory, end + 4, value?.length ?? deleted);
    memory.set(key, end + rowHeadBytes);
    end += rowHeadBytes + key.length;
    if (value === null) continue;
    memory.set(value, end);
    end += value.length;
  }
  memory[4] = formatVersion;
  putUint32(memory, 5, end - headBytes);
  putWhole(memory, 9, number);
  putWhole(memory, 17, afterIndex);
  putUint32(memory, 0, crc32(memory.subarray(4, end)));
  return end;
}

function decode(bytes: Uint8Array): RedoBatch | null {
  if (uint32At(bytes, 0) !== crc32(bytes.subarray(4)) || bytes[4] !== formatVersion) return null;
  const rows: RowChange[] = [];
  for (let at = headBytes; at < bytes.length; ) {
    const keyEnd = at + rowHeadBytes + uint32At(bytes, at);
    const valueBytes = uint32At(bytes, at + 4);
    const key = bytes.subarray(at + rowHeadBytes, keyEnd);
    at = valueBytes === deleted ? keyEnd : keyEnd + valueBytes;
    rows.push({ key, value: valueBytes === deleted ? null : bytes.subarray(keyEnd, at) });
  }
  return { number: wholeAt(bytes, 9), afterIndex: wholeAt(bytes, 17), rows };
}
