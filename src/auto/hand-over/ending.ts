/**
 * @module
 * The rules for the end of a stop, as pure functions: whether the process saves a final backup, and whether it keeps its
 * directory.
 */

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
