/**
 * @module
 * Terms, settled in one place (§5.1): when this gives true, the message is of the current term, or is a
 * pre-vote, which no term holds.
 */

import { noteRefusal } from "./election/vote.ts";
import { committedEntryId } from "./log/log.ts";
import type { Message } from "./message.ts";
import { isOfLeader } from "./message-traits.ts";
import { note, sendAfterWrite } from "./outbox.ts";
import { onForwardedProposal } from "./proposal.ts";
import { isVoteBound } from "./reads/lease.ts";
import { becomeFollower } from "./role.ts";
import type { RaftState } from "./state.ts";
import type { Term } from "./types.ts";

/** False when the message is to be ignored, or has been answered as one of an old term. */
export function settleTerm(state: RaftState, message: Message): boolean {
  if (isDisregarded(state, message)) return false;
  if (message.term > state.currentTerm) return settleHigherTerm(state, message);
  if (message.term < state.currentTerm) {
    answerLowerTerm(state, message);
    return false;
  }
  return true;
}

/** A request for a vote that gets no answer, and whose term is not taken. Whom the leader has told to campaign is heard. */
function isDisregarded(state: RaftState, message: Message): boolean {
  if (message.kind !== "preVoteRequest" && message.kind !== "requestVoteRequest") return false;
  if (message.kind === "requestVoteRequest" && message.leadershipTransfer) return false;
  const why = whyDisregarded(state, message.term);
  if (why !== null) noteRefusal(state, message, why);
  return why !== null;
}

function whyDisregarded(state: RaftState, term: Term): string | null {
  // A node that has given its word elects nobody, in whatever term.
  if (term >= state.currentTerm && isVoteBound(state)) return "it holds its vote for a leader's lease";
  return term > state.currentTerm && isLoyal(state) ? `it believes that ${state.leaderId} leads` : null;
}

function settleHigherTerm(state: RaftState, message: Message): boolean {
  const { kind } = message;
  if (kind === "preVoteRequest") return true;
  // A grant is of the term that this node would begin; a refusal tells of one that has begun.
  if (kind === "preVoteResponse" && message.voteGranted) return true;
  if (state.role !== "follower") {
    const did = state.role === "leader" ? "leads" : "campaigns";
    note(state, `${did} no more: ${message.from} speaks of term ${message.term}`);
  }
  becomeFollower(state, message.term, isOfLeader(message) ? message.from : null);
  return true;
}

/**
 * Servers disregard vote requests while they believe that a leader exists (§6): a node that was cut off, or
 * removed, must not disturb the cluster.
 */
function isLoyal(state: RaftState): boolean {
  const { options, leaderId, electionElapsedTicks } = state;
  return options.checkQuorum && leaderId !== null && electionElapsedTicks < options.electionTimeoutTicks;
}

function answerLowerTerm(state: RaftState, message: Message): void {
  const { id, currentTerm: term, options, log } = state;
  const refusal = { from: id, to: message.from, term, voteGranted: false, committed: committedEntryId(log) } as const;
  if (message.kind === "appendEntriesRequest" || message.kind === "heartbeatRequest") {
    // The answer makes the leader step down (etcd-io/raft, Step). Without it, a node that campaigned while it was cut
    // off would ignore that leader for ever.
    if (options.preVote || options.checkQuorum) {
      sendAfterWrite(state, { kind: "appendEntriesMatched", from: id, to: message.from, term, matchIndex: 0 });
    }
  } else if (message.kind === "preVoteRequest") {
    noteRefusal(state, message, `it is in term ${term}`);
    // Else pre-candidates behind the term of all others would ask for ever.
    sendAfterWrite(state, { kind: "preVoteResponse", ...refusal });
  } else if (message.kind === "requestVoteRequest") {
    noteRefusal(state, message, `it is in term ${term}`);
    // Figure 2, RequestVote RPC, receiver 1.
    sendAfterWrite(state, { kind: "requestVoteResponse", ...refusal });
  } else if (message.kind === "forwardedProposal") {
    onForwardedProposal(state, message);
  }
}
