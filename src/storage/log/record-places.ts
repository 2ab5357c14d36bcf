/**
 * @module
 * Where the records of the log begin, in the log and on disk.
 */

import { assert } from "../../base/errors/assert.ts";
import type { LogIndex } from "../../raft/types.ts";

/** Counts the bytes of all segments in use, one behind the other, without what lies unused at their ends. */
export type Address = number;

/**
 * The records above the start, which follow each other without a gap. So do their addresses, except for what was
 * replaced. Each takes 16 bytes here. That is less than half of what the smallest one takes on disk, and 16 KiB for 64 MiB
 * of full ones.
 */
export class RecordPlaces {
  /** The first index of each, ascending. */
  #firsts: LogIndex[] = [];
  /** Ascending too: what replaces is written later. */
  #addresses: Address[] = [];
  #lastIndex: LogIndex;

  constructor(startIndex: LogIndex) {
    this.#lastIndex = startIndex;
  }

  get count(): number {
    return this.#firsts.length;
  }

  /** Of the first record; null when there is none. */
  get firstAddress(): Address | null {
    return this.#addresses[0] ?? null;
  }

  /** The record after the last one, with its entries up to `lastIndex`. */
  append(lastIndex: LogIndex, address: Address): void {
    assert(lastIndex > this.#lastIndex, "a record holds an entry");
    this.#firsts.push(this.#lastIndex + 1);
    this.#addresses.push(address);
    this.#lastIndex = lastIndex;
  }

  /** The last records written are at these addresses. The first ones of them may be compacted already. */
  settle(addresses: readonly Address[]): void {
    const count = Math.min(addresses.length, this.#addresses.length);
    this.#addresses.splice(this.#addresses.length - count, count, ...addresses.slice(addresses.length - count));
  }

  /** The first index of the record that holds the entry. */
  firstOf(index: LogIndex): LogIndex {
    const first = this.#firsts[this.#positionOf(index)];
    assert(first !== undefined && index <= this.#lastIndex, "a record holds every entry above the start");
    return first;
  }

  /** Of the record that begins with this entry. */
  addressOf(first: LogIndex): Address {
    const position = this.#positionOf(first);
    const address = this.#addresses[position];
    assert(address !== undefined && this.#firsts[position] === first, "a record begins with the entry");
    return address;
  }

  /** Where the log can start, at or below `index`: where a record ends. */
  endAtOrBelow(index: LogIndex): LogIndex {
    return index >= this.#lastIndex ? this.#lastIndex : this.firstOf(index + 1) - 1;
  }

  /** Drops the record that begins with `first` and all after it. */
  dropFrom(first: LogIndex): void {
    const position = this.#positionOf(first);
    assert(this.#firsts[position] === first, "whole records are dropped");
    this.#firsts.length = position;
    this.#addresses.length = position;
    this.#lastIndex = first - 1;
  }

  /** Moves the start up to `index`, where a record ends. */
  compact(index: LogIndex): void {
    assert(index === this.endAtOrBelow(index), "whole records are compacted");
    const count = index === this.#lastIndex ? this.#firsts.length : this.#positionOf(index + 1);
    this.#firsts = this.#firsts.slice(count);
    this.#addresses = this.#addresses.slice(count);
  }

  /** Of the last record that begins at or below `index`; -1 when none does. */
  #positionOf(index: LogIndex): number {
    let from = 0;
    let to = this.#firsts.length;
    while (from < to) {
      const middle = (from + to) >>> 1;
      if ((this.#firsts[middle] ?? 0) <= index) from = middle + 1;
      else to = middle;
    }
    return from - 1;
  }
}
