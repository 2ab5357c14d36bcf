/**
 * @module
 * Puts writes one behind the other into segments, and begins the next segment when one is full.
 *
 * A segment is made of zeros, ahead of its use: a write that does not change the size of a file needs one sync of its
 * data alone. It gets its number once its head and first write are synced, so a numbered segment is whole.
 */

import type { HardState } from "../../../raft/types.ts";
import type { ChainLink } from "../record.ts";
import type { Address } from "../record-places.ts";
import { encodeSegmentHead, type Facts, type LogStart, newMark, sealWrite } from "./segment.ts";
import { type Segment, type SegmentSet, segmentName } from "./segment-set.ts";

export interface SegmentSizes {
  /** Of the first segment of a log. Each next one is twice as large, up to `bytesMax`, or as large as its first write. */
  readonly firstBytes: number;
  readonly bytesMax: number;
}

export const segmentSizes: SegmentSizes = { firstBytes: 1024 * 1024, bytesMax: 16 * 1024 * 1024 };

/** All that one write changes. */
export interface Change {
  readonly facts: Facts;
  readonly records: readonly Buffer[];
  /** How the log stands after it. */
  readonly hardState: HardState;
  readonly start: LogStart;
  /** What the first record follows. */
  readonly after: ChainLink;
  /** Whether nothing that was written before counts any more. */
  readonly isReset: boolean;
}

/** Of the segment that is made ahead. One that an earlier process has left is written over. */
const spareName = "next";

interface Spare {
  readonly bytes: number;
  /** False when it could not be made: then there is no room ahead of time. */
  readonly isMade: Promise<boolean>;
}

export class SegmentWriter {
  readonly #set: SegmentSet;
  readonly #sizes: SegmentSizes;
  /** Whether the next write begins a segment, whatever room there is. */
  #isClosed: boolean;
  #spare: Spare | null = null;

  constructor(set: SegmentSet, sizes: SegmentSizes, isClosed: boolean) {
    this.#set = set;
    this.#sizes = sizes;
    this.#isClosed = isClosed;
  }

  /** Gives where each record is. Durable when it resolves. */
  async write(change: Change): Promise<readonly Address[]> {
    const { last, files } = this.#set;
    if (last === null || this.#isClosed || change.isReset) return this.#writeIntoNext(change);
    const { bytes, offsets } = sealWrite(last.mark, last.end, change.facts, change.records);
    if (last.end + bytes.length > last.size) return this.#writeIntoNext(change);
    await files.write(segmentName(last.number), last.end, bytes);
    const address = last.address + last.end;
    last.end += bytes.length;
    if (last.end > last.size / 2) this.#prepare(last);
    return offsets.map((offset) => address + offset);
  }

  /** Waits for what is being made ahead. */
  async close(): Promise<void> {
    await this.#spare?.isMade;
  }

  async #writeIntoNext({ records, hardState, start, after }: Change): Promise<readonly Address[]> {
    const { last, files, segments, endAddress: address } = this.#set;
    const mark = newMark();
    const head = encodeSegmentHead({ mark, hardState, start, after, previousEnd: last?.end ?? 0 });
    const write = records.length === 0 ? null : sealWrite(mark, head.length, null, records);
    const bytes = write === null ? head : Buffer.concat([head, write.bytes]);
    const size = await this.#makeSpare(bytes.length);
    await files.write(spareName, 0, bytes);
    const number = (last?.number ?? 0) + 1;
    await files.rename(spareName, segmentName(number));
    segments.push({ number, mark, size, address, end: bytes.length, afterIndex: after.index });
    this.#isClosed = false;
    return (write?.offsets ?? []).map((offset) => address + head.length + offset);
  }

  /** Sees that there is a spare with room for so many bytes; gives its size. */
  async #makeSpare(bytes: number): Promise<number> {
    const ready = this.#spare;
    this.#spare = null;
    if (ready !== null && (await ready.isMade) && ready.bytes >= bytes) return ready.bytes;
    const size = Math.max(bytes, this.#nextBytes(this.#set.last));
    await this.#set.files.create(spareName, size);
    return size;
  }

  /** Makes the next segment while the last one has room: a write that had to wait for it would take many times as long. */
  #prepare(last: Segment): void {
    if (this.#spare !== null) return;
    const bytes = this.#nextBytes(last);
    const isMade = this.#set.files.create(spareName, bytes).then(
      () => true,
      // When it is needed, it is tried again, and what fails then ends the node.
      () => false,
    );
    this.#spare = { bytes, isMade };
  }

  #nextBytes(last: Segment | null): number {
    const { firstBytes, bytesMax } = this.#sizes;
    return last === null ? firstBytes : Math.min(bytesMax, Math.max(firstBytes, 2 * last.size));
  }
}
