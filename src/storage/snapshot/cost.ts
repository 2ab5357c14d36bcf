/**
 * @module
 * Estimates the work of writing or installing a snapshot (docs/architecture/storage.md, "Snapshots").
 */

/** Stands for the work that any snapshot takes, such as syncs and a new generation, and for rows not yet in tables. */
const fixedBytes = 16 * 1024 * 1024;

export interface SnapshotContents {
  /** The size of the current values. */
  readonly stateBytes: number;
  readonly historyBytes: number;
  readonly idempotencyBytes: number;
  readonly writeSessionBytes: number;
}

/** In bytes before compression. */
export function estimateSnapshotCost(contents: SnapshotContents): number {
  const { stateBytes, historyBytes, idempotencyBytes, writeSessionBytes } = contents;
  return fixedBytes + stateBytes + historyBytes + idempotencyBytes + writeSessionBytes;
}
