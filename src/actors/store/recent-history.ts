/**
 * @module
 * Remembers where the newest `shortHistoryBytes` of the history start, so that one command can compact up to there.
 * Finding that revision on disk would take a read of all older chunks.
 */

import type { StateMeta } from "../../kv/rows/meta.ts";
import { shortHistoryBytes } from "../protocol/raft-store.ts";

const markBytes = shortHistoryBytes / 32;

export class RecentHistory {
  /** One per `markBytes`, oldest first. */
  readonly #marks: { readonly revision: number; readonly addedBytes: number }[] = [];
  /** A lower bound: a trim hides what its batch adds. */
  #addedBytes = 0;
  #historyBytes: number;

  constructor({ historyBytes }: StateMeta) {
    this.#historyBytes = historyBytes;
  }

  /** At least `shortHistoryBytes` were added after this revision; 0 if none is known. */
  get startRevision(): number {
    return this.#isOld(0) ? (this.#marks[0]?.revision ?? 0) : 0;
  }

  update({ revision, historyBytes }: StateMeta): void {
    this.#addedBytes += Math.max(0, historyBytes - this.#historyBytes);
    this.#historyBytes = historyBytes;
    if (this.#addedBytes - (this.#marks.at(-1)?.addedBytes ?? 0) < markBytes) return;
    this.#marks.push({ revision, addedBytes: this.#addedBytes });
    while (this.#isOld(1)) this.#marks.shift();
  }

  #isOld(position: number): boolean {
    const mark = this.#marks[position];
    return mark !== undefined && this.#addedBytes - mark.addedBytes >= shortHistoryBytes;
  }
}
