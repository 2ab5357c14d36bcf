import { type Deadlines, deadlinesOf, type StopProgress } from "../../../../src/auto/hand-over/deadlines.ts";

/** The deadlines at a time after the request to stop. Default: a voter with backups and 40 s, which calls `close()`. */
export function deadlinesAfter(elapsedMs: number, given: Partial<StopProgress> = {}): Deadlines {
  const { graceMs, restore } = { graceMs: 40_000, restore: true, ...given };
  return deadlinesOf({
    graceMs,
    restore,
    remainingMs: graceMs === undefined ? null : graceMs - elapsedMs,
    earliestKillMs: null,
    jobsLeftMs: null,
    hasCutJobs: false,
    mayVote: true,
    backupMs: 0,
    finalBackup: restore ? "due" : "none",
    ...given,
  });
}
