/**
 * @module
 * When an entry is committed (§5.3, §5.4.2).
 */

import { assert } from "../assert.ts";
import { appliableIndex } from "../log/log.ts";
import { termAt } from "../log/term-runs.ts";
import { quorumReached } from "../members/quorum.ts";
import type { RaftState } from "../state.ts";
import type { LogIndex, NodeId } from "../types.ts";
import { noticeDue } from "./commit-notice.ts";
import { makeDue, type Progress } from "./progress.ts";
import { chargeCommit, isCommitDelayed } from "./throttle.ts";

/**
 * The commit rule (Figure 2, rules for leaders). If there is an N such that
 *
 * 1. a majority of `matchIndex` is at least N,
 * 2. N > commitIndex, and
 * 3. log[N].term == currentTerm,
 *
 * set commitIndex = N. The third condition means that entries of older terms are never committed by counting (§5.4.2,
 * Figure 8). Returns whether the commit index has moved.
 */
export function advanceCommit(state: RaftState): boolean {
  assert(state.role === "leader", "only a leader counts");
  const { log, configuration } = state;
  const index = quorumReached(configuration, (nodeId) => progressOfMember(state, nodeId)?.matchIndex);
  if (index <= log.commitIndex || termAt(log, index) !== state.currentTerm) return false;
  // An extension: flow control may delay a commit (`throttle.ts`). It never causes one.
  if (isCommitDelayed(state)) return false;
  log.commitIndex = index;
  onCommitted(state, index);
  return true;
}

/** Extensions: charges the throttle, and decides when each follower learns of the commit. */
function onCommitted(state: RaftState, index: LogIndex): void {
  chargeCommit(state);
  const isEager = state.options.commitNotice === "eager";
  for (const progress of state.progress) {
    progress.isSpare = progress.matchIndex < index;
    makeDue(progress, isEager ? "always" : noticeDue(state, progress));
  }
}

/** Follows the leader's commit index, as far as the log is known to equal the leader's. */
export function followCommit(state: RaftState, commitIndex: LogIndex): void {
  const { log } = state;
  if (commitIndex <= log.commitIndex) return;
  assert(commitIndex <= log.lastIndex, "what the leader says is committed here is in this log");
  log.commitIndex = commitIndex;
}

/** Whether an entry of the current term is committed. Until then, a leader does not know the commit index (§8). */
export function hasCommittedInTerm(state: RaftState): boolean {
  return termAt(state.log, state.log.commitIndex) === state.currentTerm;
}

/** Whether any entry is ready to be applied but not applied yet. */
export function isApplyBehind(state: RaftState): boolean {
  return state.log.appliedIndex < appliableIndex(state.log);
}

export function progressOfMember(state: RaftState, nodeId: NodeId): Progress | undefined {
  for (const progress of state.progress) if (progress.id === nodeId) return progress;
  return undefined;
}

/** The recently active voter with the highest `matchIndex`, other than this node. */
export function furthestFollower(state: RaftState, among: readonly Progress[] = state.progress): Progress | null {
  let furthest: Progress | null = null;
  for (const progress of among) {
    const { id, matchIndex, recentActive } = progress;
    if (id === state.id || !recentActive || !state.configuration.voters.includes(id)) continue;
    if (furthest === null || matchIndex > furthest.matchIndex) furthest = progress;
  }
  return furthest;
}

/** The best next leader: the most advanced connected voter or, if none is connected, the most advanced of all. */
export function bestSuccessor(state: RaftState): Progress | null {
  const connected = state.progress.filter(({ isDisconnected }) => !isDisconnected);
  return furthestFollower(state, connected) ?? furthestFollower(state);
}
