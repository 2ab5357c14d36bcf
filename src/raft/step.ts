/**
 * @module
 * The core as a function of state and input. Outputs accumulate in the state until `collect`.
 */

import { onApplied } from "./apply.ts";
import { unreachable } from "./assert.ts";
import { onPeerContact } from "./election/contact.ts";
import {
  campaign,
  countOwnVote,
  onPreVoteResponse,
  onRequestVoteResponse,
  onTimeoutNowRequest,
} from "./election/election.ts";
import { learnCommitted, onPreVoteRequest, onRequestVoteRequest } from "./election/vote.ts";
import type { Input } from "./input.ts";
import { onAllowance, onFreeSpace } from "./log/disk-full.ts";
import { onEntriesRead } from "./log/entries-read.ts";
import { recordPersisted } from "./log/writes.ts";
import { canRead } from "./members/cluster-version.ts";
import { acceptsFrom, learnServer, type Server } from "./members/incarnation.ts";
import { appendAutomaticChange } from "./members/membership.ts";
import { notifyIfRemoved, onRemovalNotice } from "./members/removal.ts";
import { onTransferLeadership, onTransferRequest } from "./members/transfer.ts";
import type { Message } from "./message.ts";
import { isCampaignMessage } from "./message-traits.ts";
import { note } from "./outbox.ts";
import { onForwardedProposal, onForwardedProposalRejected, onPropose } from "./proposal.ts";
import { onClock } from "./reads/lease.ts";
import {
  onLeaseRead,
  onLeaseReadRequest,
  onReadIndex,
  onReadIndexRequest,
  onReadIndexResponse,
} from "./reads/read-index.ts";
import { acknowledgeWithheld } from "./replication/acknowledge.ts";
import { onAppendEntriesRequest, onHeartbeatRequest } from "./replication/append-entries.ts";
import { onAppendEntriesMatched, onAppendEntriesRejected, onHeartbeatResponse } from "./replication/append-response.ts";
import { onSnapshotCost, recordReplayCost } from "./replication/catch-up.ts";
import { advanceCommit, progressOfMember } from "./replication/commit.ts";
import { expectEveryCommit } from "./replication/commit-notice.ts";
import { expediteHeartbeat } from "./replication/heartbeat-request.ts";
import { advanceMatch, becomeProbe } from "./replication/progress.ts";
import {
  onInstallSnapshotRequest,
  onSnapshotAttempted,
  onSnapshotInstalled,
  onSnapshotSent,
  onSnapshotTaken,
} from "./replication/snapshot.ts";
import { isContradicted, isFromIgnoredLeader, isOutvoted } from "./rollback/contradiction.ts";
import {
  clearVoteFloorIfReached,
  isRollbackMessage,
  onContradiction,
  onPeerRecordsSaved,
  onRollbackMessage,
} from "./rollback/rollback-check.ts";
import type { RaftState } from "./state.ts";
import { checkTerm } from "./term.ts";
import { campaignIfOnlyVoter, onPeerDisconnected, onTick } from "./tick.ts";
import type { NodeId } from "./types.ts";

/** Processes one input, deterministically. Throws only when an invariant is broken. */
export function step(state: RaftState, input: Input): void {
  switch (input.kind) {
    case "tick":
      return onTick(state);
    case "receive":
      return receiveFrom(state, input.message, {
        incarnation: input.incarnation ?? "",
        clusterVersionMax: input.clusterVersionMax ?? 0,
      });
    case "propose":
      return onPropose(state, input.proposalId, input.proposal);
    case "readIndex":
      return onReadIndex(state, input.readId);
    case "leaseRead":
      return onLeaseRead(state, input.readId);
    case "clock":
      return onClock(state, input.nowMs);
    case "transferLeadership":
      return onTransferLeadership(state, input.transferee);
    case "persisted":
      return onPersisted(state, input);
    case "applied":
      recordReplayCost(state, input.index, input.changes ?? 0);
      onApplied(state, input.index);
      acknowledgeWithheld(state);
      appendAutomaticChange(state);
      return campaignIfOnlyVoter(state);
    case "applying":
      state.leadership.stall.isApplying = true;
      return;
    case "recordsTime":
      state.timers.recordsTime = input.isOn;
      return;
    case "peerRecordsSaved":
      return onPeerRecordsSaved(state, input.id);
    case "entriesRead":
      return onEntriesRead(state, input.from, input.entries);
    case "snapshotTaken":
      return onSnapshotTaken(state, input.snapshot, input.isLogTooLarge, input.dropsPrevious);
    case "snapshotAttempted":
      return onSnapshotAttempted(state);
    case "snapshotCost":
      return onSnapshotCost(state, input);
    case "snapshotInstalled":
      onSnapshotInstalled(state, input.snapshot);
      return clearVoteFloorIfReached(state);
    case "snapshotSent":
      return onSnapshotSent(state, input.to, input.delivered);
    case "peerAwaitsCommits":
      return expectEveryCommit(state, input.peer);
    case "peerContact":
      return onPeerContact(state, input);
    case "peerUnreachable":
      return onPeerUnreachable(state, input.peer);
    case "peerDisconnected":
      return onPeerDisconnected(state, input.peer);
    case "freeSpace":
      return onFreeSpace(state, input.freeSpace);
    case "diskAllowance":
      return onAllowance(state, input.bytes);
    case "clusterVersionLimit":
      state.membership.clusterVersionLimit = input.version;
      return;
    case "campaign":
      return campaign(state);
    default:
      unreachable(input);
  }
}

function receiveFrom(state: RaftState, message: Message, server: Server): void {
  if (!acceptsFrom(state, message, server.incarnation) || !canRead(state, message)) return;
  learnServer(state, message, server);
  receive(state, message, server);
}

function receive(state: RaftState, message: Message, { incarnation }: Server): void {
  if (message.to !== state.id) return;
  if (message.kind === "removalNotice") return onRemovalNotice(state, message);
  notifyIfRemoved(state, message);
  // Even if the message is ignored below: a committed entry stays committed in every term.
  if (isCampaignMessage(message)) learnCommitted(state, message);
  if (isRollbackMessage(message)) return onRollbackMessage(state, message, incarnation);
  // The node neither votes nor acknowledges until the rollback check is complete.
  if (state.rollback.check !== null) return;
  if (isFromIgnoredLeader(state, message)) return;
  if (isContradicted(state, message)) {
    if (isOutvoted(state, message.from)) state.rollback.ignoredLeader = { nodeId: message.from, term: message.term };
    else onContradiction(state, message.from);
    return;
  }
  if (!checkTerm(state, message)) return;
  switch (message.kind) {
    case "appendEntriesRequest":
      return onAppendEntriesRequest(state, message);
    case "appendEntriesMatched":
      return onAppendEntriesMatched(state, message);
    case "appendEntriesRejected":
      return onAppendEntriesRejected(state, message);
    case "heartbeatRequest":
      return onHeartbeatRequest(state, message);
    case "heartbeatResponse":
      return onHeartbeatResponse(state, message);
    case "preVoteRequest":
      return onPreVoteRequest(state, message);
    case "preVoteResponse":
      return onPreVoteResponse(state, message);
    case "requestVoteRequest":
      return onRequestVoteRequest(state, message);
    case "requestVoteResponse":
      return onRequestVoteResponse(state, message);
    case "timeoutNowRequest":
      return onTimeoutNowRequest(state, message);
    case "transferRequest":
      return onTransferRequest(state, message);
    case "installSnapshotRequest":
      return onInstallSnapshotRequest(state, message);
    case "forwardedProposal":
      return onForwardedProposal(state, message);
    case "forwardedProposalRejected":
      return onForwardedProposalRejected(state, message);
    case "readIndexRequest":
      return onReadIndexRequest(state, message);
    case "leaseReadRequest":
      return onLeaseReadRequest(state, message);
    case "readIndexResponse":
      return onReadIndexResponse(state, message);
    default:
      unreachable(message);
  }
}

/** A node counts itself, in an election or a commit, only for what is durable on its disk. */
function onPersisted(state: RaftState, input: Extract<Input, { kind: "persisted" }>): void {
  recordPersisted(state, input);
  clearVoteFloorIfReached(state);
  countOwnVote(state);
  if (state.role !== "leader") return;
  const own = progressOfMember(state, state.id);
  if (own !== undefined && advanceMatch(own, state.log.persistedIndex)) advanceCommit(state);
}

/** Appends in flight may be lost, so the leader probes again from `matchIndex`. */
function onPeerUnreachable(state: RaftState, peer: NodeId): void {
  expediteHeartbeat(state);
  const progress = progressOfMember(state, peer);
  if (progress?.kind !== "replicate") return;
  note(state, `probes the log of ${peer}: a message to it may be lost`);
  becomeProbe(progress);
}
