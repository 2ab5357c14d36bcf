/**
 * @module
 * Faults to plant in the shipped code, to show that the simulation of fleets would notice them.
 */

import { type SeededBug, withBug } from "../deploys/planted.ts";
import type { Invariant } from "./ledger.ts";
import { ampleBytes, type FleetsPlan } from "./plan.ts";
import { simulateFleets } from "./simulation.ts";

export interface FleetsBug extends SeededBug {
  /** The check that has to find it, without the help of the others. */
  readonly only: Invariant;
  /** Narrows the search to runs that can show it. */
  readonly plan: Partial<FleetsPlan>;
}

const auto = "src/auto";
const healthy = {
  faultRate: 0,
  isLocked: false,
  hasSkew: false,
  uploadMs: 100,
  dataMegabytes: 1,
  ignoresDeletions: false,
  recentBytes: 0,
} as const;
const one = { ...healthy, replicas: 1, hasFixedList: false, graceMs: 30_000 } as const;
const three = { ...one, replicas: 3, expect: 3 } as const;
const neverCloses = { ...one, hasGrace: true, endings: ["ignore"], stories: ["redeploy"] } as const;
const lateUploads = { faults: ["late"], faultRate: 1, graceMs: 60_000, endings: ["close"] } as const;
/** A founding waits for a process that uploads, so a backup is late only if it arrives after the kill. */
const orphanedUploads = { ...lateUploads, graceMs: 2_000 } as const;
const eachMinute = { everyMs: 86_400_000, hasInterval: false, recentBytes: ampleBytes } as const;
const often = { everyMs: 5_000, hasInterval: true, keep: 1 } as const;

export const fleetsBugs: readonly FleetsBug[] = [
  {
    name: "a laptop's run outranks production",
    file: `${auto}/decide/backup-name`,
    text: 'isAlone ? "-alone" : ""',
    replacement: '""',
    only: "separate series",
    plan: { ...one, stories: ["laptop"] },
    seed: 2,
  },
  {
    name: "a single instance is replaced while it runs",
    file: `${auto}/backups/saving`,
    text: "config.restore && !locked && member !== null",
    replacement: "false",
    only: "no running cluster is replaced",
    plan: { ...one, hasFixedList: true, everyMs: 86_400_000, hasInterval: true, stories: ["overlap"] },
    seed: 6,
  },
  {
    name: "brief errors count as a lock",
    file: `${auto}/backups/files`,
    text: "undeletedMax = 30",
    replacement: "undeletedMax = 1",
    only: "no running cluster is replaced",
    plan: { ...one, everyMs: 86_400_000, hasInterval: true, stories: ["staging"] },
    seed: 6,
  },
  {
    name: "two foundings do not see each other",
    file: `${auto}/backups/restoring`,
    text: "founding.fingerprint === lineage?.restore?.fingerprint",
    replacement: "true",
    only: "no running cluster is replaced",
    plan: { ...one, bootMs: 2_000, stories: ["race"] },
    seed: 69,
  },
  {
    name: "a promoted standby saves no final backup",
    file: `${auto}/loop/views`,
    text: "{ isHandedOver, isCopy",
    replacement: "{ isHandedOver: isHandedOver || arguments[0].node?.isStandby === true, isCopy",
    only: "a final backup is saved",
    plan: { ...three, replicas: 6, standbys: 5, endings: ["signal"], stories: ["redeploy"] },
    seed: 16,
  },
  {
    name: "a failed upload is not repeated",
    file: `${auto}/backups/attempts`,
    text: "nowMs >= deadlineMs",
    replacement: "true",
    only: "a final backup is saved",
    plan: { ...one, faults: ["down"], faultRate: 1, stories: ["redeploy"] },
    seed: 1,
  },
  {
    name: "a failed upload deletes the last copy",
    file: `${auto}/hand-over/ending`,
    text: '|| backup === "failed"',
    replacement: "",
    only: "the last copy stays",
    plan: { ...one, hasGrace: true, graceMs: 5_000, faults: ["down"], faultRate: 1, stories: ["redeploy"] },
    seed: 48,
  },
  {
    name: "an old directory resumes after a restore",
    file: `${auto}/backups/starting`,
    text: "successor = member.blockingSuccessor",
    replacement: "successor = undefined",
    only: "old disks serve no old data",
    plan: { ...one, stories: ["rollback"] },
    seed: 2,
  },
  {
    name: "a late backup is pruned",
    file: `${auto}/backups/history/descent`,
    text: "!isIncluded(backup, owner)",
    replacement: "false",
    only: "pruning loses nothing",
    plan: {
      ...one,
      ...orphanedUploads,
      everyMs: 5_000,
      hasInterval: true,
      keep: 1,
      stories: ["overlap", "absentVoter"],
    },
    seed: 1,
  },
  {
    name: "a late backup goes unnoticed",
    file: `${auto}/backups/saving`,
    text: "!saving.reported.has(name)",
    replacement: "false",
    only: "no silent loss",
    plan: { ...one, ...orphanedUploads, stories: ["overlap"] },
    seed: 41,
  },
  {
    name: "a crash loop prunes the history",
    file: `${auto}/backups/history/retention`,
    text: "distanceMs >= everyMs",
    replacement: "true",
    only: "restarts keep the history",
    plan: { ...one, everyMs: 86_400_000, hasInterval: true, keep: 2, stories: ["crashLoop"] },
    seed: 1,
  },
  {
    name: "a changed secret skips the wait for uploads",
    file: `${auto}/backups/restoring`,
    text: "if (obstacleInList(situation) !== null ||",
    replacement: "if (false ||",
    only: "uploads get their time",
    plan: { ...one, stories: ["changedSecret"] },
    seed: 12,
  },
  {
    name: "the final backup comes only after the whole wait",
    file: `${auto}/hand-over/deadlines`,
    text: "Math.floor(remainingMs / 2)",
    replacement: "unlimited",
    only: "a final backup is saved",
    plan: { ...one, hasGrace: true, graceMs: 10_000, stories: ["stuckNewcomer"] },
    seed: 1,
  },
  {
    name: "an app that never closes is not suspended",
    file: `${auto}/hand-over/stop`,
    text: "[suspend(state), ...warnOfOpenApp",
    replacement: "[...warnOfOpenApp",
    only: "a final backup is saved",
    plan: neverCloses,
    seed: 1,
  },
  {
    name: "a late kill undoes the final backup",
    file: `${auto}/hand-over/stop`,
    text: "lateKillMs = 300_000",
    replacement: "lateKillMs = 2_000",
    only: "a final backup stays final",
    plan: { ...neverCloses, lateKillMs: 25_000 },
    seed: 1,
  },
  {
    name: "a blocked loop delays the grace period",
    file: `${auto}/hand-over/stop`,
    text: "Math.min(stallMs, graceMs / 2)",
    replacement: "0",
    only: "a final backup is saved",
    plan: { ...neverCloses, blockMs: 9_000 },
    seed: 1,
  },
  {
    name: "a loop that is blocked past the period prevents the suspension",
    file: `${auto}/hand-over/stop`,
    text: ">= state.period.expiresAtMs",
    replacement: ">= state.period.endAtMs",
    only: "a final backup is saved",
    plan: { ...neverCloses, blockMs: 9_500, blockAtShare: 0.7, lateKillMs: 8_000 },
    seed: 1,
  },
  {
    name: "an open request uses the time of the final backup",
    file: `${auto}/hand-over/stop`,
    text: 'state.mode === "staying" ||',
    replacement: "true ||",
    only: "a final backup is saved",
    plan: { ...neverCloses, graceMs: 10_000, hasOpenRequest: true },
    seed: 1,
  },
  {
    name: "no backup covers the wait for a successor",
    file: `${auto}/loop/leaving`,
    text: "!state.hasStartedBackup &&",
    replacement: "false &&",
    only: "a wait is covered",
    plan: { ...one, hasGrace: false, graceMs: 10_000, stories: ["stuckNewcomer"] },
    seed: 1,
  },
  {
    name: "a repeated SIGTERM cancels the final backup",
    file: `${auto}/hand-over/signals`,
    text: 'signal !== "SIGTERM" || isTerminal',
    replacement: "true",
    only: "a final backup is saved",
    plan: { ...one, repeatsSignal: true, uploadMs: 500, endings: ["signal"], stories: ["redeploy"] },
    seed: 1,
  },
  {
    name: "a standby blocks a recovery",
    file: "src/raft/tick",
    text: "state.installing === null",
    replacement: "false",
    only: "serves in the end",
    plan: { ...three, replicas: 6, standbys: 5, stories: ["lostQuorum"] },
    seed: 1,
  },
  {
    name: "a newcomer blocks the restore",
    file: `${auto}/decide/recovery`,
    text: "request?.forget !== undefined",
    replacement: "false",
    only: "serves in the end",
    plan: { ...one, dataMegabytes: 250, graceMs: 2_000, stories: ["surge"] },
    seed: 2,
  },
  {
    name: "a recovery ignores a later backup",
    file: `${auto}/backups/recovering`,
    text: "comparePositions(backup, logEnd) > 0",
    replacement: "false",
    only: "best backup",
    plan: { ...three, endings: ["close"], stories: ["staleSurvivor"] },
    seed: 1,
  },
  {
    name: "an unreachable store counts as empty",
    file: `${auto}/backups/step`,
    text: "onListEnded(files, input.failure, step.nowMs)",
    replacement: "onListed(files, { names: [], otherSeries: [], older: [], ownOlder: [] }, step.nowMs)",
    only: "best backup",
    plan: { ...one, everyMs: 5_000, hasInterval: true, faults: ["down"], faultRate: 1, stories: ["redeploy"] },
    seed: 1,
  },
  {
    name: "a founding does not wait for uploads",
    file: `${auto}/decide/gates`,
    text: "situation.backups.hasWaited",
    replacement: "true",
    only: "uploads get their time",
    plan: { ...one, stories: ["redeploy"] },
    seed: 3,
  },
  {
    name: "a slow final backup is overtaken",
    file: `${auto}/backups/keep-alive`,
    text: "stoppingKeepAliveMs = 5_000",
    replacement: "stoppingKeepAliveMs = Infinity",
    only: "uploads get their time",
    plan: { ...one, ...lateUploads, hasGrace: true, stories: ["overlap"] },
    seed: 21,
  },
  {
    name: "a final backup counts after its node has run again",
    file: `${auto}/decide/restore`,
    text: "&& !resumed.includes(name)",
    replacement: "",
    only: "no silent loss",
    plan: { ...one, uploadMs: 2_000, endings: ["close"], stories: ["restart"] },
    seed: 4,
  },
  {
    name: "a final backup counts that arrives after its node has started again",
    file: `${auto}/backups/history/assess`,
    text: "|| markers.some(isLater)",
    replacement: "",
    only: "no silent loss",
    plan: { ...one, ...lateUploads, graceMs: 2_000, stories: ["restart"] },
    seed: 13,
  },
  {
    name: "final backups count after a later cluster has run",
    file: `${auto}/backups/history/assess`,
    text: "latest !== cluster ||",
    replacement: "",
    only: "no silent loss",
    plan: { ...one, uploadMs: 2_000, endings: ["close"], stories: ["redeploy", "crashLoop"] },
    seed: 11,
  },
  {
    name: "pruning ignores the current voters",
    file: `${auto}/backups/history/retention`,
    text: "voters.includes(final.node)",
    replacement: "false",
    only: "evidence stays",
    plan: { ...three, everyMs: 5_000, hasInterval: true, stories: ["absentVoter"] },
    seed: 1,
  },
  {
    name: "a rollback by a few writes goes unnoticed",
    file: `${auto}/backups/rollback`,
    text: "election !== null",
    replacement: "false",
    only: "a rollback is noticed",
    plan: { ...one, stories: ["oldDisks"] },
    seed: 11,
  },
  {
    name: "a rollback goes unnoticed if the store responds late",
    file: `${auto}/backups/rollback`,
    text: "backup.timeMs < run.startedWallMs",
    replacement: "false",
    only: "a rollback is noticed",
    plan: { ...one, stories: ["oldDisks"] },
    seed: 16,
  },
  {
    name: "a follower prunes before the leader has noticed a rollback",
    file: `${auto}/backups/rollback`,
    text: "voter.voters.length === 1",
    replacement: "true",
    only: "a rollback is noticed",
    plan: { ...three, ...often, stories: ["oldDisks"] },
    seed: 51,
  },
  {
    name: "a peer's new backup is taken for a sign of a rollback",
    file: `${auto}/backups/rollback`,
    text: "backup.term < election.term || isEarlier(backup)",
    replacement: "true",
    only: "no rollback is imagined",
    plan: { ...three, ...often, stories: ["absentVoter"] },
    seed: 1,
  },
  {
    name: "a founding prunes the recent states of earlier clusters",
    file: `${auto}/backups/history/retention`,
    text: "recentStates(included,",
    replacement: "recentStates(pruner.cluster.backups,",
    only: "recent states stay",
    plan: { ...one, ...eachMinute, stories: ["crashLoop"] },
    seed: 2,
  },
  {
    name: "the last two hours keep only one state an hour",
    file: `${auto}/backups/history/recent-states`,
    text: "stepMs: 10 * minuteMs",
    replacement: "stepMs: hourMs",
    only: "recent states stay",
    plan: { ...one, ...eachMinute, stories: ["hoursPass"] },
    seed: 11,
  },
  {
    name: "recent states end after two hours",
    file: `${auto}/backups/history/recent-states`,
    text: "spanMs: 24 * hourMs",
    replacement: "spanMs: 2 * hourMs",
    only: "recent states stay",
    plan: { ...one, ...eachMinute, stories: ["hoursPass"] },
    seed: 2,
  },
  {
    name: "a founding does not name its damaged backup",
    file: `${auto}/backups/restoring`,
    text: "fetch.failure = failure",
    replacement: "fetch.failure = null",
    only: "serves in the end",
    plan: { ...one, stories: ["damage"] },
    seed: 2,
  },
  {
    name: "an old disk gives way, whatever its log holds",
    file: `${auto}/decide/gates`,
    text: "comparePositions(logEnd, end) <= 0",
    replacement: "true",
    only: "no write is lost",
    plan: { ...three, endings: ["kill"], stories: ["oldHost"] },
    seed: 1,
  },
  {
    name: "a founder is ready before its first backup",
    file: `${auto}/backups/changes/first-backup`,
    text: "config.continuous !== true",
    replacement: "true",
    only: "a kill costs a second",
    plan: { ...one, continuous: true, uploadMs: 500, stories: ["compaction"] },
    seed: 1,
  },
  {
    name: "a shortened listing lacks the latest backup",
    file: `${auto}/backups/history/condense`,
    text: "...[...latestOfPeriod.values()]",
    replacement: "...[]",
    only: "best backup",
    plan: { ...one, ...often, ignoresDeletions: true, endings: ["kill"], stories: ["absentVoter", "redeploy"] },
    seed: 2,
  },
];

/** The first seed among `count` that fails with the bug, and passes all checks without it. */
export async function findFleetsBug(
  bug: FleetsBug,
  first: number,
  count: number,
): Promise<{ readonly seed: number; readonly violation: string } | null> {
  const planted = await withBug<{ simulateFleets: typeof simulateFleets }>("test/model/auto/fleets/simulation", bug);
  const { plan, only } = bug;
  for (let seed = first; seed < first + count; seed++) {
    const { violation } = planted.simulateFleets(seed, { plan, only });
    if (violation !== null && simulateFleets(seed, { plan }).violation === null) return { seed, violation };
  }
  return null;
}
