/**
 * @module
 * The rules for a process that stops, as pure functions: how long it waits, whether it saves a final backup, and whether
 * it keeps its directory.
 *
 * With `grace`, each wait before the final backup leaves time for that backup.
 */

/** When a process was asked to stop, and how much time the platform gives it. Plain data. */
export interface StopTime {
  /** The option `grace`. */
  readonly graceMs: number | undefined;
  /** By the wall clock, which all threads share. Null until the process is asked to stop. */
  readonly stopAtMs: number | null;
}

export type StopPlan = StopTime & { readonly restore: boolean };

/** The first request starts the grace period. A process that has outlived that period gets a new one. */
export function withStopRequest(time: StopTime, wallMs: number): StopTime {
  const { graceMs = Number.POSITIVE_INFINITY, stopAtMs } = time;
  const isRunning = stopAtMs !== null && stopAtMs <= wallMs && wallMs < stopAtMs + graceMs;
  return isRunning ? time : { ...time, stopAtMs: wallMs };
}

/** Null without `grace`. */
export function msUntilKill(time: StopTime, wallMs: number): number | null {
  const { graceMs, stopAtMs } = withStopRequest(time, wallMs);
  return graceMs === undefined ? null : (stopAtMs ?? wallMs) + graceMs - wallMs;
}

/** The limit of a wait that comes before the final backup. It leaves half of the remaining grace period. */
export function waitMsMax(usualMs: number, time: StopPlan, wallMs: number): number {
  const remainingMs = time.restore ? msUntilKill(time, wallMs) : null;
  return remainingMs === null ? usualMs : Math.min(usualMs, Math.floor(remainingMs / 2));
}

/** Without `grace`, the kill may come after 10 s, as with `docker stop`. */
const drainMsBeforeBackup = 2_000;

/** The limit of a wait for the app's own work. The app's shutdown, the hand-over and the final backup all follow it. */
export function drainMsMax(usualMs: number, time: StopPlan, wallMs: number): number {
  const remainingMs = msUntilKill(time, wallMs);
  if (remainingMs !== null) return Math.min(usualMs, Math.floor(remainingMs / 4));
  return time.restore ? Math.min(usualMs, drainMsBeforeBackup) : usualMs;
}

/** Without a final backup, the node and the app get this long to stop. */
export const stopMs = 5_000;

/** What a step still gets after the workers' jobs have used up its time: the record of their end, or a removal. */
export function lastStepMsOf(graceMs = 0): number {
  return Math.min(1_000, Math.floor(graceMs / 20));
}

/** How long a member waits for its removal. */
export interface LeaveLimits {
  readonly waitMsMax: number;
  /** The limit while a successor runs or is listed. */
  readonly extendedMsMax: number;
  /** The limit of the backup before another process takes the directory over. Default: `waitMsMax`. */
  readonly passOnMsMax?: number;
  /** With `grace`, a voter also waits for a newcomer that has stalled. */
  readonly hasGrace?: boolean;
}

/** No wait goes beyond `msUntilBackup`, when the final backup has to start. */
export function leaveLimitsOf(
  usualMs: number,
  time: StopPlan,
  wallMs: number,
  msUntilBackup: number = Number.POSITIVE_INFINITY,
): LeaveLimits {
  const remainingMs = msUntilKill(time, wallMs) ?? 0;
  const limit = (ms: number): number => Math.min(waitMsMax(ms, time, wallMs), msUntilBackup);
  const usualMsMax = limit(usualMs);
  const extendedMsMax = Math.max(usualMsMax, limit(remainingMs - stopMs));
  return { waitMsMax: usualMsMax, extendedMsMax, hasGrace: time.graceMs !== undefined };
}

/** An extended wait logs this warning again and again. It shows those who wait for the process that it has not hung. */
export const stillWaitingPrefix = "the stop still waits for ";

/** What a process that ends knows about its directory, without reading the node's files. */
export interface Ending {
  readonly restore: boolean;
  /** Whether this process was the last to have the directory's lock, as far as it knows. */
  readonly isOwner: boolean;
  /** Whether the node was removed from its cluster, or a sibling takes it over. */
  readonly isHandedOver: boolean;
  /** Whether the node was stopped because a copy of the directory runs it too. That copy may still acknowledge. */
  readonly isCopy: boolean;
}

/** Whether to try. The node's files then decide, because they may show a promotion that the process has not seen. */
export function isFinalBackupDue({ restore, isOwner, isHandedOver, isCopy }: Ending): boolean {
  return restore && isOwner && !isHandedOver && !isCopy;
}

/** `none`: no backup is due, or the files are not those of a voter. */
export type FinalOutcome = "none" | "saved" | "failed";

/** A long final backup logs this warning again and again. It shows those who wait for it that it has not hung. */
export const stillSavingPrefix = "still saving a final backup in ";
export const stillSavingMs = 60_000;

/** Whether a temporary directory stays. It may hold the last copy of acknowledged writes. */
export function keepsDirectory(backup: FinalOutcome | "saving"): boolean {
  return backup === "saving" || backup === "failed";
}
