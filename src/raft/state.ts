/**
 * @module
 * The state of a core: plain data that only `step` and `collect` modify, in place. `RaftState` starts with the state
 * of Figure 2 of the Raft paper. The types after it hold the rest, one subject each.
 */

import type { PeerRecordsWrite, ReadEntries, ReadGrant } from "./effect.ts";
import type { RaftLog } from "./log/log.ts";
import type { Message, ProposalRejection } from "./message.ts";
import type { RaftOptions } from "./options.ts";
import type { RandomState } from "./random.ts";
import type { Progress } from "./replication/progress.ts";
import type { RollbackState } from "./rollback/state.ts";
import type {
  ClusterTime,
  Configuration,
  ConfigurationEntry,
  Entry,
  FreeSpace,
  HardState,
  LogIndex,
  NodeId,
  Role,
  SnapshotMetadata,
  Term,
  WriteId,
} from "./types.ts";

export interface RaftState {
  // Figure 2, persistent state on all servers. It is durable before a message that depends on it is sent (`writes`).
  currentTerm: Term;
  votedFor: NodeId | null;
  /** Also holds the volatile state on all servers: `commitIndex`, and `lastApplied` as `appliedIndex`. */
  readonly log: RaftLog;

  // Figure 2, volatile state on leaders.
  /** `nextIndex` and `matchIndex` of each member, including the leader itself, sorted by id. Empty on other nodes. */
  progress: Progress[];

  // Roles and elections (§5.1, §5.2).
  readonly id: NodeId;
  role: Role;
  leaderId: NodeId | null;
  /** The votes of the current campaign, by voter. */
  readonly votes: Map<NodeId, boolean>;
  readonly timers: RaftTimers;

  // Membership changes (§6).
  /** The applied configuration. A change takes effect when its entry is applied. */
  configuration: Configuration;
  readonly membership: MembershipState;

  // Log compaction (§7).
  /** The newest durable snapshot. */
  snapshot: SnapshotMetadata;
  /** The leader's snapshot that is being installed. Log and state must not change meanwhile. */
  installing: SnapshotMetadata | null;
  /** The cost of writing or installing a snapshot (`catch-up.ts`). 0: one is sent only for compacted entries. */
  snapshotCost: number;
  /** The cost of installing the newest snapshot, which is higher if the state has shrunk since. */
  newestSnapshotCost: number;
  /** Whether the owner would compact the history before a newcomer gets the state. */
  newcomersWait: boolean;
  /** The average number of keys changed by an entry that was applied before this process started. 0 if unknown. */
  changesPerEntry: number;

  // Clients (§8).
  readonly reads: Reads;
  /** Null without leases. */
  readonly lease: ReadLease | null;
  readonly forwarded: ForwardedId[];
  readonly receivedForwards: ReceivedForwards;

  // Extensions beyond the paper.
  leadership: LeaderState;
  /** What this follower has acknowledged in the current term. */
  acknowledged: Acknowledged;
  readonly disk: Disk;
  readonly rollback: RollbackState;

  // The core does no I/O. These are its settings, and its exchange with the disk, the state machine and the network.
  readonly options: RaftOptions;
  readonly random: RandomState;
  readonly writes: Writes;
  readonly applying: Applying;
  readonly outbox: Outbox;
}

export interface RaftTimers {
  /** Ticks since the leader was heard or the campaign started; on a leader, since the last quorum check. */
  electionElapsedTicks: number;
  /** In (electionTimeoutTicks, 2 × electionTimeoutTicks), or less for an early timeout. */
  randomizedTimeoutTicks: number;
  heartbeatElapsedTicks: number;
  /** How many more election timeouts are shortened because the leader's connection was reset. */
  earlyTimeoutsLeft: number;
  /** Cluster time when this leader was elected, and the ticks since that count. Negative while it stands still. */
  electedAt: ClusterTime;
  ticksSinceElected: number;
  /** Whether a leader records the cluster time while no other entries do (`time-record.ts`). */
  recordsTime: boolean;
}

/** What membership changes need besides the configuration. Unlike `LeaderState`, it outlasts a term. */
export interface MembershipState {
  /** Whether any configuration applied by this process included this node. */
  wasMember: boolean;
  /** The `appliedIndex` in the last removal notice. 0: no notice, or a leader was heard since. */
  removalNoticeIndex: LogIndex;
  /** The index of the last noop that a removed leader appended before leaving (`isLeaveNoop`); 0: none. */
  leaveNoopIndex: LogIndex;
  bootScan: BootScan | null;
  /** A leader raises the cluster version no further. Processes that are no members yet may not read more. */
  clusterVersionLimit: number;
  /** The ticks that a leader still waits before it starts a transfer that its policy demands. */
  transferDelayTicks: number;
}

/** A leader's state for leadership transfer, membership changes and flow control. Reset with each change of term. */
export interface LeaderState {
  transferee: NodeId | null;
  /** No membership change is appended before this index is applied. */
  pendingConfigurationIndex: LogIndex;
  /** On a leader that is no longer a voter: it steps down when this index is committed. Otherwise 0. */
  leavingIndex: LogIndex;
  /** Bytes of entries that this leader has appended and not applied. */
  uncommittedBytes: number;
  readonly pace: AppendPace;
  stall: Stall;
  /** Null unless this node leads and a voter lags. */
  throttle: Throttle | null;
}

/** The space on this node's disk (`disk-full.ts`). */
export interface Disk {
  freeSpace: FreeSpace;
  /** The size of the commands that it still accepts while `freeSpace` is `none`. */
  allowedBytes: number;
  /** The term in which entries were declined for lack of space; 0: none since the other fields were set. */
  declinedTerm: Term;
}

/** A write that the disk has not acknowledged. */
export interface UnackedWrite {
  readonly writeId: WriteId;
  readonly term: Term;
  readonly lastIndex: LogIndex;
  /** As of this write. */
  readonly currentTerm: Term;
  /** The write makes the log durable up to here. Lowered if its entries are overwritten in the meantime. */
  coveredIndex: LogIndex;
}

/** A message that must not be sent before that write is durable. */
export interface HeldMessage {
  readonly writeId: WriteId;
  readonly message: Message;
}

export interface Writes {
  lastWriteId: WriteId;
  persistedWriteId: WriteId;
  /** The write that holds `currentTerm`. */
  termWriteId: WriteId;
  /** The hard state of the last append, used to detect changes. */
  emittedHardState: HardState;
  durableTerm: Term;
  pending: UnackedWrite[];
  held: HeldMessage[];
}

/** The entries passed to the state machine in one `apply`. */
export interface ApplyingChunk {
  readonly lastIndex: LogIndex;
  readonly bytes: number;
}

export interface Applying {
  chunks: ApplyingChunk[];
  bytes: number;
  /** Emitted configuration entries, which take effect when they are applied. */
  changes: ConfigurationEntry[];
  /** The first index of the pending disk read; 0: none. */
  awaitedFrom: LogIndex;
  /** Entries read from disk that follow `emittedIndex`. The next collect emits them. */
  read: readonly Entry[];
}

/** A read requested on this node that no leader has granted yet. */
export interface LocalRead {
  readonly readId: number;
  /** Its id on the wire. Differs from the ids of this node's earlier processes, whose responses may still arrive. */
  readonly wireId: number;
  /** Whether the leader's lease is sufficient. */
  readonly byLease: boolean;
  waitedTicks: number;
}

/** A read that this node confirms as the leader. */
export interface LeaderRead {
  readonly from: NodeId;
  /** The wire id that the requesting node assigned. */
  readonly wireId: number;
  /** Null until an entry of this term is committed (dissertation §6.4, step 1). */
  readIndex: LogIndex | null;
  /** The round that confirms it; 0 until that round has started. */
  round: number;
}

export interface Reads {
  local: LocalRead[];
  confirming: LeaderRead[];
  /** The last round started. Increases for the life of the process. */
  round: number;
  /** The value of `round` at the last tick as leader. */
  roundAtTick: number;
  /** The highest index that a read granted on this node waits for. */
  grantedIndex: LogIndex;
  nextWireId: number;
}

/** A forwarded proposal. A rejection refers to it by `wireId`. */
export interface ForwardedId {
  readonly wireId: number;
  readonly proposalId: number;
}

/** Detects duplicates among the proposals forwarded to this node as leader. */
export interface ReceivedForwards {
  /** The last term that this process led; 0: none. */
  term: Term;
  /** The last id received in each series of each sender, oldest series first. */
  readonly lastIds: Map<string, number>;
}

/** The search for configuration entries in the log found at startup. It must finish before a campaign. */
export interface BootScan {
  nextIndex: LogIndex;
  /** The last entry to scan. */
  lastIndex: LogIndex;
  /** Membership changes above `appliedIndex`, ascending. */
  found: ConfigurationEntry[];
  /** How many of them, from the first, are proved committed by later entries. */
  committed: number;
  /** The first index of the pending disk read; 0: none. */
  awaitedFrom: LogIndex;
}

/** How far this log matches the current leader's, and how much of that was reported to the leader. */
export interface Acknowledged {
  matchIndex: LogIndex;
  reportedIndex: LogIndex;
  /** The commit index in the leader's first append; null before it. */
  firstLeaderCommit: LogIndex | null;
  /** The leader has committed an entry of its own term without this node. */
  isBypassed: boolean;
}

/** A leader's recent append rate, which predicts whether more entries will follow soon. */
export interface AppendPace {
  /** The number of appends with entries in this tick. */
  appends: number;
  appendsLastTick: number;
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

/** Tracks how long a leader's disk or state machine has been stalled. */
export interface Stall {
  persistedIndex: LogIndex;
  appliedIndex: LogIndex;
  /** The highest follower `matchIndex` when the current stall started. */
  followerMatchIndex: LogIndex;
  /** The state machine has reported activity since the last tick. */
  isApplying: boolean;
  stalledTicks: number;
  transferTried: boolean;
}

interface LeaseRound {
  readonly round: number;
  readonly sentAtMs: number;
}

export interface ReadLease {
  /** As of the last `clock`; null before the first. */
  nowMs: number | null;
  /** This node withholds its vote until then. Infinite until the first `clock` input sets it. */
  voteHeldUntilMs: number;
  /** A leader's rounds of heartbeats that may still carry a lease, ascending. */
  rounds: LeaseRound[];
  /**
   * A voter was told to campaign in this term, and vote holds do not stop it. There is no lease until the next term.
   */
  isRevoked: boolean;
}

/** Effects that steps accumulate and the next collect returns. */
export interface Outbox {
  /** Sent as soon as `currentTerm` is durable. */
  readonly messages: Message[];
  /** Sent once all earlier writes are durable. */
  readonly afterWrite: Message[];
  readonly readEntries: ReadEntries[];
  readonly sendSnapshots: { readonly to: NodeId; readonly message: Message }[];
  installSnapshot: SnapshotMetadata | null;
  compactTo: LogIndex | null;
  savePeerRecords: PeerRecordsWrite | null;
  readonly readsGranted: ReadGrant[];
  readonly readsRejected: number[];
  readonly proposalsAccepted: { readonly proposalId: number; readonly term: Term }[];
  readonly proposalsRejected: { readonly proposalId: number; readonly reason: ProposalRejection }[];
  readonly notes: string[];
  configurationChanged: boolean;
}

/** The size of a series of wire ids. Each process of a node counts in a different series. */
export const wireIdsPerSeries: number = 2 ** 20;

export function createOutbox(): Outbox {
  return {
    messages: [],
    afterWrite: [],
    readEntries: [],
    sendSnapshots: [],
    installSnapshot: null,
    compactTo: null,
    savePeerRecords: null,
    readsGranted: [],
    readsRejected: [],
    proposalsAccepted: [],
    proposalsRejected: [],
    notes: [],
    configurationChanged: false,
  };
}

export function noLeadership(): LeaderState {
  return {
    transferee: null,
    pendingConfigurationIndex: 0,
    leavingIndex: 0,
    uncommittedBytes: 0,
    pace: { appends: 0, appendsLastTick: 0 },
    stall: noStall(),
    throttle: null,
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
