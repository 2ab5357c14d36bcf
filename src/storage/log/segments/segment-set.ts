/**
 * @module
 * The segments of a log in order, and where what they hold is found.
 */

import { assert } from "../../../base/errors/assert.ts";
import { StorageError } from "../../../base/errors/balsa-error.ts";
import type { LogIndex } from "../../../raft/types.ts";
import { FileWindow, type LogFiles } from "../log-files.ts";
import {
  type ChainPoint,
  chainHashOf,
  describeFault,
  findFault,
  findFaultAlone,
  openRecord,
  type Run,
} from "../record.ts";
import type { Address } from "../record-places.ts";
import { lengthBytes } from "./segment.ts";

/** One segment of which something may still count. */
export interface Segment {
  /** From 1, without a gap. */
  readonly number: number;
  readonly mark: Buffer;
  /** Of the file. */
  readonly size: number;
  /** Where its first byte stands among those of all segments. */
  readonly address: Address;
  /** Behind its last write. */
  end: number;
  /** The last entry before it. Once the log starts there or later, no segment before this one counts. */
  readonly afterIndex: LogIndex;
}

const numberDigits = 16;
const namePattern = /^(?<number>\d{16})\.segment$/;
/** A few records' heads; a record is mostly read with what follows it. */
const bytesPerSingleRead = 4096;

/** LevelDB takes no file of such a name for one of its own. */
export function segmentName(number: number): string {
  return `${String(number).padStart(numberDigits, "0")}.segment`;
}

/** Null when it is no segment. */
export function segmentNumberOf(name: string): number | null {
  const digits = namePattern.exec(name)?.groups?.["number"];
  return digits === undefined ? null : Number(digits);
}

/** What to throw when a part of the log is not what was written. Nothing has been changed. */
export function damaged(place: string, fault: string): StorageError {
  return new StorageError(`${place} is damaged: ${fault}`);
}

export class SegmentSet {
  readonly files: LogFiles;
  /** Ascending; the last one is written to. */
  readonly segments: Segment[] = [];

  constructor(files: LogFiles) {
    this.files = files;
  }

  get last(): Segment | null {
    return this.segments.at(-1) ?? null;
  }

  /** Behind the last write. */
  get endAddress(): Address {
    return this.last === null ? 0 : this.last.address + this.last.end;
  }

  /** The record at the address, alone: of what it says, nothing is verified but its first index. */
  record(first: LogIndex, address: Address, window: FileWindow = this.#singleWindow()): Buffer {
    const segment = this.segments.findLast((one) => one.address <= address);
    assert(segment !== undefined, "a record lies in a segment");
    const name = segmentName(segment.number);
    const position = address - segment.address;
    const length = window.view(name, position, lengthBytes);
    const bytes = length.length < lengthBytes ? 0 : length.readUInt32BE(0);
    const isInside = bytes > 0 && position + lengthBytes + bytes <= segment.end;
    if (!isInside) throw this.#fault(first, "its length is not what was written");
    const record = window.view(name, position + lengthBytes, bytes);
    const fault = findFaultAlone(first, record);
    if (fault !== null) throw this.#fault(first, fault);
    return record;
  }

  /** What the record says, which has to follow `previous`. */
  open(previous: ChainPoint, record: Buffer): Run {
    const fault = findFault(previous, record);
    if (fault !== null) throw this.#fault(previous.index + 1, fault);
    return openRecord(record);
  }

  /** The chain hash of the record at the address: verified by what follows it. */
  chainHashAt(first: LogIndex, address: Address): Uint8Array {
    return chainHashOf(this.record(first, address));
  }

  #singleWindow(): FileWindow {
    return new FileWindow(this.files, { bytesPerRead: bytesPerSingleRead, isReused: false });
  }

  #fault(first: LogIndex, fault: string): StorageError {
    return damaged(this.files.place, describeFault(first, fault));
  }
}
