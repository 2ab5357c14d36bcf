/**
 * @module
 * Proposals on any node: a command becomes an entry or is definitely rejected (§8).
 *
 * A proposal is forwarded at most once, to the leader of the term that it names. That leader accepts it once, however
 * often it arrives, and no other node appends it. So an accepted proposal that is still missing when an entry of a
 * later term is applied is certainly lost.
 *
 * Proof: let the proposal's term be T. Suppose that an entry (j, T′) with T′ > T was applied here, and the command was
 * not. That entry is committed, so up to j every later leader's log holds exactly what this node applied (§5.4.3).
 * After j there is no entry of T, since terms never decrease along a log. So proposing the command again cannot apply
 * it twice.
 */

import { changeRejection } from "./members/membership.ts";
import type { ForwardedProposal, ForwardedProposalRejected, Proposal, ProposalRejection } from "./message.ts";
import { send } from "./outbox.ts";
import { appendCommands, appendConfiguration, appendNoop } from "./replication/append-own.ts";
import { expectCommit } from "./replication/commit-notice.ts";
import { type RaftState, type ReceivedForwards, wireIdsPerSeries } from "./state.ts";
import type { NodeId } from "./types.ts";

/** The number of recent forwards that are tracked. The rejection of an older one is ignored. */
const forwardsMax = 4096;
/** The number of id series, over all senders, for which a leader tracks the last id. */
const seriesMax = 1024;
/** Matches `entryOverheadBytes` in log.ts. */
const commandOverheadBytes = 32;

/** Accepts or rejects a local proposal at once. A rejection may still follow an acceptance, and is equally definite. */
export function onPropose(state: RaftState, proposalId: number, proposal: Proposal): void {
  const { outbox, currentTerm: term, leaderId } = state;
  if (state.role !== "leader" && leaderId !== null) {
    outbox.proposalsAccepted.push({ proposalId, term });
    return forward(state, leaderId, { proposalId, proposal });
  }
  const reason = appendProposal(state, proposal);
  if (reason === null) outbox.proposalsAccepted.push({ proposalId, term });
  else outbox.proposalsRejected.push({ proposalId, reason });
}

/**
 * Handles a proposal forwarded to this node as the leader of the message's term, which may have ended. Only the process
 * that led that term knows what it has accepted, so only it sends a rejection, and only once. In all other cases the
 * end of the term decides the outcome.
 */
export function onForwardedProposal(state: RaftState, message: ForwardedProposal): void {
  if (message.term !== state.receivedForwards.term || !recordIfNew(state.receivedForwards, message)) return;
  const reason = message.term === state.currentTerm ? appendProposal(state, message.proposal) : "noLeader";
  const { id, currentTerm: term } = state;
  const { from, proposalId } = message;
  if (reason === null) return expectCommit(state, from, state.log.lastIndex);
  send(state, { kind: "forwardedProposalRejected", from: id, to: from, term, proposalId, reason });
}

export function onForwardedProposalRejected(state: RaftState, message: ForwardedProposalRejected): void {
  const position = state.forwarded.findLastIndex(({ wireId }) => wireId === message.proposalId);
  const forwarded = state.forwarded[position];
  if (forwarded === undefined) return;
  state.forwarded.splice(position, 1);
  state.outbox.proposalsRejected.push({ proposalId: forwarded.proposalId, reason: message.reason });
}

/**
 * Returns false for a duplicate: appending it would execute it twice, and rejecting it would misreport the first copy.
 * A process numbers its forwards in increasing order and a link preserves order, so the last id is enough to detect
 * one.
 */
function recordIfNew({ lastIds }: ReceivedForwards, { from, proposalId }: ForwardedProposal): boolean {
  const series = `${from} ${Math.floor(proposalId / wireIdsPerSeries)}`;
  if (proposalId <= (lastIds.get(series) ?? -1)) return false;
  lastIds.set(series, proposalId);
  if (lastIds.size > seriesMax) {
    const [oldest] = lastIds.keys();
    if (oldest !== undefined) lastIds.delete(oldest);
  }
  return true;
}

/** Appends the proposal and returns null, or returns the reason for rejecting it. */
function appendProposal(state: RaftState, proposal: Proposal): ProposalRejection | null {
  if (state.role !== "leader") return "noLeader";
  if (state.leadership.transferee !== null || state.leadership.leavingIndex > 0) return "transferring";
  switch (proposal.kind) {
    case "commands":
      if (isOverloaded(state, proposal.commands)) return "overloaded";
      // A proposal without commands asks the leader to record the time.
      if (proposal.commands.length === 0) appendNoop(state);
      else appendCommands(state, proposal.commands);
      return null;
    case "configuration": {
      const reason = changeRejection(state, proposal.change);
      if (reason === null) appendConfiguration(state, proposal.change);
      return reason;
    }
  }
}

/** A proposal of any size is accepted while nothing else is in flight. */
function isOverloaded(state: RaftState, commands: readonly Uint8Array[]): boolean {
  if (state.leadership.uncommittedBytes === 0) return false;
  let bytes = state.leadership.uncommittedBytes;
  for (const command of commands) bytes += commandOverheadBytes + command.length;
  return bytes > state.options.uncommittedBytesMax;
}

function forward(
  state: RaftState,
  to: NodeId,
  { proposalId, proposal }: { readonly proposalId: number; readonly proposal: Proposal },
): void {
  const { id, currentTerm: term, reads, forwarded } = state;
  const wireId = reads.nextWireId;
  reads.nextWireId += 1;
  forwarded.push({ wireId, proposalId });
  if (forwarded.length >= 2 * forwardsMax) forwarded.splice(0, forwarded.length - forwardsMax);
  send(state, { kind: "forwardedProposal", from: id, to, term, proposalId: wireId, proposal });
}
