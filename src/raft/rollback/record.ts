/**
 * @module
 * The data that rollback detection stores beside the log and sends to peers (`witness.ts`, `history.ts`).
 */

import type { EntryId, LogIndex, NodeId, Term } from "../types.ts";

/** One process of a data directory. Numbers rise by one; the token tells two processes on copies of it apart. */
export interface Start {
  readonly number: number;
  readonly token: number;
}

/**
 * How far a disk had come: the term that it held, and the end of its log. Both are durable before a node says anything
 * that rests on them. A log may become shorter, but only in a later term. So by term first, this never goes back.
 */
export interface Reach {
  readonly term: Term;
  readonly index: LogIndex;
}

/** What is remembered of one member's data directory. */
export interface Witnessed {
  readonly nodeId: NodeId;
  readonly incarnation: string;
  /** Null: none of its processes has asked here yet. */
  readonly start: Start | null;
  readonly reach: Reach;
}

/** A term in which a leader has committed entries. */
export interface CommittedTerm {
  readonly term: Term;
  /** The start token of the process that led it. */
  readonly token: number;
  /** Its first entry that the leader's log still held. */
  readonly firstIndex: LogIndex;
  /** The term of the entry before `firstIndex`. */
  readonly previousTerm: Term;
}

/** What a node sends for comparison. */
export interface History {
  /** The sender's start token. For a leader, it identifies the current term before anything in it is committed. */
  readonly token: number;
  /** The last entry that the sender knows to be committed. */
  readonly committed: EntryId;
  /** Ascending. */
  readonly terms: readonly CommittedTerm[];
  /** The sender leads as the only voter, so it needed no vote. */
  readonly isAlone: boolean;
}

/** What a node keeps beside its log. */
export interface WitnessRecord {
  /** Of this process. */
  readonly start: Start;
  /** The last ones before it, oldest first. */
  readonly startsBefore: readonly Start[];
  /** See `RaftState`. */
  readonly floor: EntryId | null;
  /** Whether this disk lacks what it once held, and the other voters have not all answered since. */
  readonly isSetBack: boolean;
  /** The last change of members that this node knows to be committed; null: none was since this is kept. */
  readonly committedChange: EntryId | null;
  /** See `history.ts`. Absent in the records of older releases. */
  readonly committedTerms?: readonly CommittedTerm[];
  readonly witnessed: readonly Witnessed[];
}
