/**
 * @module
 * The directory of snapshot files. A file is complete and durable once it has one of these names:
 *
 *     <index>-<term>.snap      the node's own, or one that log and state have installed
 *     <index>-<term>.received  sent by a leader, and not installed yet; it may never be
 *
 * So a state that is rebuilt from a `.snap` is never ahead of the log. The node's own snapshots cover only entries that
 * are durable in the log. A received one becomes a `.snap` only once the log starts after it.
 */

import { type FileHandle, open, readdir, stat } from "node:fs/promises";
import { join } from "node:path";
import { StorageError } from "../../base/errors/balsa-error.ts";
import type { EntryId, SnapshotMetadata } from "../../raft/types.ts";
import { errorCode, makeDirectoryDurably, removeDurably, renameDurably } from "../disk/files.ts";
import type { SnapshotHeader } from "./format.ts";
import type { SnapshotJobs } from "./jobs.ts";

export interface ReadChunk {
  readonly bytes: Uint8Array;
  /** Whether this is the file's last chunk. */
  readonly last: boolean;
}

const filePattern = /^(\d{1,16})-(\d{1,16})\.snap$/;
const receivedPattern = /^(\d{1,16})-(\d{1,16})\.received$/;
const leftoverPattern = /^(making|incoming)-|\.tmp$/;
const retainedFilesMax = 2;
/** The core installs the latest one or none. Older ones only wait for the commit index to pass them. */
const receivedFilesMax = 4;

export class SnapshotDirectory {
  readonly path: string;
  /** The snapshot that the log records, as far as known. It is retained however many newer ones exist. */
  #recorded: EntryId | null = null;
  /** The newest snapshot that this process has taken. The log is told to record it as soon as it has its final name. */
  #adopted: EntryId | null = null;
  /** Snapshots that an earlier process received. The log may start after one of them. */
  #receivedEarlier: readonly EntryId[];
  /** Snapshots that this process has received and not installed, in order of arrival. */
  #arrived: readonly EntryId[] = [];

  private constructor(path: string, receivedEarlier: readonly EntryId[]) {
    this.path = path;
    this.#receivedEarlier = receivedEarlier;
  }

  /** Creates the directory if it is missing, and removes unfinished files. */
  static async open(path: string): Promise<SnapshotDirectory> {
    await makeDirectoryDurably(path);
    await removeUnfinishedSnapshots(path);
    return new SnapshotDirectory(path, await listFiles(path, receivedPattern));
  }

  /** The `.snap` files by index, the newest first. */
  list(): Promise<readonly EntryId[]> {
    return listFiles(this.path, filePattern);
  }

  /** The highest index of a `.snap` or `.received` file; 0 if there is none. The log starts no later. */
  async highestIndex(): Promise<number> {
    const [own] = await this.list();
    const [received] = await listFiles(this.path, receivedPattern);
    return Math.max(own?.index ?? 0, received?.index ?? 0);
  }

  pathOf(id: EntryId): string {
    return join(this.path, `${id.index}-${id.term}.snap`);
  }

  /** The temporary path of a snapshot that this node is writing. */
  temporaryPath(id: EntryId): string {
    return join(this.path, `making-${id.index}-${id.term}`);
  }

  receivedPath(id: EntryId): string {
    return join(this.path, `${id.index}-${id.term}.received`);
  }

  incomingPath(id: EntryId): string {
    return join(this.path, `incoming-${id.index}-${id.term}`);
  }

  /** The newest file that verifies and passes `accepts`, and a description of each newer file that does not verify. */
  async newestValid(
    jobs: SnapshotJobs,
    accepts: (metadata: SnapshotMetadata) => boolean = () => true,
  ): Promise<{ readonly newest: SnapshotHeader | null; readonly damaged: readonly string[] }> {
    const damaged: string[] = [];
    for (const id of await this.list()) {
      const { header, reason } = await jobs.inspectSnapshot(this.pathOf(id));
      if (header === null) damaged.push(`${this.pathOf(id)}: ${reason ?? "damaged"}`);
      else if (accepts(header.metadata)) return { newest: header, damaged };
    }
    return { newest: null, damaged };
  }

  /**
   * Renames the node's own finished, synced snapshot to its final name. Then removes all snapshots except the newest
   * two and the one that the log records. Durable when it resolves.
   */
  async adopt(temporary: string, id: EntryId): Promise<void> {
    await renameDurably(temporary, this.pathOf(id));
    this.#recorded = this.#adopted ?? this.#recorded;
    this.#adopted = id;
    await this.#removeObsolete(id);
  }

  /** Renames a verified, synced snapshot from a leader to its `.received` name. Durable when it resolves. */
  async receive(temporary: string, id: EntryId): Promise<void> {
    await renameDurably(temporary, this.receivedPath(id));
    const isOther = (other: EntryId): boolean => !isSame(other, id);
    this.#receivedEarlier = this.#receivedEarlier.filter(isOther);
    const arrived = [...this.#arrived.filter(isOther), id];
    this.#arrived = arrived.slice(-receivedFilesMax);
    for (const old of arrived.slice(0, -receivedFilesMax)) await removeDurably(this.receivedPath(old));
  }

  /**
   * Call it once the log starts after `id`: a `.received` file becomes a `.snap`. Returns its path. Durable when it
   * resolves.
   */
  async promote(id: EntryId): Promise<string> {
    const received = await listFiles(this.path, receivedPattern);
    if (received.some((other) => isSame(other, id))) await renameDurably(this.receivedPath(id), this.pathOf(id));
    this.#recorded = id;
    this.#adopted = null;
    this.#receivedEarlier = this.#receivedEarlier.filter((other) => !isSame(other, id));
    this.#arrived = this.#arrived.filter((other) => !isSame(other, id));
    await this.#removeObsolete(id);
    return this.pathOf(id);
  }

  /**
   * Called at startup with the snapshot that the log records, if any. Removes the ones that an earlier process
   * received: none is needed now.
   */
  async keepRecorded(id: EntryId | null): Promise<void> {
    this.#recorded = this.#recorded ?? id;
    const stale = this.#receivedEarlier;
    this.#receivedEarlier = [];
    for (const old of stale) await removeDurably(this.receivedPath(old));
  }

  /**
   * Call it once the log durably starts after `index`. It then records a snapshot at or above `index`, and continues
   * none below. If that file is missing, the older ones stay, as the last copies of the data.
   */
  async removeBelow(index: number): Promise<void> {
    const ids = await this.list();
    if (ids.every((id) => id.index < index)) return;
    for (const old of ids) if (old.index < index) await removeDurably(this.pathOf(old));
  }

  /** Removes old snapshots. The state has reached `id`, so the core installs nothing at or below it. */
  async #removeObsolete(id: EntryId): Promise<void> {
    for (const old of (await this.list()).slice(retainedFilesMax)) {
      if (this.#recorded === null || !isSame(old, this.#recorded)) await removeDurably(this.pathOf(old));
    }
    for (const old of await listFiles(this.path, receivedPattern)) {
      if (old.index <= id.index) await removeDurably(this.receivedPath(old));
    }
    this.#arrived = this.#arrived.filter(({ index }) => index > id.index);
  }

  /** The sizes of the `.snap` files, the newest first. A file that is removed meanwhile counts as empty. */
  async sizes(): Promise<readonly number[]> {
    const sizeOf = (id: EntryId): Promise<number> =>
      this.bytesOf(id).catch((cause: unknown) => {
        if (errorCode(cause) === "ENOENT") return 0;
        throw cause;
      });
    return await Promise.all((await this.list()).map(sizeOf));
  }

  async bytesOf(id: EntryId): Promise<number> {
    return (await stat(this.pathOf(id))).size;
  }

  /** Null if the file is gone, or has no bytes at that offset. */
  async readChunk(id: EntryId, offset: number, bytesMax: number): Promise<ReadChunk | null> {
    const path = this.pathOf(id);
    let file: FileHandle;
    try {
      file = await open(path, "r");
    } catch (cause) {
      if (errorCode(cause) === "ENOENT") return null;
      throw new StorageError(`cannot read the snapshot ${path}: ${errorCode(cause)}`, { cause });
    }
    try {
      const { size } = await file.stat();
      if (offset >= size) return null;
      const bytes = new Uint8Array(Math.min(bytesMax, size - offset));
      for (let filled = 0; filled < bytes.length;) {
        const { bytesRead } = await file.read(bytes, filled, bytes.length - filled, offset + filled);
        if (bytesRead === 0) throw new StorageError(`the snapshot ${path} shrank while it was read`);
        filled += bytesRead;
      }
      return { bytes, last: offset + bytes.length === size };
    } finally {
      await file.close();
    }
  }
}

/** No node may be running on this directory of snapshots. */
export async function removeUnfinishedSnapshots(path: string): Promise<void> {
  for (const name of await readdir(path)) if (leftoverPattern.test(name)) await removeDurably(join(path, name));
}

/** By index, the newest first. */
async function listFiles(path: string, pattern: RegExp): Promise<readonly EntryId[]> {
  const ids: EntryId[] = [];
  for (const name of await readdir(path)) {
    const [, index, term] = pattern.exec(name) ?? [];
    if (index !== undefined && term !== undefined) ids.push({ index: Number(index), term: Number(term) });
  }
  return ids.sort((one, other) => other.index - one.index || other.term - one.term);
}

function isSame(one: EntryId, other: EntryId): boolean {
  return one.index === other.index && one.term === other.term;
}
