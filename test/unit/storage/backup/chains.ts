/**
 * @module
 * Saves backups and change files of a state, and folds them.
 */

import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect } from "chai";
import type { PlainMetadataItem } from "../../../../src/kv/metadata.ts";
import type { ReadView } from "../../../../src/kv/state-view.ts";
import { readBackup } from "../../../../src/storage/backup/backup-file.ts";
import { changesBytesMax } from "../../../../src/storage/backup/changes-format.ts";
import { type ChangesSource, encodeChanges } from "../../../../src/storage/backup/changes-writer.ts";
import { backupChunks } from "../../../../src/storage/backup/chunks.ts";
import { type FoldInput, type FoldResult, foldBackup } from "../../../../src/storage/backup/fold.ts";
import type { BackupKey, BackupLease } from "../../../../src/storage/backup/format.ts";

export const clusterId = "cluster";
export const source: ChangesSource = {
  clusterId,
  sinceAppliedMs: 0,
  bytesMax: changesBytesMax,
  pause: () => Promise.resolve(),
};

export interface Position {
  readonly index: number;
  readonly revision: number;
}

export type Saved = FoldInput & Position;

/** The files of one test. Its methods close the view that they get. */
export class Files {
  readonly directory: string;
  readonly output: string;
  readonly work: string;
  #count = 0;

  constructor(directory: string) {
    this.directory = directory;
    this.output = join(directory, "output");
    this.work = join(directory, "work");
  }

  async write(bytes: Uint8Array | AsyncIterable<Uint8Array> | Iterable<Uint8Array>): Promise<string> {
    const path = join(this.directory, `file-${this.#count++}`);
    await writeFile(path, bytes);
    return path;
  }

  async backup(view: ReadView, withTokens = true): Promise<Saved> {
    const path = await this.write(backupChunks(view, { clusterId, withTokens }));
    await view.close();
    return { path, clusterId, index: view.appliedIndex, revision: view.revision };
  }

  async changes(view: ReadView, after: Position, withTokens = true): Promise<Saved> {
    const request = { afterIndex: after.index, afterRevision: after.revision, withTokens };
    const result = await encodeChanges(view, request, source);
    await view.close();
    if (result.kind !== "file") expect.fail(`the result is ${result.kind}`);
    return { path: await this.write(result.bytes), clusterId, index: result.index, revision: result.revision };
  }

  fold(base: FoldInput, changes: readonly FoldInput[]): Promise<FoldResult> {
    return foldBackup({ base, changes, output: this.output, work: this.work });
  }
}

export interface Content {
  readonly revision: number;
  readonly appliedIndex: number;
  readonly keepsTtls: true | undefined;
  readonly keys: readonly BackupKey[];
  readonly leases: readonly BackupLease[];
  readonly metadata: readonly PlainMetadataItem[];
}

export async function contentOf(path: string): Promise<Content> {
  const keys: BackupKey[] = [];
  const leases: BackupLease[] = [];
  const metadata: PlainMetadataItem[] = [];
  const { revision, appliedIndex, keepsTtls } = await readBackup(path, (block) => {
    if (block.kind === "keys") keys.push(...block.keys);
    else if (block.kind === "leases") leases.push(...block.leases);
    else metadata.push(...block.settings);
  });
  return { revision, appliedIndex, keepsTtls, keys, leases, metadata };
}
