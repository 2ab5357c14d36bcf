/**
 * @module
 * Appends writes to segments, and starts the next segment when one is full.
 *
 * Segments are preallocated with zeros: a write that does not change the file's size needs only a data sync. A segment
 * gets its number once its head and first write are synced, so a numbered segment is always valid.
 *
 * While writes are large, segments are sparse instead: writing the zeros would cost more than it saves.
 *
 * The space of a sparse segment is not reserved. Segments are also sparse on a nearly full disk, where the zeros could
 * keep a follower from accepting entries.
 */

import type { HardState } from "../../../raft/types.ts";
import type { ChainLink } from "../record.ts";
import type { RecordAddress } from "../record-addresses.ts";
import { encodeSegmentHead, type LogStart, newMarker, sealWrite, type WriteMetadata } from "./segment.ts";
import { type Segment, type SegmentSet, segmentName } from "./segment-set.ts";

export interface SegmentSizes {
  /**
   * The size of a log's first segment. Each next one is twice as large, up to `bytesMax`, and at least as large as its
   * first write.
   */
  readonly firstBytes: number;
  readonly bytesMax: number;
}

export const segmentSizes: SegmentSizes = { firstBytes: 1024 * 1024, bytesMax: 16 * 1024 * 1024 };

/** All that one write changes. */
export interface SegmentWriteChange {
  readonly metadata: WriteMetadata;
  readonly records: readonly Buffer[];
  /** The log's term, vote and start after the write. */
  readonly hardState: HardState;
  readonly start: LogStart;
  /** The link that the first record follows. */
  readonly after: ChainLink;
  /** Whether the write discards everything before it. */
  readonly isReset: boolean;
}

/** The file name of the preallocated segment. One left by an earlier process is overwritten. */
const spareName = "next";

/** The average write size from which the next segment is sparse. */
const largeWriteBytes = 64 * 1024;

interface Spare {
  readonly bytes: number;
  /** Resolves to false if the preallocation failed. */
  readonly isCreated: Promise<boolean>;
}

export class SegmentWriter {
  readonly #set: SegmentSet;
  readonly #sizes: SegmentSizes;
  /** Whether the next write must start a new segment, even if the last one has free space. */
  #isClosed: boolean;
  #spare: Spare | null = null;
  /** This process's writes to the last segment, and their total size. */
  #written = { count: 0, bytes: 0 };

  constructor(set: SegmentSet, sizes: SegmentSizes, isClosed: boolean) {
    this.#set = set;
    this.#sizes = sizes;
    this.#isClosed = isClosed;
  }

  /** Returns the address of each record. Durable when it resolves. */
  async write(change: SegmentWriteChange): Promise<readonly RecordAddress[]> {
    const { last, files } = this.#set;
    if (last === null || this.#isClosed || change.isReset) return this.#writeIntoNext(change);
    const { bytes, offsets } = sealWrite(last.marker, last.end, change.metadata, change.records);
    if (last.end + bytes.length > last.size) return this.#writeIntoNext(change);
    await files.write(segmentName(last.number), last.end, bytes);
    const address = last.address + last.end;
    last.end += bytes.length;
    this.#written.count += 1;
    this.#written.bytes += bytes.length;
    if (last.end > last.size / 2) this.#preallocate(last);
    return offsets.map((offset) => address + offset);
  }

  /** Waits for a running preallocation. */
  async close(): Promise<void> {
    await this.#spare?.isCreated;
  }

  async #writeIntoNext({ records, hardState, start, after }: SegmentWriteChange): Promise<readonly RecordAddress[]> {
    const { last, files, segments, endAddress: address } = this.#set;
    const marker = newMarker();
    const head = encodeSegmentHead({ marker, hardState, start, after, previousEnd: last?.end ?? 0 });
    const write = records.length === 0 ? null : sealWrite(marker, head.length, null, records);
    const bytes = write === null ? head : Buffer.concat([head, write.bytes]);
    const size = await this.#ensureSpare(bytes.length);
    await files.write(spareName, 0, bytes);
    const number = (last?.number ?? 0) + 1;
    await files.rename(spareName, segmentName(number));
    segments.push({ number, marker, size, address, end: bytes.length, afterIndex: after.index });
    this.#isClosed = false;
    this.#written = { count: 1, bytes: bytes.length };
    return (write?.offsets ?? []).map((offset) => address + head.length + offset);
  }

  /** Ensures a spare segment of at least `bytes`, and returns its size. */
  async #ensureSpare(bytes: number): Promise<number> {
    const ready = this.#spare;
    this.#spare = null;
    if (ready !== null && (await ready.isCreated) && ready.bytes >= bytes) return ready.bytes;
    const size = Math.max(bytes, this.#nextBytes(this.#set.last));
    await this.#createSpare(size);
    return size;
  }

  /**
   * Preallocates the next segment before the last one is full: a write that waited for it would take many times longer.
   */
  #preallocate(last: Segment): void {
    if (this.#spare !== null) return;
    const bytes = this.#nextBytes(last);
    const isCreated = this.#createSpare(bytes).then(
      () => true,
      // It is retried when the segment is needed. A failure then stops the node.
      () => false,
    );
    this.#spare = { bytes, isCreated };
  }

  #createSpare(bytes: number): Promise<void> {
    const isSparse = this.#written.bytes > this.#written.count * largeWriteBytes;
    return this.#set.files.create(spareName, bytes, isSparse);
  }

  #nextBytes(last: Segment | null): number {
    const { firstBytes, bytesMax } = this.#sizes;
    return last === null ? firstBytes : Math.min(bytesMax, Math.max(firstBytes, 2 * last.size));
  }
}
