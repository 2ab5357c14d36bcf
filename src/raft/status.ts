/**
 * @module
 * Read-only views of a core, for reporting.
 */

import type { Status } from "./effect.ts";
import { isRemoved } from "./members/removal.ts";
import type { Progress } from "./replication/progress.ts";
import type { RaftState } from "./state.ts";

export type ProgressView = Readonly<Pick<Progress, "id" | "matchIndex" | "recentActive" | "kind">>;

export function statusOf(state: RaftState): Status {
  return {
    role: state.role,
    term: state.currentTerm,
    leaderId: state.leaderId,
    commitIndex: state.log.commitIndex,
    lastLogIndex: state.log.lastIndex,
    configuration: state.configuration,
    removed: isRemoved(state),
  };
}

/** A leader's view of all members, including itself, sorted by id. Empty on other nodes. */
export function progressOf(state: RaftState): ProgressView[] {
  return state.progress.map(({ id, matchIndex, recentActive, kind }) => ({ id, matchIndex, recentActive, kind }));
}
