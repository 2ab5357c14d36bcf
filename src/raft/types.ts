/**
 * @module
 * The basic types of Raft: terms, indices, entries (§5.1, §5.3, Figure 2).
 *
 * Numbers are not branded, because arithmetic would need a cast on every line. Two numbers that could be confused in an
 * argument list are passed in an object with named fields (`EntryId`).
 */

/** Names a node for its whole life. Compared as a string, bytewise. */
export type NodeId = string;

/** A logical clock (§5.1). 0 is before the first election. */
export type Term = number;

/** A position in the log, from 1. Index 0 is before the log. */
export type LogIndex = number;

/** Milliseconds of cluster time, stamped by leaders. Never decreases, and never runs faster than ticks. */
export type ClusterTime = number;

/** Numbers the appends of one node's process, from 1, without gaps. 0 is before the first. */
export type WriteId = number;

/** Two logs that hold an entry with the same id are the same up to it (§5.3, Log Matching). */
export interface EntryId {
  readonly term: Term;
  readonly index: LogIndex;
}

interface EntryHeader extends EntryId {
  /** The cluster time at which its leader appended it. */
  readonly time: ClusterTime;
}

/** What the state machine executes. The core never looks into `command`. */
export interface CommandEntry extends EntryHeader {
  readonly kind: "command";
  readonly command: Uint8Array;
}

/** The first entry of a leader's term (§8): lets it commit what came before. */
export interface NoopEntry extends EntryHeader {
  readonly kind: "noop";
}

export interface ConfigurationEntry extends EntryHeader {
  readonly kind: "configuration";
  readonly change: ConfigurationChange;
}

export type Entry = CommandEntry | NoopEntry | ConfigurationEntry;

/** A member's addresses and identity. The core stores it, and reads only `incarnation` and `standing`. */
export interface Member {
  /** `host:port` of its HTTP listener, as others reach it. */
  readonly httpAddr: string;
  /** `host:port` of its peer listener, as others reach it. */
  readonly raftAddr: string;
  /** The id of its data directory; a wiped disk gets a new one. Empty if not known yet. */
  readonly incarnation: string;
  /**
   * The intended role: a learner with `voter` is promoted once it has caught up, and a member with `leaving` is
   * dropped once the policy allows it. Members are stored and sent as maps, so the name of this field is part of those
   * formats.
   */
  readonly standing: "voter" | "learner" | "leaving";
}

/** The rules by which the leader of a managed cluster changes its members (`members/policy.ts`). */
export interface Policy {
  /** The fewest voters, except during a replacement. */
  readonly expect: number;
  /** How long a member may be silent before it is dropped. */
  readonly dropAfterMs: number;
}

export interface FoundingVoter extends Omit<Member, "standing"> {
  readonly nodeId: NodeId;
}

/** The first configuration of a managed cluster. */
export interface Founding {
  readonly voters: readonly FoundingVoter[];
  readonly policy: Policy;
}

/**
 * The members of the cluster (§6, dissertation §4.3). `votersOutgoing` is empty except in a joint configuration.
 *
 * Lists are sorted and have no duplicates. `members` has exactly the ids in the lists.
 */
export interface Configuration {
  readonly voters: readonly NodeId[];
  readonly votersOutgoing: readonly NodeId[];
  readonly learners: readonly NodeId[];
  /** Voters of the outgoing half that become learners when the joint configuration is left. */
  readonly learnersNext: readonly NodeId[];
  /** Whether the leader leaves the joint configuration automatically. */
  readonly autoLeave: boolean;
  readonly members: Readonly<Record<NodeId, Member>>;
  /**
   * The cluster version (`cluster-version.ts`); omitted at version 1. The field's name is part of the stored format.
   */
  readonly level?: number;
  /** Removed ids whose certificates grant nothing, oldest first (`members/configuration.ts`). Omitted when empty. */
  readonly revoked?: readonly NodeId[];
  /** Only a managed cluster has one. */
  readonly policy?: Policy;
}

export type ConfigurationStep =
  | { readonly kind: "addVoter"; readonly nodeId: NodeId; readonly member: Member }
  | { readonly kind: "addLearner"; readonly nodeId: NodeId; readonly member: Member }
  /** With `revokes`, the id is also added to `Configuration.revoked`. */
  | { readonly kind: "remove"; readonly nodeId: NodeId; readonly revokes?: true }
  | { readonly kind: "update"; readonly nodeId: NodeId; readonly member: Member };

/**
 * A membership change. One step with `auto` is a simple change. Several steps, `jointImplicit` (left automatically) and
 * `jointExplicit` (left by a change without steps) use a joint configuration.
 */
export interface ConfigurationChange {
  readonly steps: readonly ConfigurationStep[];
  readonly transition: "auto" | "jointImplicit" | "jointExplicit";
  /** Raises the cluster version, and changes no members. The field's name is part of the stored format. */
  readonly level?: number;
  /** Only in the first entry of a managed cluster, which sets all voters, the cluster version and the policy at once. */
  readonly policy?: Policy;
}

/** The state that must be durable before a message with this term or vote is sent (Figure 2, persistent state). */
export interface HardState {
  readonly currentTerm: Term;
  readonly votedFor: NodeId | null;
}

/** Describes a snapshot that replaces all entries up to and including `lastIncludedIndex` (§7). */
export interface SnapshotMetadata {
  readonly lastIncludedIndex: LogIndex;
  readonly lastIncludedTerm: Term;
  /** Cluster time of the last included entry. */
  readonly lastIncludedTime: ClusterTime;
  readonly configuration: Configuration;
}

/** The entries from `firstIndex` up to the next run have this `term`. */
export interface TermRun {
  readonly term: Term;
  readonly firstIndex: LogIndex;
}

export type Role = "follower" | "preCandidate" | "candidate" | "leader";

export const emptyConfiguration: Configuration = {
  voters: [],
  votersOutgoing: [],
  learners: [],
  learnersNext: [],
  autoLeave: false,
  members: {},
};

/**
 * `ample`: enough for everything. `scarce`: only enough for writes that free space, so the log is compacted right up to
 * each snapshot. `none`: a follower accepts no more entries. It still votes and follows its leader, and catches up once
 * there is space.
 */
export type FreeSpace = "ample" | "scarce" | "none";

export interface ShortOfSpace {
  readonly id: NodeId;
  readonly freeSpace: Exclude<FreeSpace, "ample">;
}
