/**
 * @module
 * The changes of one revision, by the folders of a queue.
 */

/// <reference lib="es2026.collection" />

import { type Folder, folderOf } from "../../../../scripts/prove/apps/revisions.ts";
import type { Change } from "../../../../src/client/index.ts";
import { mainQueue } from "./guarantees.ts";

export class Commit {
  readonly changes: Change[] = [];
  readonly revision: number;
  /** By the cluster's clock. */
  readonly now: number;
  readonly #folders = new Map<string, Folder>();

  constructor(revision: number, now: number) {
    this.revision = revision;
    this.now = now;
  }

  folder(name: string, queue: string = mainQueue): Folder {
    return this.below(`balsa/queue/${queue}/${name}`);
  }

  /** Call it only once the commit has all its changes. */
  below(prefix: string): Folder {
    return this.#folders.getOrInsertComputed(prefix, () => folderOf(this.changes, prefix));
  }
}
