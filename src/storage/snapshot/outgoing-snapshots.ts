/**
 * @module
 * Reads snapshots for followers, and notices when a file is missing or damaged.
 *
 * The receiver verifies every snapshot, so a first transfer needs no check here. A follower that needs a snapshot again after
 * its last chunk has probably rejected it: the file is verified before it is sent again.
 */

import type { EntryId, NodeId } from "../../raft/types.ts";
import { jobsForSnapshot, type SnapshotJobs } from "./jobs.ts";
import type { ReadChunk, SnapshotDirectory } from "./snapshot-directory.ts";

export interface ChunkRequest {
  readonly to: NodeId;
  readonly id: EntryId;
  readonly offset: number;
  readonly bytesMax: number;
}

/** The transfer state of one snapshot file. */
interface SentFile {
  readonly path: string;
  /** The followers that were sent its last chunk since they last started it. */
  readonly sentTo: Set<NodeId>;
  /** Null unless a verification is running. */
  verification: Promise<void> | null;
  isUnusable: boolean;
}

export class OutgoingSnapshots {
  readonly #directory: SnapshotDirectory;
  readonly #jobs: SnapshotJobs;
  readonly #warn: (message: string) => void;
  /** By path. */
  readonly #files = new Map<string, SentFile>();

  constructor(directory: SnapshotDirectory, jobs: SnapshotJobs, warn: (message: string) => void) {
    this.#directory = directory;
    this.#jobs = jobs;
    this.#warn = warn;
  }

  /** Null if the file is missing or damaged. */
  async read({ to, id, offset, bytesMax }: ChunkRequest): Promise<ReadChunk | null> {
    const path = this.#directory.pathOf(id);
    const file = this.#files.getOrInsertComputed(path, () => ({
      path,
      sentTo: new Set(),
      verification: null,
      isUnusable: false,
    }));
    if (offset === 0 && file.sentTo.delete(to) && !file.isUnusable) file.verification ??= this.#verify(file, id);
    if (offset === 0) await file.verification;
    if (file.isUnusable) return null;
    const chunk = await this.#directory.readChunk(id, offset, bytesMax);
    if (chunk === null) this.#markUnusable(file, "it is missing or cut off");
    else if (chunk.last) file.sentTo.add(to);
    return chunk;
  }

  /** Call it when a new snapshot is in place: it may have replaced an unusable file of the same name. */
  reset(): void {
    this.#files.clear();
  }

  async #verify(file: SentFile, id: EntryId): Promise<void> {
    const { header, reason } = await (await jobsForSnapshot(file.path, this.#jobs)).inspectSnapshot(file.path);
    file.verification = null;
    const isExpected = header?.metadata.lastIncludedIndex === id.index && header.metadata.lastIncludedTerm === id.term;
    if (!isExpected) this.#markUnusable(file, reason ?? "it contains another snapshot");
  }

  #markUnusable(file: SentFile, reason: string): void {
    if (!file.isUnusable) this.#warn(`the snapshot ${file.path} cannot be sent, and a new one replaces it: ${reason}`);
    file.isUnusable = true;
  }
}
