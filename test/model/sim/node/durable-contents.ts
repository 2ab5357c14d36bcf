/**
 * @module
 * The durable contents of a log, tracked write by write for the invariant checkers.
 */

import type { DurablePosition } from "../../../../src/raft/rollback/record.ts";
import type { HardState } from "../../../../src/raft/types.ts";
import { openRecord } from "../../../../src/storage/log/record.ts";
import {
  decodeSegmentHead,
  type LogStart,
  measureSegmentHead,
  measureWrite,
  openWrite,
} from "../../../../src/storage/log/segments/segment.ts";

export class DurableContents {
  hardState: HardState = { currentTerm: 0, votedFor: null };
  /** The entry before the first one. */
  startIndex = 0;
  /** The location of the last write. */
  lastWrite: { readonly name: string; readonly position: number } = { name: "", position: 0 };
  #startTerm = 0;
  #lastIndex = 0;
  /** The terms of the entries above the start, by index. */
  readonly #terms: Map<number, number> = new Map();
  #marker: Buffer = Buffer.alloc(0);

  get durablePosition(): DurablePosition {
    return { term: this.hardState.currentTerm, index: Math.max(this.#lastIndex, this.startIndex) };
  }

  copy(): DurableContents {
    const copy = new DurableContents();
    copy.hardState = this.hardState;
    copy.startIndex = this.startIndex;
    copy.lastWrite = this.lastWrite;
    copy.#startTerm = this.#startTerm;
    copy.#lastIndex = this.#lastIndex;
    for (const [index, term] of this.#terms) copy.#terms.set(index, term);
    copy.#marker = this.#marker;
    return copy;
  }

  /** The term of an entry; null when it is not there. */
  termAt(index: number): number | null {
    return index === this.startIndex ? this.#startTerm : (this.#terms.get(index) ?? null);
  }

  /** Records that the data at `position` in a segment file is synced: a write, or the header and the write after it. */
  note(name: string, position: number, file: Buffer): void {
    let at = position;
    if (position === 0) at = this.#readHeader(file);
    this.lastWrite = { name, position };
    const bytes = measureWrite(this.#marker, at, file.subarray(at));
    if (bytes === null) return;
    const write = openWrite(file.subarray(at, at + bytes));
    // A header is rewritten at startup, and a torn write may follow it.
    if (write === null && position === 0) return;
    if (write === null) throw new Error(`${name} holds no write at ${at}`);
    this.lastWrite = { name, position: at };
    const { hardState, start, after } = write.metadata ?? { hardState: null, start: null, after: null };
    this.hardState = hardState ?? this.hardState;
    if (after !== null) this.#truncate(after.index);
    for (const { record } of write.records) {
      const { firstIndex, entries } = openRecord(record);
      this.#truncate(firstIndex - 1);
      for (const [offset, [term]] of entries.entries()) this.#terms.set(firstIndex + offset, term);
      this.#lastIndex = firstIndex + entries.length - 1;
    }
    if (start !== null) this.#startAt(start);
  }

  /** Reads the segment header and returns its end offset. */
  #readHeader(file: Buffer): number {
    const bytes = measureSegmentHead(file);
    const head = typeof bytes === "number" ? decodeSegmentHead(file.subarray(0, bytes)) : null;
    if (typeof bytes !== "number" || head === null) throw new Error("a segment with its final name has a header");
    this.#marker = head.marker;
    this.hardState = head.hardState;
    this.#truncate(head.after.index);
    this.#startAt(head.start);
    return bytes;
  }

  #truncate(lastIndex: number): void {
    for (let index = this.#lastIndex; index > lastIndex; index -= 1) this.#terms.delete(index);
    this.#lastIndex = lastIndex;
  }

  #startAt({ link }: LogStart): void {
    for (let index = this.startIndex + 1; index <= link.index; index += 1) this.#terms.delete(index);
    this.startIndex = link.index;
    this.#startTerm = link.term;
  }
}
