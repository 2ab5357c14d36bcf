/**
 * @module
 * A follower with a full disk accepts no more commands, reports where its log really ends, and resumes from there once
 * it has free space. If no quorum has space, it gets an allowance of bytes instead, so that keys can still be deleted.
 *
 * The appends already sent fill the leader's window once. After that the leader only sends empty appends. If the
 * follower rejected each of them, the leader would resend the entire window.
 */

import type { AppendEntriesRequest } from "../message.ts";
import type { RaftState } from "../state.ts";
import type { Entry, FreeSpace } from "../types.ts";
import { termAt } from "./term-runs.ts";

export function onFreeSpace(state: RaftState, freeSpace: FreeSpace): void {
  state.disk.freeSpace = freeSpace;
  onAllowance(state, 0);
}

/** Replaces the size of the commands that a follower still accepts on a full disk. */
export function onAllowance({ disk }: RaftState, bytes: number): void {
  disk.allowedBytes = bytes;
  disk.declinedTerm = 0;
}

/**
 * The entries to accept. With a full disk, they end before the first new command beyond the allowance, so a new leader's
 * noop still fits.
 */
export function acceptableEntries(state: RaftState, entries: readonly Entry[]): readonly Entry[] {
  if (state.disk.freeSpace !== "none") return entries;
  const { log, disk } = state;
  for (const [at, entry] of entries.entries()) {
    if (entry.kind !== "command" || termAt(log, entry.index) === entry.term) continue;
    if (disk.allowedBytes <= entry.command.length) {
      disk.declinedTerm = state.currentTerm;
      return entries.slice(0, at);
    }
    disk.allowedBytes -= entry.command.length;
  }
  return entries;
}

/** Whether the request follows declined entries. Its leader already knows where this log ends. */
export function followsDeclined({ disk, currentTerm, log }: RaftState, request: AppendEntriesRequest): boolean {
  return disk.declinedTerm === currentTerm && request.prevLogIndex > log.lastIndex;
}
