/**
 * @module
 * Maps the first index of each log record to its address on disk.
 */

import { assert } from "../../base/errors/assert.ts";
import { countBefore } from "../../kv/rows/sorted.ts";
import type { LogIndex } from "../../raft/types.ts";

/** A byte offset into the concatenation of all live segments, without the unused space at their ends. */
export type RecordAddress = number;

/**
 * The records above the start. Their indexes have no gaps, and their addresses have gaps only where records were
 * replaced. Each record takes 16 bytes here: less than half of the smallest one on disk, and 16 KiB for 64 MiB of full
 * ones.
 */
export class RecordAddresses {
  /** The first index of each record, ascending. */
  #firstIndexes: LogIndex[] = [];
  /** Also ascending, because a replacement is written after what it replaces. */
  #addresses: RecordAddress[] = [];
  #lastIndex: LogIndex;

  constructor(startIndex: LogIndex) {
    this.#lastIndex = startIndex;
  }

  get count(): number {
    return this.#firstIndexes.length;
  }

  /** The address of the first record; null if there is none. */
  get firstAddress(): RecordAddress | null {
    return this.#addresses[0] ?? null;
  }

  /** Adds a record whose last entry is `lastIndex`. */
  append(lastIndex: LogIndex, address: RecordAddress): void {
    assert(lastIndex > this.#lastIndex, "a record holds an entry");
    this.#firstIndexes.push(this.#lastIndex + 1);
    this.#addresses.push(address);
    this.#lastIndex = lastIndex;
  }

  /** Sets the addresses of the records that were just written. The first of them may already be compacted. */
  setLastAddresses(addresses: readonly RecordAddress[]): void {
    const count = Math.min(addresses.length, this.#addresses.length);
    this.#addresses.splice(this.#addresses.length - count, count, ...addresses.slice(addresses.length - count));
  }

  /** The first index of the record that holds the entry. */
  firstOf(index: LogIndex): LogIndex {
    const first = this.#firstIndexes[this.#positionOf(index)];
    assert(first !== undefined && index <= this.#lastIndex, "a record holds every entry above the start");
    return first;
  }

  /** The address of the record that starts with this entry. */
  addressOf(first: LogIndex): RecordAddress {
    const position = this.#positionOf(first);
    const address = this.#addresses[position];
    assert(address !== undefined && this.#firstIndexes[position] === first, "a record begins with the entry");
    return address;
  }

  /** The last record boundary at or below `index`: the log can start only at a boundary. */
  endAtOrBelow(index: LogIndex): LogIndex {
    return index >= this.#lastIndex ? this.#lastIndex : this.firstOf(index + 1) - 1;
  }

  /** Drops the record that begins with `first` and all after it. */
  dropFrom(first: LogIndex): void {
    const position = this.#positionOf(first);
    assert(this.#firstIndexes[position] === first, "whole records are dropped");
    this.#firstIndexes.length = position;
    this.#addresses.length = position;
    this.#lastIndex = first - 1;
  }

  /** Moves the start up to `index`, where a record ends. */
  compact(index: LogIndex): void {
    assert(index === this.endAtOrBelow(index), "whole records are compacted");
    const count = index === this.#lastIndex ? this.#firstIndexes.length : this.#positionOf(index + 1);
    this.#firstIndexes = this.#firstIndexes.slice(count);
    this.#addresses = this.#addresses.slice(count);
  }

  /** The position of the last record that starts at or below `index`; -1 if there is none. */
  #positionOf(index: LogIndex): number {
    return countBefore(this.#firstIndexes, (first) => first <= index) - 1;
  }
}
