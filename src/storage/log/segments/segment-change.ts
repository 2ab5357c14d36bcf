/**
 * @module
 * Turns a list of operations into one segment write: metadata changes and records.
 *
 * Each append becomes one or more records of its own. If an append replaces part of a record, the entries that stay are
 * written again as a new record, with their contents unchanged.
 *
 * The entries of a record share one header and one hash.
 */

import { assert, unreachable } from "../../../base/errors/assert.ts";
import { compactTerms } from "../../../raft/log/term-runs.ts";
import type { HardState, LogIndex, SnapshotMetadata } from "../../../raft/types.ts";
import type { PackedEntry } from "../../format/entries.ts";
import type { LogOperation } from "../log-storage.ts";
import { type ChainLink, firstLink, linkOf, openRecord, type Run, sealRecord, splitRun } from "../record.ts";
import { addRecord, initialImage, type LogImage, truncateAfter } from "./log-image.ts";
import type { LogStart } from "./segment.ts";
import type { SegmentSet } from "./segment-set.ts";
import type { SegmentWriteChange } from "./segment-writer.ts";

type Append = LogOperation & { readonly kind: "append" };

/** The address of a record that is not written yet. */
const noAddress = Number.POSITIVE_INFINITY;

export class SegmentChange {
  readonly #image: LogImage;
  readonly #set: SegmentSet;
  readonly #startBefore: LogStart;
  readonly #hardStateBefore: HardState;
  readonly #lastBefore: ChainLink;
  /** The records to be written, in order, by first index. */
  readonly #records = new Map<LogIndex, Buffer>();
  /** The link that the new records follow: an entry on disk, or the log's start. */
  #after: ChainLink;
  #isReset = false;

  /** Advances `image` to the log's state after the write. `set` holds the segments as they were before it. */
  constructor(image: LogImage, set: SegmentSet) {
    this.#image = image;
    this.#set = set;
    this.#startBefore = image.start;
    this.#hardStateBefore = image.hardState;
    this.#lastBefore = image.last;
    this.#after = image.last;
  }

  apply(operation: LogOperation): void {
    switch (operation.kind) {
      case "append":
        return this.#append(operation);
      case "compact":
        return this.#compact(operation.index, operation.snapshot);
      case "reset":
        return this.#reset(operation.snapshot);
      case "recordSnapshot":
        return this.#recordSnapshot(operation.snapshot);
      default:
        return unreachable(operation);
    }
  }

  /** The combined change of all operations; null if they change nothing. */
  finish(): SegmentWriteChange | null {
    const { hardState, start } = this.#image;
    const before = this.#hardStateBefore;
    const isSameState = hardState.currentTerm === before.currentTerm && hardState.votedFor === before.votedFor;
    const metadata = {
      hardState: isSameState ? null : hardState,
      start: start === this.#startBefore ? null : start,
      after: this.#after === this.#lastBefore ? null : this.#after,
    };
    const records = [...this.#records.values()];
    if (isSameState && metadata.start === null && metadata.after === null && records.length === 0) return null;
    return { metadata, records, hardState, start, after: this.#after, isReset: this.#isReset };
  }

  #append({ firstIndex, entries, hardState, term, lastIndex }: Append): void {
    const image = this.#image;
    if (hardState !== null) {
      assert(hardState.currentTerm >= image.hardState.currentTerm, "the current term never falls (Figure 2)");
      image.hardState = hardState;
    }
    if (entries.length > 0) {
      assert(firstIndex > image.start.link.index, "what is compacted is never replaced");
      assert(firstIndex <= image.last.index + 1, "the log has no gaps");
      if (firstIndex <= image.last.index) this.#truncate(firstIndex);
    }
    for (const run of splitRun(entries)) this.#putRecord(run);
    assert(image.last.index === lastIndex && image.last.term === term, "the core and the log agree on the last entry");
  }

  /** Adds a record with these entries to the end of the log. */
  #putRecord(entries: readonly PackedEntry[]): void {
    const { last } = this.#image;
    const firstIndex = last.index + 1;
    const record = sealRecord(last, entries);
    addRecord(this.#image, { firstIndex, entries, link: linkOf(record, entries) }, noAddress);
    this.#records.set(firstIndex, record);
  }

  /** Drops the entries from `fromIndex` on. */
  #truncate(fromIndex: LogIndex): void {
    const first = this.#image.addresses.firstOf(fromIndex);
    const retained = fromIndex === first ? [] : this.#runAt(first).entries.slice(0, fromIndex - first);
    const link = this.#linkAt(first - 1);
    for (const put of this.#records.keys()) if (put >= first) this.#records.delete(put);
    if (link.index < this.#after.index) this.#after = link;
    truncateAfter(this.#image, link);
    if (retained.length > 0) this.#putRecord(retained);
  }

  #compact(index: LogIndex, snapshot: SnapshotMetadata): void {
    this.#recordSnapshot(snapshot);
    const image = this.#image;
    if (index <= image.start.link.index) return;
    assert(index <= image.last.index, "only entries that are there are compacted");
    assert(index <= snapshot.lastIncludedIndex, "a snapshot covers what is compacted (§7)");
    const end = image.addresses.endAtOrBelow(index);
    if (end === image.start.link.index) return;
    const link = this.#linkAt(end);
    image.start = { ...image.start, link: { ...link, chainHash: Buffer.from(link.chainHash) } };
    compactTerms(image.terms, end);
    image.addresses.compact(end);
  }

  #reset(snapshot: SnapshotMetadata): void {
    const { lastIncludedIndex: index, lastIncludedTerm: term, lastIncludedTime: time } = snapshot;
    const link = firstLink({ index, term, time });
    Object.assign(this.#image, initialImage({ link, snapshot }, this.#image.hardState));
    this.#records.clear();
    this.#after = link;
    this.#isReset = true;
  }

  #recordSnapshot(snapshot: SnapshotMetadata): void {
    const recordedIndex = this.#image.start.snapshot?.lastIncludedIndex ?? 0;
    if (snapshot.lastIncludedIndex > recordedIndex) this.#image.start = { ...this.#image.start, snapshot };
  }

  /** The link of the last entry of a record, or of the start. */
  #linkAt(index: LogIndex): ChainLink {
    const { start, last, addresses } = this.#image;
    if (index === start.link.index) return start.link;
    return index === last.index ? last : this.#runAt(addresses.firstOf(index)).link;
  }

  /** Decodes the record that starts with `first`. */
  #runAt(first: LogIndex): Run {
    const put = this.#records.get(first);
    if (put !== undefined) return openRecord(put);
    return this.#set.open(
      this.#set.pointBefore(this.#image, first),
      this.#set.record(first, this.#image.addresses.addressOf(first)),
    );
  }
}
