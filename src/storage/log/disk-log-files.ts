/**
 * @module
 * The log's files on a real disk.
 *
 * Writes and syncs are synchronous: the log has its own thread with nothing else to do, and for a small batch the round
 * trip to libuv's pool costs more than the write.
 *
 * Writes are buffered and then synced, because `O_DIRECT` and `O_DSYNC` are no faster.
 */

import { closeSync, fdatasyncSync, fstatSync, openSync, readSync, writeSync } from "node:fs";
import { type FileHandle, readdir } from "node:fs/promises";
import { join } from "node:path";
import { setImmediate } from "node:timers/promises";
import { StorageError } from "../../base/errors/balsa-error.ts";
import { floorBytesOf, measureDiskSpace } from "../disk/disk-space.ts";
import {
  errorCode,
  makeDirectoryDurably,
  removeDurably,
  renameDurably,
  syncDirectory,
  withFile,
} from "../disk/files.ts";
import type { LogFiles } from "./log-files.ts";

/** Zeros are written and synced in chunks of this size, so that a log write never waits behind a large sync. */
const zerosPerSync = 1024 * 1024;
/** How many zeros are written before the thread yields to log writes. */
const zerosPerStep = 64 * 1024;
/**
 * One page. Linux caches a file in units as large as the writes that created it. A later small write processes its whole
 * unit, and the process's I/O statistics count all of it.
 */
const zeros: Buffer = Buffer.alloc(4096);

export class DiskLogFiles implements LogFiles {
  readonly location: string;
  readonly #descriptors = new Map<string, number>();
  readonly #spaceOf: typeof measureDiskSpace;
  readonly #beforePathUse: () => void;

  /** `beforePathUse` runs before a file is created, opened, renamed or removed. It throws to prevent that. */
  constructor(
    directory: string,
    spaceOf: typeof measureDiskSpace = measureDiskSpace,
    beforePathUse: () => void = () => undefined,
  ) {
    this.#beforePathUse = beforePathUse;
    this.#spaceOf = spaceOf;
    this.location = directory;
  }

  async open(): Promise<readonly string[]> {
    await makeDirectoryDurably(this.location);
    // A killed process may have left directory entries unsynced.
    await syncDirectory(this.location);
    try {
      return await readdir(this.location);
    } catch (cause) {
      throw failure(this.location, "read", cause);
    }
  }

  size(name: string): number {
    return this.#withDescriptor(name, "read", (descriptor) => fstatSync(descriptor).size);
  }

  read(name: string, position: number, into: Buffer): number {
    return this.#withDescriptor(name, "read", (descriptor) => {
      let filled = 0;
      for (;;) {
        const read = readSync(descriptor, into, filled, into.length - filled, position + filled);
        filled += read;
        if (read === 0 || filled === into.length) return filled;
      }
    });
  }

  async create(name: string, bytes: number, isSparse: boolean): Promise<void> {
    const path = this.#pathOf(name);
    try {
      await withFile(path, "w", async (file) => {
        const isFilled = !isSparse && (await this.#hasSpaceFor(bytes));
        await (isFilled ? writeZeros(file, bytes) : file.truncate(bytes));
        await file.datasync();
      });
    } catch (cause) {
      throw failure(path, "made", cause);
    }
  }

  async write(name: string, position: number, bytes: Buffer): Promise<void> {
    this.#withDescriptor(name, "written", (descriptor) => {
      let written = 0;
      while (written < bytes.length) {
        written += writeSync(descriptor, bytes, written, bytes.length - written, position + written);
      }
    });
    this.#withDescriptor(name, "synced", fdatasyncSync);
  }

  async rename(from: string, to: string): Promise<void> {
    await renameDurably(this.#pathOf(from), join(this.location, to));
    const descriptor = this.#descriptors.get(from);
    this.#descriptors.delete(from);
    if (descriptor !== undefined) this.#descriptors.set(to, descriptor);
  }

  async remove(name: string): Promise<void> {
    const descriptor = this.#descriptors.get(name);
    this.#descriptors.delete(name);
    if (descriptor !== undefined) closeSync(descriptor);
    await removeDurably(this.#pathOf(name));
  }

  close(): void {
    for (const descriptor of this.#descriptors.values()) closeSync(descriptor);
    this.#descriptors.clear();
  }

  /** Zeros only make writes faster, so they must not bring a follower near the floor at which it accepts no entries. */
  async #hasSpaceFor(bytes: number): Promise<boolean> {
    const space = await this.#spaceOf(this.location);
    return space === null || space.availableBytes - bytes >= 2 * floorBytesOf(space.totalBytes);
  }

  #pathOf(name: string): string {
    this.#beforePathUse();
    return join(this.location, name);
  }

  #withDescriptor<Result>(name: string, verb: string, call: (descriptor: number) => Result): Result {
    try {
      let descriptor = this.#descriptors.get(name);
      if (descriptor === undefined) {
        descriptor = openSync(this.#pathOf(name), "r+");
        this.#descriptors.set(name, descriptor);
      }
      return call(descriptor);
    } catch (cause) {
      throw failure(join(this.location, name), verb, cause);
    }
  }
}

/** The writes are synchronous: they only fill the page cache, which costs less than a round trip to the thread pool. */
async function writeZeros(file: FileHandle, bytes: number): Promise<void> {
  for (let position = 0; position < bytes;) {
    if (position % zerosPerStep === 0) await setImmediate();
    if (position > 0 && position % zerosPerSync === 0) await file.datasync();
    position += writeSync(file.fd, zeros, 0, Math.min(zeros.length, bytes - position), position);
  }
}

function failure(path: string, verb: string, cause: unknown): StorageError {
  return new StorageError(`${path} cannot be ${verb}: ${errorCode(cause)}`, { cause });
}
