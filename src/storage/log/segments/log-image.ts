/**
 * @module
 * The in-memory index of the log on disk: its start and end, its terms, and the addresses of its records.
 */

import { addTerm, type TermRuns, truncateTerms } from "../../../raft/log/term-runs.ts";
import type { HardState } from "../../../raft/types.ts";
import { type ChainLink, firstLink, type Run } from "../record.ts";
import { type RecordAddress, RecordAddresses } from "../record-addresses.ts";
import type { LogStart } from "./segment.ts";

/** Changed only by the write in flight. Invariant: start ≤ last. */
export interface LogImage {
  hardState: HardState;
  start: LogStart;
  /** The last entry, or the start if there is none. */
  last: ChainLink;
  terms: TermRuns;
  addresses: RecordAddresses;
}

/** A log with no entries: a new one, or one whose entries are still to be read. */
export function initialImage(
  start: LogStart = { link: firstLink({ index: 0, term: 0, time: 0 }), snapshot: null },
  hardState: HardState = { currentTerm: 0, votedFor: null },
): LogImage {
  return { hardState, start, ...emptyAfter(start.link) };
}

/** The fields of a log that has no entries after `link`. */
export function emptyAfter(link: ChainLink): Pick<LogImage, "last" | "terms" | "addresses"> {
  const { index, term } = link;
  const terms: TermRuns = { startIndex: index, startTerm: term, runs: [], lastIndex: index };
  return { last: link, terms, addresses: new RecordAddresses(index) };
}

/** Adds a record to the end of the log. */
export function addRecord(image: LogImage, { firstIndex, entries, link }: Run, address: RecordAddress): void {
  for (const [offset, [term]] of entries.entries()) addTerm(image.terms, { index: firstIndex + offset, term });
  image.addresses.append(link.index, address);
  image.last = link;
}

/** Drops what follows `link`, which ends a record or is the start. */
export function truncateAfter(image: LogImage, link: ChainLink): void {
  if (link.index < image.last.index) {
    image.addresses.dropFrom(link.index + 1);
    truncateTerms(image.terms, link.index + 1);
  }
  image.last = link;
}
