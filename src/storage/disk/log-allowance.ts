/**
 * @module
 * How long a snapshot may be put off, and what that asks of the disk (docs/architecture/snapshots.md, "When one is made").
 */

const mebibyte = 1024 * 1024;

/** Bounds what a start verifies, and what a new member replays. */
const allowanceBytesMax = 512 * mebibyte;
/** A start verifies each record by itself, and a lone writer makes one a put. About as many fill 64 MiB. */
const allowanceRecordsMax = 200_000;
/** What comes with a log of this size fits the rest of the reserve. */
const shortLogBytes = 64 * mebibyte;
/** A put leaves its value as the current record and in the history, beside the one that it replaced. */
const stateBytesPerLogByte = 3;

export interface Stored {
  /** Of the present values. */
  readonly stateBytes: number;
  readonly historyBytes: number;
  readonly logBytes: number;
  readonly logRecords: number;
}

/**
 * How large a log may grow before a snapshot is worth its cost. A snapshot reads the present values and the history,
 * however small it is once deflated. So the log may be as large as the history, or half as large as both.
 *
 * `spareBytes`: what the disk has beyond its reserve. As that shrinks, the snapshot comes before writes are refused.
 */
export function logAllowanceOf({ stateBytes, historyBytes, logRecords }: Stored, spareBytes: number): number {
  if (logRecords > allowanceRecordsMax) return 0;
  const worthBytes = Math.max(historyBytes, (stateBytes + historyBytes) / 2);
  return Math.max(0, Math.floor(Math.min(worthBytes, allowanceBytesMax, spareBytes / stateBytesPerLogByte)));
}

/** How much larger the next snapshot may be because the log is long. */
export function deferredBytesOf({ stateBytes, historyBytes, logBytes }: Stored): number {
  return Math.min(stateBytes + historyBytes, stateBytesPerLogByte * Math.max(0, logBytes - shortLogBytes));
}
