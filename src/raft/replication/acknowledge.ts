/**
 * @module
 * What a follower says of its log (Figure 2, AppendEntries RPC, results), and how far it lets its log run ahead of its state
 * machine.
 *
 * A follower whose state machine lags too far says no more than it has said before, until that has caught up. Its leader sends
 * no more than a window then. If the quorum needs this node, commits go at the pace of its state machine. Otherwise, all would
 * wait for what has piled up there as soon as it leads.
 */

import { appliableIndex } from "../log/log.ts";
import { bytesBetween } from "../log/log-weight.ts";
import { isVoter } from "../members/configuration.ts";
import { sendAfterWrite } from "../outbox.ts";
import type { Acknowledged, RaftState } from "../state.ts";
import type { LogIndex, NodeId } from "../types.ts";

export function noneAcknowledged(): Acknowledged {
  return { matchIndex: 0, toldIndex: 0, firstLeaderCommit: null, isBypassed: false };
}

/** Call it for each append. A leader's commit index advances only to entries of its own term (§5.4.2). */
export function noteLeaderCommit({ acknowledged }: RaftState, leaderCommit: LogIndex): void {
  acknowledged.firstLeaderCommit ??= leaderCommit;
  if (leaderCommit > Math.max(acknowledged.firstLeaderCommit, acknowledged.toldIndex)) acknowledged.isBypassed = true;
}

/**
 * Says, once all of it is durable, that the log equals the leader's up to `matchIndex`; while the state lags, no more than
 * before. The first answer to a leader says all. Otherwise, it would send again what is here, or a snapshot.
 */
export function acknowledge(state: RaftState, to: NodeId, matchIndex: LogIndex): void {
  const { acknowledged } = state;
  acknowledged.matchIndex = Math.max(acknowledged.matchIndex, matchIndex);
  const isHeldBack = acknowledged.toldIndex > 0 && isStateBehind(state);
  tell(state, to, isHeldBack ? Math.min(acknowledged.toldIndex, matchIndex) : matchIndex);
}

/**
 * The leader has sent a snapshot, since it has no entries any more that follow on what it was told: this log holds all of it,
 * and says so however far the state lags. Otherwise, the next snapshot would follow at once.
 */
export function acknowledgeSnapshot(state: RaftState, to: NodeId): void {
  tell(state, to, Math.max(state.acknowledged.toldIndex, state.log.commitIndex));
}

/** The state machine has come further: what was held back is said once it lags no more. */
export function acknowledgeRest(state: RaftState): void {
  const { acknowledged, leaderId, role } = state;
  const { matchIndex, toldIndex } = acknowledged;
  if (matchIndex <= toldIndex || role !== "follower" || leaderId === null || isStateBehind(state)) return;
  tell(state, leaderId, matchIndex);
}

/**
 * Only what is known to be committed counts: the state machine gets there by itself, whatever the leader hears. So nobody
 * waits for an answer that waits for them.
 *
 * While a new leader may need this node, only entries of its term count. It knows what is committed, and can grant reads, only
 * when a quorum has all that came before (§8). That must not take as long as a state machine that lags, or stands still.
 * Otherwise all terms count, or a backlog would build up here that the leader cannot see: it would promote this node too
 * early, and not help it to catch up (`throttle.ts`).
 */
function isStateBehind(state: RaftState): boolean {
  const { currentTerm, log, options } = state;
  const isBehind = (from: LogIndex): boolean =>
    bytesBetween(log.weight, from, appliableIndex(log)) > options.unappliedBytesMax;
  if (!isBehind(log.appliedIndex)) return false;
  if (state.acknowledged.isBypassed || !mayBeVoter(state)) return true;
  const run = log.runs.at(-1);
  return run?.term === currentTerm && isBehind(run.firstIndex - 1);
}

/** The leader may count this node as a voter before its promotion is applied here, or found by the scan at the start. */
function mayBeVoter({ id, configuration, log, bootScan }: RaftState): boolean {
  if (isVoter(configuration, id) || bootScan !== null) return true;
  return log.changes.some(({ change }) => change.steps.some((step) => step.kind === "addVoter" && step.nodeId === id));
}

function tell(state: RaftState, to: NodeId, matchIndex: LogIndex): void {
  const { acknowledged, id, currentTerm: term } = state;
  acknowledged.toldIndex = Math.max(acknowledged.toldIndex, matchIndex);
  sendAfterWrite(state, { kind: "appendEntriesMatched", from: id, to, term, matchIndex });
}
