/**
 * @module
 * The log's segments in order, and access to their records by address.
 */

import { assert } from "../../../base/errors/assert.ts";
import { DamageError } from "../../../base/errors/balsa-error.ts";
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
import type { RecordAddress } from "../record-addresses.ts";
import type { LogImage } from "./log-image.ts";
import { lengthBytes } from "./segment.ts";

/** A segment that may still hold live data. */
export interface Segment {
  /** From 1, without a gap. */
  readonly number: number;
  readonly marker: Buffer;
  /** The file's size. */
  readonly size: number;
  /** The address of its first byte. */
  readonly address: RecordAddress;
  /** The offset after its last write. */
  end: number;
  /** The last entry before this segment. Once the log starts there or later, all earlier segments are obsolete. */
  readonly afterIndex: LogIndex;
}

const numberDigits = 16;
const namePattern = /^(?<number>\d{16})\.segment$/;
/** Enough for the heads of a few records. Most records are read as part of a range instead. */
const bytesPerSingleRead = 4096;

/** LevelDB does not mistake such a name for one of its own files. */
export function segmentName(number: number): string {
  return `${String(number).padStart(numberDigits, "0")}.segment`;
}

/** Null if the name is not that of a segment. */
export function parseSegmentNumber(name: string): number | null {
  const digits = namePattern.exec(name)?.groups?.["number"];
  return digits === undefined ? null : Number(digits);
}

/** The error for a damaged part of the log. Nothing has been changed. */
export function damaged(location: string, fault: string): DamageError {
  return new DamageError(`${location} is damaged: ${fault}`);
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

  /** The address after the last write. */
  get endAddress(): RecordAddress {
    return this.last === null ? 0 : this.last.address + this.last.end;
  }

  /** Reads the record at the address. Checks only its length, version and first index. */
  record(first: LogIndex, address: RecordAddress, window: FileWindow = this.#singleWindow()): Buffer {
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

  /** Verifies that the record follows `previous`, and decodes it. */
  open(previous: ChainPoint, record: Buffer): Run {
    const fault = findFault(previous, record);
    if (fault !== null) throw this.#fault(previous.index + 1, fault);
    return openRecord(record);
  }

  /** The chain hash of the record at the address. The next record verifies it. */
  chainHashAt(first: LogIndex, address: RecordAddress): Uint8Array {
    return chainHashOf(this.record(first, address));
  }

  /** The chain point before the record on disk that starts with `first`. The previous record is then on disk too. */
  pointBefore({ start, addresses }: LogImage, first: LogIndex): ChainPoint {
    if (first - 1 === start.link.index) return start.link;
    const before = addresses.firstOf(first - 1);
    return { index: first - 1, chainHash: this.chainHashAt(before, addresses.addressOf(before)) };
  }

  #singleWindow(): FileWindow {
    return new FileWindow(this.files, { bytesPerRead: bytesPerSingleRead, isReused: false });
  }

  #fault(first: LogIndex, fault: string): DamageError {
    return damaged(this.files.location, describeFault(first, fault));
  }
}
