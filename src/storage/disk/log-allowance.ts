/**
 * @module
 * How long a snapshot may be deferred, and how much disk space that needs (docs/architecture/storage.md, "When one is
 * made").
 *
 * Deferring it costs a longer log, which each start verifies and a rebuilt state replays.
 */

const mebibyte = 1024 * 1024;

/** Bounds how much log a node verifies at startup, and how much a new member replays. */
const allowanceBytesMax = 512 * mebibyte;
/**
 * Startup verifies each record separately, and a single writer produces one record per put. This many fill about 64
 * MiB.
 */
const allowanceRecordsMax = 200_000;
/** The state written by a log of this size fits into the rest of the reserve. */
const shortLogBytes = 64 * mebibyte;
/** A put stores its value as the current record and in the history, next to the value that it replaced. */
const stateBytesPerLogByte = 3;

export interface StoredSizes {
  /** The size of the current values. */
  readonly stateBytes: number;
  readonly historyBytes: number;
  readonly logBytes: number;
  readonly logRecords: number;
}

/**
 * How large the log may grow before a snapshot is worth its cost. A snapshot reads the current values and the history,
 * however well they compress. So the log may be as large as the history, or half as large as both together.
 *
 * `spareBytes` is the free space beyond the reserve. As it shrinks, the snapshot comes earlier, before writes are
 * rejected. The allowance ends at `allowanceBytesMax`, at `allowanceRecordsMax`, or at a third of the spare space,
 * whichever comes first.
 */
export function logAllowanceOf({ stateBytes, historyBytes, logRecords }: StoredSizes, spareBytes: number): number {
  if (logRecords > allowanceRecordsMax) return 0;
  const breakEvenBytes = Math.max(historyBytes, (stateBytes + historyBytes) / 2);
  return Math.max(0, Math.floor(Math.min(breakEvenBytes, allowanceBytesMax, spareBytes / stateBytesPerLogByte)));
}

/** How much larger the next snapshot may be because the log is long. */
export function deferredBytesOf({ stateBytes, historyBytes, logBytes }: StoredSizes): number {
  return Math.min(stateBytes + historyBytes, stateBytesPerLogByte * Math.max(0, logBytes - shortLogBytes));
}
