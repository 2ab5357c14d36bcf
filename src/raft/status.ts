/**
 * @module
 * Read-only views of a core, for reporting.
 */

import type { Status } from "./effect.ts";
import { isRemoved } from "./members/removal.ts";
import type { ProgressKind } from "./replication/progress.ts";
import type { RaftState } from "./state.ts";
import type { LogIndex, NodeId } from "./types.ts";

export interface ProgressView {
  readonly id: NodeId;
  readonly matchIndex: LogIndex;
  /** The member has responded since the leader's last quorum check, at most an election timeout ago. */
  readonly recentActive: boolean;
  readonly kind: ProgressKind;
}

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
