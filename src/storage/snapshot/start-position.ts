/**
 * @module
 * The revision and log index at which a restored or recovered cluster starts.
 *
 * Both must be above those of every earlier cluster. A backup cannot tell: it knows nothing of later writes, or of
 * clusters that were restored from it before. So both come from the wall clock, and grow faster than a cluster writes
 * on average (docs/architecture/auto.md, "Revisions after a restore").
 */

import { StartError } from "../../base/errors/balsa-error.ts";
import type { BackupHeader } from "../backup/format.ts";

export interface StartPosition {
  readonly revision: number;
  readonly index: number;
}

const epochMs = Date.UTC(2026, 0, 1);
const writesPerMs = 50;
/** Earlier releases added a hundredth of these values at each restore. */
const atEpoch: StartPosition = { revision: 100_000_000_000_000, index: 1_000_000_000_000 };
/**
 * A lease id is 128 times a log index, and must stay below 2^53. A cluster that starts at this time has 6 * 10^12 entries
 * left. Revisions stay far below 10^15, which clients require.
 */
const endMs = Date.UTC(2066, 0, 1);

/** Valid only for a time that `requireClockAbove` accepts. */
export function startPositionAt(nowMs: number): StartPosition {
  const writes = (nowMs - epochMs) * writesPerMs;
  return { revision: atEpoch.revision + writes, index: atEpoch.index + writes };
}

/** Throws a StartError that shows the clock's time, unless that time yields a position above the backup's. */
export function requireClockAbove(backup: Pick<BackupHeader, "revision" | "appliedIndex">, nowMs: number): void {
  const clock = `a new cluster takes its first revision from this machine's clock, which shows ${timeText(nowMs)}`;
  if (nowMs < epochMs || nowMs >= endMs) throw new StartError(`${clock}. Set the clock: it must be in 2026 to 2065`);
  const lead = Math.max(backup.revision - atEpoch.revision, backup.appliedIndex - atEpoch.index);
  const earliestMs = epochMs + Math.floor(lead / writesPerMs) + 1;
  if (nowMs < earliestMs) {
    const from = earliestMs < endMs ? `before ${timeText(earliestMs)}` : "at any time";
    throw new StartError(
      `${clock}. That is not above the old cluster's revision ${backup.revision} and log index ${backup.appliedIndex} ${from}. ` +
        "If the clock is behind, set it. Otherwise wait, or load a backup into a new cluster with balsa snapshot restore --into",
    );
  }
}

function timeText(timeMs: number): string {
  return new Date(timeMs).toISOString();
}
