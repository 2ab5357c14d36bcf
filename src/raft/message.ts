/**
 * @module
 * The messages between nodes (Figure 2, Figure 13; dissertation §3.10, §6.4).
 *
 * Divergence: heartbeats are separate messages, not empty AppendEntries. They carry no `prevLogIndex`, so a heartbeat
 * to a follower that is still being probed costs nothing.
 */

import type { DurablePosition, History, ProcessStart } from "./rollback/record.ts";
import type { ConfigurationChange, Entry, EntryId, LogIndex, NodeId, SnapshotMetadata, Term } from "./types.ts";

export interface Envelope {
  readonly from: NodeId;
  readonly to: NodeId;
  /**
   * The sender's term. A pre-vote request carries the term it would campaign in, and a granting response repeats that.
   */
  readonly term: Term;
}

export interface AppendEntriesRequest extends Envelope {
  readonly kind: "appendEntriesRequest";
  readonly prevLogIndex: LogIndex;
  readonly prevLogTerm: Term;
  /** Contiguous from `prevLogIndex + 1`. */
  readonly entries: readonly Entry[];
  readonly leaderCommit: LogIndex;
}

/** The follower's log equals the leader's up to `matchIndex`, and is durable there. */
export interface AppendEntriesMatched extends Envelope {
  readonly kind: "appendEntriesMatched";
  readonly matchIndex: LogIndex;
}

/**
 * The follower has no entry `prevLogIndex` of that term. `hint` is the last entry of its log that the
 * leader's may still agree with: nothing above `hint.index` can match, nor anything of a later term.
 */
export interface AppendEntriesRejected extends Envelope {
  readonly kind: "appendEntriesRejected";
  readonly prevLogIndex: LogIndex;
  readonly hint: EntryId;
}

export interface HeartbeatRequest extends Envelope {
  readonly kind: "heartbeatRequest";
  /** Never above the follower's match: a heartbeat proves nothing about its log. */
  readonly leaderCommit: LogIndex;
  /** When a quorum echoes it, all reads up to this round are confirmed (dissertation §6.4). 0: none. */
  readonly readRound: number;
}

export interface HeartbeatResponse extends Envelope {
  readonly kind: "heartbeatResponse";
  readonly readRound: number;
}

/**
 * Every campaign message carries the last entry that the sender knows to be committed, whatever the terms of sender and
 * receiver. A log that has this entry has all committed entries up to it.
 */
interface CampaignEnvelope extends Envelope {
  readonly committed: EntryId;
}

export interface PreVoteRequest extends CampaignEnvelope {
  readonly kind: "preVoteRequest";
  readonly lastLogIndex: LogIndex;
  readonly lastLogTerm: Term;
}

export interface PreVoteResponse extends CampaignEnvelope {
  readonly kind: "preVoteResponse";
  readonly voteGranted: boolean;
}

export interface RequestVoteRequest extends CampaignEnvelope {
  readonly kind: "requestVoteRequest";
  readonly lastLogIndex: LogIndex;
  readonly lastLogTerm: Term;
  /** The leader requested this election (dissertation §3.10), so a live leader is no reason to reject it. */
  readonly leadershipTransfer: boolean;
}

export interface RequestVoteResponse extends CampaignEnvelope {
  readonly kind: "requestVoteResponse";
  readonly voteGranted: boolean;
}

export interface TimeoutNowRequest extends Envelope {
  readonly kind: "timeoutNowRequest";
}

/** A request to transfer leadership to `transferee`, which a follower forwards to the leader. */
export interface TransferRequest extends Envelope {
  readonly kind: "transferRequest";
  readonly transferee: NodeId;
}

/** A snapshot has arrived at `to`, complete and verified. Its bytes were streamed separately (Figure 13). */
export interface InstallSnapshotRequest extends Envelope {
  readonly kind: "installSnapshotRequest";
  readonly snapshot: SnapshotMetadata;
}

/**
 * A proposal forwarded to the leader of `term`, at most once. Only that leader appends it, only in that term, and it is
 * never forwarded again. So if it is missing once a later term has committed, it is certainly lost. `proposalId`
 * increases with each proposal that a process forwards, which reveals duplicates.
 */
export interface ForwardedProposal extends Envelope {
  readonly kind: "forwardedProposal";
  readonly proposalId: number;
  readonly proposal: Proposal;
}

/**
 * The sender's configuration as of `appliedIndex` does not include the receiver. If the receiver was a member at or
 * before that index, it has been removed. Valid whatever the terms of the two nodes.
 */
export interface RemovalNotice extends Envelope {
  readonly kind: "removalNotice";
  readonly appliedIndex: LogIndex;
}

/** The proposal was not appended, and will not be. */
export interface ForwardedProposalRejected extends Envelope {
  readonly kind: "forwardedProposalRejected";
  readonly proposalId: number;
  readonly reason: ProposalRejection;
}

export interface ReadIndexRequest extends Envelope {
  readonly kind: "readIndexRequest";
  readonly readId: number;
}

/** Like `ReadIndexRequest`, but the leader's lease is sufficient. The response is a `ReadIndexResponse`. */
export interface LeaseReadRequest extends Envelope {
  readonly kind: "leaseReadRequest";
  readonly readId: number;
}

export interface ReadIndexResponse extends Envelope {
  readonly kind: "readIndexResponse";
  readonly readId: number;
  readonly readIndex: LogIndex;
}

/**
 * A starting node asks whether its disk was rolled back (`rollback-check.ts`). `term` is the term on its disk. The
 * three rollback messages never change the receiver's term.
 */
export interface RollbackCheckRequest extends Envelope {
  readonly kind: "rollbackCheckRequest";
  readonly lastIndex: LogIndex;
  readonly start: ProcessStart;
  /** The earlier starts that its disk has recorded, oldest first. */
  readonly startsBefore: readonly ProcessStart[];
  /** Whether the sender already knows that it was rolled back. */
  readonly isRolledBack: boolean;
}

export interface RollbackCheckResponse extends Envelope {
  readonly kind: "rollbackCheckResponse";
  /** The start token from the request. */
  readonly token: number;
  /** Whether the sender's peer record shows more on the requester's disk than the request reports. */
  readonly hasLostData: boolean;
  /** The requester's position according to that record. */
  readonly durablePosition: DurablePosition;
  /** The requester's last recorded start, unless it is the current one; otherwise null. */
  readonly recordedStart: ProcessStart | null;
  /** The last entry of the sender's log. */
  readonly last: EntryId;
  /** The last entry that the sender knows to be committed, capped at the end of the requester's log. */
  readonly committed: EntryId;
  /** The voters in the sender's applied configuration, and after each later change in its log. */
  readonly voters: readonly Voter[];
  /** Since cluster version 5. */
  readonly history?: History;
}

export interface Voter {
  readonly nodeId: NodeId;
  readonly incarnation: string;
}

/** The durable end of each member's log, as known to the leader of `term`. */
export interface PeerRecordsNotice extends Envelope {
  readonly kind: "peerRecordsNotice";
  readonly durablePositions: readonly MemberPosition[];
  /** Since cluster version 5. */
  readonly history?: History;
}

export interface MemberPosition {
  readonly nodeId: NodeId;
  readonly incarnation: string;
  readonly index: LogIndex;
}

/** Messages that only the leader of their term sends. */
export type LeaderMessage = AppendEntriesRequest | HeartbeatRequest | InstallSnapshotRequest;

/** Vote and pre-vote requests, and their responses. */
export type CampaignMessage = PreVoteRequest | PreVoteResponse | RequestVoteRequest | RequestVoteResponse;

/** Messages that serve to detect rollbacks. */
export type RollbackMessage = RollbackCheckRequest | RollbackCheckResponse | PeerRecordsNotice;

export type Message =
  | AppendEntriesRequest
  | AppendEntriesMatched
  | AppendEntriesRejected
  | HeartbeatRequest
  | HeartbeatResponse
  | CampaignMessage
  | TimeoutNowRequest
  | TransferRequest
  | InstallSnapshotRequest
  | ForwardedProposal
  | ForwardedProposalRejected
  | ReadIndexRequest
  | LeaseReadRequest
  | ReadIndexResponse
  | RemovalNotice
  | RollbackMessage;

/** A request to append entries: a batch of commands, or one membership change. */
export type Proposal =
  | { readonly kind: "commands"; readonly commands: readonly Uint8Array[] }
  | { readonly kind: "configuration"; readonly change: ConfigurationChange };

/** Why a proposal was certainly not appended. */
export type ProposalRejection =
  /** No leader is known, or it is not this node in this term. */
  | "noLeader"
  /** Leadership is being transferred, or the leader is no longer a voter. */
  | "transferring"
  /** Too many uncommitted bytes. */
  | "overloaded"
  /** Another change is not applied yet, or this term has committed nothing yet. */
  | "configurationPending"
  /** It would leave no voter. */
  | "lastVoter"
  /** A managed cluster has as many voters, present and future, as it admits. */
  | "noFreeSlot"
  /** The change does not fit the current configuration: an unknown id, or a joint configuration entered twice. */
  | "invalidConfiguration";
