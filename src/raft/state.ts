/**
 * @module
 * All that a core knows: plain data, changed in place by `step` and `collect` and by nobody else.
 */

import type { ReadEntries, ReadGrant, Remember } from "./effect.ts";
import type { RaftLog } from "./log/log.ts";
import type { Message, ProposalRefusal } from "./message.ts";
import type { RaftOptions } from "./options.ts";
import type { RandomState } from "./random.ts";
import type { Progress } from "./replication/progress.ts";
import type { Inquiry } from "./rollback/inquiry-state.ts";
import type { CommittedTerm, Start, Witnessed } from "./rollback/record.ts";
import type {
  ClusterTime,
  Configuration,
  ConfigurationEntry,
  Entry,
  EntryId,
  HardState,
  LogIndex,
  NodeId,
  Role,
  Room,
  SnapshotMetadata,
  Term,
  WriteId,
} from "./types.ts";

/** A write that the disk has not acknowledged. */
export interface PendingWrite {
  readonly writeId: WriteId;
  readonly term: Term;
  readonly lastIndex: LogIndex;
  /** As of this write. */
  readonly currentTerm: Term;
  /** The log up to here is durable with it; lowered when entries of it are overwritten meanwhile. */
  coveredIndex: LogIndex;
}

/** A message that must not leave before that write is durable. */
export interface HeldMessage {
  readonly writeId: WriteId;
  readonly message: Message;
}

export interface Writes {
  lastWriteId: WriteId;
  persistedWriteId: WriteId;
  /** The write that holds `currentTerm`. */
  termWriteId: WriteId;
  /** As the last append had it, for the comparison that finds a change. */
  emittedHardState: HardState;
  durableTerm: Term;
  pending: PendingWrite[];
  held: HeldMessage[];
}

/** Handed to the state machine in one `apply`. */
export interface ApplyingChunk {
  readonly lastIndex: LogIndex;
  readonly bytes: number;
}

export interface Applying {
  chunks: ApplyingChunk[];
  bytes: number;
  /** Configuration entries that were handed on and take effect when they are applied. */
  changes: ConfigurationEntry[];
  /** Entries from here on have been asked of the log; 0: none. */
  awaitedFrom: LogIndex;
  /** What the log answered, contiguous to `emittedIndex`; goes out with the next collect. */
  read: readonly Entry[];
}

/** A read asked at this node that no leader has answered yet. */
export interface LocalRead {
  readonly readId: number;
  /** Its name on the wire: never used by another process of this node, whose answers may still be on their way. */
  readonly wireId: number;
  /** Whether a lease of the leader will do. */
  readonly byLease: boolean;
  waitedTicks: number;
}

/** A read that this node confirms as the leader. */
export interface LeaderRead {
  readonly from: NodeId;
  /** Of a remote read the asker's name for it, of one's own the wire id. */
  readonly wireId: number;
  /** Null until an entry of this term is committed (dissertation §6.4, step 1). */
  readIndex: LogIndex | null;
  /** The round that confirms it; 0 until that has begun. */
  round: number;
}

export interface Reads {
  local: LocalRead[];
  confirming: LeaderRead[];
  /** The last round begun; rises for the life of the process. */
  round: number;
  /** What that was at the last tick as a leader. */
  roundAtTick: number;
  /** Reads granted here wait until the state machine has come so far. */
  grantedIndex: LogIndex;
  nextWireId: number;
}

/** A proposal handed on: its refusal names it by `wireId`. */
export interface ForwardedId {
  readonly wireId: number;
  readonly proposalId: number;
}

/** What came to this node as the leader of a term: each is taken once, however often it arrives. */
export interface TakenForwards {
  /** The last term that this process led; 0: none. */
  term: Term;
  /** The last id taken of each series of each sender, the oldest series first. */
  readonly lastIds: Map<string, number>;
}

/** Configuration entries of the log that was found at the start are looked for before a campaign. */
export interface BootScan {
  nextIndex: LogIndex;
  /** The last entry to look at. */
  lastIndex: LogIndex;
  /** Changes of members above `appliedIndex`, ascending. */
  found: ConfigurationEntry[];
  /** So many of them, from the first on, are known to be committed by what follows them. */
  committed: number;
  /** Entries from here on have been asked of the log; 0: none. */
  awaitedFrom: LogIndex;
}

/** How far this log equals that of the term's leader, and how much of that the leader was told. */
export interface Acknowledged {
  matchIndex: LogIndex;
  toldIndex: LogIndex;
  /** The commit index in the leader's first append; null before it. */
  firstLeaderCommit: LogIndex | null;
  /** The leader has committed an entry of its own term without this node. */
  isBypassed: boolean;
}

/** A leader's appends, by which it tells whether the next are near. */
export interface AppendPace {
  /** Turns of this tick that brought entries. */
  turns: number;
  turnsOfLastTick: number;
}

/** The current window. Positions are offsets in the log, in bytes (`bytesUpTo`). */
export interface Throttle {
  ticks: number;
  /** The position of the commit index when the window started. */
  readonly commitPosition: number;
  /** The position of each lagging voter's match index when the window started. */
  readonly matchPositions: ReadonlyMap<NodeId, number>;
  /** Null in a window that only measures. */
  readonly limit: CommitLimit | null;
}

/** A token bucket. */
export interface CommitLimit {
  /** Ticks since the limit started. */
  ticks: number;
  /** The rate at the start of the limit. */
  readonly bytesPerTickMin: number;
  /** Follows the rate of the voter, so that writers benefit when the machine gets faster. */
  bytesPerTick: number;
  /** Commits wait while this is not positive. */
  creditBytes: number;
  /** The position up to which commits are paid for. */
  chargedPosition: number;
}

/** How long a leader's own disk or state machine has stood still. */
export interface Stall {
  persistedIndex: LogIndex;
  appliedIndex: LogIndex;
  /** The furthest follower's match when the present standstill began. */
  followerMatchIndex: LogIndex;
  /** The state machine has said since the last tick that it works. */
  isApplying: boolean;
  stalledTicks: number;
  transferTried: boolean;
}

interface LeaseRound {
  readonly round: number;
  readonly sentAtMs: number;
}

export interface Lease {
  /** As of the last `clock`; null before the first. */
  nowMs: number | null;
  /** This node elects nobody before; infinite until a clock says when that is. */
  boundUntilMs: number;
  /** A leader's rounds of heartbeats that may still carry a lease, ascending. */
  rounds: LeaseRound[];
  /** A voter was told to campaign in this term, and the others will not refuse it: no lease until the next. */
  isGivenAway: boolean;
}

/** Gathered by steps, given by the next collect. */
export interface Outbox {
  /** Leave as soon as `currentTerm` is durable. */
  readonly messages: Message[];
  /** Leave when everything before them is durable. */
  readonly afterWrite: Message[];
  readonly readEntries: ReadEntries[];
  readonly sendSnapshots: { readonly to: NodeId; readonly message: Message }[];
  installSnapshot: SnapshotMetadata | null;
  compactTo: LogIndex | null;
  remember: Remember | null;
  readonly readsGranted: ReadGrant[];
  readonly readsRefused: number[];
  readonly proposalsAccepted: { readonly proposalId: number; readonly term: Term }[];
  readonly proposalsRefused: { readonly proposalId: number; readonly reason: ProposalRefusal }[];
  readonly notes: string[];
}

export interface RaftState {
  readonly id: NodeId;
  readonly options: RaftOptions;
  readonly random: RandomState;

  currentTerm: Term;
  votedFor: NodeId | null;
  role: Role;
  leaderId: NodeId | null;
  /** As applied here: changes count from the moment their entry is applied. */
  configuration: Configuration;
  configurationChanged: boolean;
  /** Whether a configuration that was applied in this process held this node. */
  wasMember: boolean;
  /** Who said that this node was removed had applied so much, and no leader has been heard since; 0: nobody has. */
  removalNoticeIndex: LogIndex;
  readonly log: RaftLog;
  /** The newest durable one. */
  snapshot: SnapshotMetadata;
  /** Of this node's disk. */
  room: Room;
  /** For want of room entries of this term's leader were not taken; 0: none were since `room` changed. */
  declinedTerm: Term;
  /** A follower's, of this term. */
  acknowledged: Acknowledged;
  /** A leader's snapshot on its way into log and state: neither is touched meanwhile. */
  installing: SnapshotMetadata | null;

  /** Since the leader was heard, or the campaign began; on a leader since the quorum was checked. */
  electionElapsedTicks: number;
  /** In (electionTimeoutTicks, 2 × electionTimeoutTicks), less while campaigns are early. */
  randomizedTimeoutTicks: number;
  heartbeatElapsedTicks: number;
  /** The leader's connection was reset: so many time-outs more are short. */
  earlyTimeoutsLeft: number;
  /** Of this campaign, by voter. */
  votes: Map<NodeId, boolean>;
  bootScan: BootScan | null;

  /** The leader's, one a member and sorted by id, its own among them; empty on all others. */
  progress: Progress[];
  transferee: NodeId | null;
  /** No change of members is appended before this index is applied. */
  pendingConfigurationIndex: LogIndex;
  /** Not 0 on a leader that is no voter any more: it steps down when this index is committed. */
  leavingIndex: LogIndex;
  /** The last noop of this log that is not the first entry of its term: a leader took its leave with it. 0: none. */
  farewellIndex: LogIndex;
  /** Bytes of entries that this leader has appended and not applied. */
  uncommittedBytes: number;
  /** Cluster time when this leader was elected, and ticks since. */
  electedAt: ClusterTime;
  ticksSinceElected: number;
  pace: AppendPace;
  stall: Stall;
  /** Null unless this node leads and a voter lags. */
  throttle: Throttle | null;
  /** Null without leases. */
  readonly lease: Lease | null;

  /** What this node asks the others since it started, before it votes and acknowledges; null: enough is known. */
  inquiry: Inquiry | null;
  /** The same question after a quorum has answered: the others are asked until this node knows a leader. */
  lateInquiry: Inquiry | null;
  /** The last change of members that is known to be committed, and the memory after which that is not forgotten; 0: it is. */
  committedChange: EntryId | null;
  changeRecordId: number;
  /** The newest terms in which entries were committed, ascending (`history.ts`). */
  committedTerms: readonly CommittedTerm[];
  /** A leader that is ignored in that term, since its history contradicts this node's and it has no quorum; null: none. */
  rival: { readonly nodeId: NodeId; readonly term: Term } | null;
  /** The leader whose last history said that it is the only voter; null: none. */
  loneLeaderId: NodeId | null;
  /** Votes go only to logs that reach so far: the end of the longest one, when this disk was found to be set back. */
  floor: EntryId | null;
  /** This process, and those before it on the same directory. */
  start: Start;
  startsBefore: readonly Start[];
  /** What is remembered of the other members' disks, by id. */
  readonly witnessed: Map<NodeId, Witnessed>;
  /** Since what is remembered was last written. */
  isWitnessChanged: boolean;
  lastRecordId: number;
  /** Since leaders last told how far the members are. */
  witnessTicks: number;
  /** The members read what witnesses say (level 2), though that may not be applied here yet. */
  hasWitnesses: boolean;

  readonly writes: Writes;
  readonly applying: Applying;
  readonly reads: Reads;
  forwarded: ForwardedId[];
  readonly takenForwards: TakenForwards;
  readonly outbox: Outbox;
}

/** Wire ids come in series of so many: two processes of a node count in different ones, whatever each has used. */
export const wireIdsOfSeries: number = 2 ** 20;

export function createOutbox(): Outbox {
  return {
    messages: [],
    afterWrite: [],
    readEntries: [],
    sendSnapshots: [],
    installSnapshot: null,
    compactTo: null,
    remember: null,
    readsGranted: [],
    readsRefused: [],
    proposalsAccepted: [],
    proposalsRefused: [],
    notes: [],
  };
}

export function noStall(): Stall {
  return {
    persistedIndex: 0,
    appliedIndex: 0,
    followerMatchIndex: 0,
    isApplying: false,
    stalledTicks: 0,
    transferTried: false,
  };
}
