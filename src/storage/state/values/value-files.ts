/**
 * @module
 * The value files of a generation: `<number>.values`, each a sequence of values without any framing. A process appends
 * only to files that it has created, and never changes a byte that a pointer covers.
 *
 * Nothing waits for a sync. But a power cut that leaves LevelDB ahead of the files costs a rebuild. So the files are
 * synced within about 250 ms of each write, which is usually long before the system writes LevelDB's journal.
 */

import { closeSync, openSync, readSync, writeSync } from "node:fs";
import { readdir, rm, stat } from "node:fs/promises";
import { join } from "node:path";
import { crc32 } from "node:zlib";
import { DamageError, StorageError } from "../../../base/errors/balsa-error.ts";
import { errorCode, orStorageError, privateFileMode, syncDirectory, withFile } from "../../disk/files.ts";
import { advanceEpoch, type ValueCells } from "./pins.ts";
import type { Place } from "./stub.ts";

export interface ValueFile {
  readonly number: number;
  bytes: number;
  /** The size of the values that LevelDB points to. */
  liveBytes: number;
  /** The epoch of its creation (pins.ts); 0 if an earlier process created it. */
  readonly bornAt: number;
  /** The epoch from which no new view points to it. */
  diedAt: number | null;
}

const namePattern = /^(\d{1,10})\.values$/;
const syncDelayMs = 250;

export function valueFilePath(directory: string, file: number): string {
  return join(directory, `${file}.values`);
}

/** Fills `target` with the value. Throws `DamageError` if it is missing or damaged, and else `StorageError`. */
export function readValue(directory: string, place: Place, target: Uint8Array): void {
  const path = valueFilePath(directory, place.file);
  let filled = 0;
  try {
    // A descriptor that stayed open would keep the space of a removed file.
    const descriptor = openSync(path, "r");
    try {
      for (let read = -1; read !== 0 && filled < place.length; filled += read)
        read = readSync(descriptor, target, filled, place.length - filled, place.offset + filled);
    } finally {
      closeSync(descriptor);
    }
  } catch (cause) {
    if (errorCode(cause) === "ENOENT") throw new DamageError(`${path} is missing`, { cause });
    throw new StorageError(`cannot read the state in ${path}: ${errorCode(cause)}`, { cause });
  }
  if (filled < place.length) throw new DamageError(`${path} is cut off`);
  if (crc32(target) !== place.checksum)
    throw new DamageError(`${path} is damaged: the checksum of the value at byte ${place.offset} is wrong`);
}

/** The store's handle on the files. Throws `StorageError`. */
export class ValueFiles {
  readonly directory: string;
  readonly all: Map<number, ValueFile> = new Map();
  /** The bytes appended through this handle. */
  writtenBytes = 0;
  readonly #cells: ValueCells;
  readonly #fileBytes: number;
  #lastNumber = 0;
  #active: { readonly file: ValueFile; readonly descriptor: number } | null = null;
  readonly #unsynced = new Set<number>();
  #hasNewName = false;
  /** The last sync. Once one has failed, all later ones do. */
  #syncing: Promise<void> = Promise.resolve();
  #syncFailure: { readonly cause: unknown } | null = null;
  #timer: NodeJS.Timeout | undefined;

  private constructor(directory: string, cells: ValueCells, fileBytes: number) {
    this.directory = directory;
    this.#cells = cells;
    this.#fileBytes = fileBytes;
  }

  /** A file takes no more values once it has `fileBytes`. No file has live bytes at first. */
  static async open(directory: string, cells: ValueCells, fileBytes: number): Promise<ValueFiles> {
    const files = new ValueFiles(directory, cells, fileBytes);
    await orStorageError(`cannot list ${directory}`, async () => {
      for (const name of await readdir(directory)) {
        if (!namePattern.test(name)) continue;
        const number = Number.parseInt(name, 10);
        const { size } = await stat(join(directory, name));
        files.all.set(number, { number, bytes: size, liveBytes: 0, bornAt: 0, diedAt: null });
        files.#lastNumber = Math.max(files.#lastNumber, number);
      }
    });
    // A process that was killed has not synced its last values.
    for (const number of [files.#lastNumber - 1, files.#lastNumber]) if (files.all.has(number)) files.#syncSoon(number);
    return files;
  }

  /** Other threads can read the value once this returns. After a failure, the files are as usable as before. */
  append(value: Uint8Array, checksum: number = crc32(value)): Place {
    if (this.#syncFailure !== null) throw this.#syncFailure.cause;
    try {
      const { file, descriptor } = this.#active ?? this.#create();
      const offset = file.bytes;
      for (let at = 0; at < value.length;) {
        const written = writeSync(descriptor, value, at, value.length - at, file.bytes);
        at += written;
        file.bytes += written;
      }
      this.writtenBytes += value.length;
      this.#syncSoon(file.number);
      if (file.bytes >= this.#fileBytes) {
        this.seal(file);
        this.#syncInBackground();
      }
      return { file: file.number, offset, length: value.length, checksum };
    } catch (cause) {
      throw new StorageError(`cannot write the state in ${this.directory}: ${errorCode(cause)}`, { cause });
    }
  }

  /** Nothing more is appended to the file. */
  seal(file: ValueFile): void {
    if (this.#active?.file !== file) return;
    const { descriptor } = this.#active;
    this.#active = null;
    closeSync(descriptor);
  }

  /** All values appended so far are durable when it resolves. */
  sync(): Promise<void> {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    this.#syncing = this.#syncing.then(() => this.#syncOnce());
    return this.#syncing;
  }

  /** The file must be sealed, and synced since. */
  async remove({ number }: ValueFile): Promise<void> {
    const path = valueFilePath(this.directory, number);
    await orStorageError(`cannot remove ${path}`, () => rm(path, { force: true, maxRetries: 5 }));
    this.all.delete(number);
  }

  /** A failed sync is left for the next start to find. */
  async close(): Promise<void> {
    await this.sync().catch(() => undefined);
    if (this.#active !== null) this.seal(this.#active.file);
  }

  #create(): { readonly file: ValueFile; readonly descriptor: number } {
    const number = ++this.#lastNumber;
    const descriptor = openSync(valueFilePath(this.directory, number), "wx", privateFileMode);
    const file = { number, bytes: 0, liveBytes: 0, bornAt: advanceEpoch(this.#cells), diedAt: null };
    this.all.set(number, file);
    this.#hasNewName = true;
    this.#active = { file, descriptor };
    return this.#active;
  }

  #syncSoon(number: number): void {
    this.#unsynced.add(number);
    this.#timer ??= setTimeout(() => this.#syncInBackground(), syncDelayMs).unref();
  }

  #syncInBackground(): void {
    this.sync().catch((cause: unknown) => {
      this.#syncFailure = { cause };
    });
  }

  async #syncOnce(): Promise<void> {
    const paths = [...this.#unsynced].map((number) => valueFilePath(this.directory, number));
    const hasNewName = this.#hasNewName;
    this.#unsynced.clear();
    this.#hasNewName = false;
    for (const path of paths)
      await orStorageError(`cannot sync ${path}`, () => withFile(path, "r+", (file) => file.datasync()));
    if (hasNewName) await syncDirectory(this.directory);
  }
}
