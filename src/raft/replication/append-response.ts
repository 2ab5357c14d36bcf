/**
 * @module
 * How a leader handles its followers' responses (§5.3; Figure 2, rules for leaders).
 */

import { lastEntryAtOrBelowTerm } from "../log/term-runs.ts";
import { completeTransfer } from "../members/transfer.ts";
import type { AppendEntriesMatched, AppendEntriesRejected, HeartbeatResponse } from "../message.ts";
import { note } from "../outbox.ts";
import { grantConfirmed } from "../reads/read-index.ts";
import type { RaftState } from "../state.ts";
import { advanceCommit, progressOfMember } from "./commit.ts";
import { noticeDue } from "./commit-notice.ts";
import { freeInflightsTo } from "./inflights.ts";
import {
  advanceMatch,
  becomeProbe,
  becomeReplicate,
  makeDue,
  markActive,
  type Progress,
  stepBack,
} from "./progress.ts";

export function onAppendEntriesMatched(state: RaftState, response: AppendEntriesMatched): void {
  const progress = markActiveSender(state, response.from);
  if (progress === undefined) return;
  const hasAdvanced = advanceMatch(progress, response.matchIndex);
  const isProbeMatched = progress.kind === "probe" && progress.matchIndex === response.matchIndex;
  if (!hasAdvanced && !isProbeMatched) return;

  // Responses to earlier appends do not end the transfer of a snapshot that was chosen over the log.
  const resumesFrom = progress.catchUp === "skipsLog" ? progress.pendingSnapshot : state.log.startIndex;
  if (progress.kind === "replicate") freeInflightsTo(progress.inflights, progress.matchIndex);
  else if (progress.kind === "probe" || progress.matchIndex >= resumesFrom) becomeReplicate(progress);

  const hasCommitted = advanceCommit(state);
  if (!hasCommitted) makeDue(progress, noticeDue(state, progress));
  completeTransfer(state, progress);
}

export function onAppendEntriesRejected(state: RaftState, response: AppendEntriesRejected): void {
  const progress = markActiveSender(state, response.from);
  if (progress === undefined) return;
  const { prevLogIndex, hint } = response;
  // The logs can match only at an entry of the leader whose term is not above the hint's.
  const probe = hint.term === 0 ? hint : lastEntryAtOrBelowTerm(state.log, hint.index, hint.term);
  if (!stepBack(progress, prevLogIndex, probe.index)) return;
  note(state, `${response.from} does not hold entry ${prevLogIndex} of this log: the next try is at ${probe.index}`);
  if (progress.kind === "replicate") becomeProbe(progress);
  makeDue(progress, "always");
}

/** Any heartbeat response shows that messages arrive again, so a probe or a full window is retried. */
export function onHeartbeatResponse(state: RaftState, response: HeartbeatResponse): void {
  const progress = markActiveSender(state, response.from);
  if (progress === undefined) return;
  // Reads cause many heartbeats between two ticks. Without this check, each would resend the same entries.
  if (progress.mayRetry) {
    progress.mayRetry = false;
    progress.paused = false;
    if (progress.matchIndex < state.log.lastIndex || progress.kind === "probe") makeDue(progress, "always");
  }
  if (response.readRound <= progress.ackedRound) return;
  progress.ackedRound = response.readRound;
  grantConfirmed(state);
}

/**
 * Marks the sender as active and returns its progress. Undefined if this node is not leader or the sender not a member.
 */
function markActiveSender(state: RaftState, nodeId: string): Progress | undefined {
  if (state.role !== "leader") return undefined;
  const progress = progressOfMember(state, nodeId);
  if (progress !== undefined) markActive(progress);
  return progress;
}
