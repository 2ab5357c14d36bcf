/**
 * @module
 * What one write is while it waits, and what those are that were proposed together.
 */

import type { Milestones, Outcome } from "../request.ts";
import type { Wait } from "../waits.ts";

/** What a write is told instead of an answer to one request. */
export type OnOutcome = (outcome: Outcome, milestones: Milestones | null) => void;

export interface PendingWrite extends Wait {
  readonly sequence: number;
  /** Of one that several requests share. */
  readonly onOutcome: OnOutcome | null;
  /** Whether somebody is to be told what became of it. */
  awaited: boolean;
  /** Whether it may be proposed again although it may have been executed. */
  readonly keyed: boolean;
  readonly command: Uint8Array;
  readonly arrivedAtMs: number;
  /** The proposal that it is part of; null while it waits here and is certainly in no log. */
  batch: Batch | null;
  /** Answered, or of no interest any more. */
  settled: boolean;
  /** Whether it came back for want of a leader. */
  refused: boolean;
  /** Whether an earlier proposal of it may have been executed: then nothing says that it was not. */
  inDoubt: boolean;
}

export interface Batch extends Milestones {
  readonly proposalId: number;
  readonly writes: readonly PendingWrite[];
  /** Writes whose fate is open, and their bytes. */
  open: number;
  openBytes: number;
  /** What it takes of `proposalsInFlightMax` and of `proposedBytesMax`. */
  places: number;
  bytes: number;
  /** Whether raft has taken it: raft has said so, or one of its writes has a result. */
  taken: boolean;
  /** The term in which raft accepted it; 0 until raft has said so. */
  term: number;
  takenAtMs: number;
  decidedAtMs: number;
}

/** Makes a batch of writes that have `bytes` together. They are part of it from now on. */
export function batchOf(proposalId: number, writes: readonly PendingWrite[], bytes: number, nowMs: number): Batch {
  const batch: Batch = {
    proposalId,
    writes,
    open: writes.length,
    openBytes: bytes,
    places: 0,
    bytes: 0,
    taken: false,
    term: 0,
    askedAtMs: nowMs,
    takenAtMs: 0,
    decidedAtMs: 0,
  };
  for (const write of writes) write.batch = batch;
  return batch;
}

/** Their commands, one after the other; `bytes` is the sum of their lengths. */
export function slabOf(writes: readonly PendingWrite[], bytes: number): Uint8Array {
  const slab = Buffer.allocUnsafe(bytes);
  let start = 0;
  for (const { command } of writes) {
    slab.set(command, start);
    start += command.length;
  }
  return slab;
}

/** The batch as milestones of what is answered in this turn. */
export function decided(batch: Batch | null, nowMs: number): Milestones | null {
  if (batch !== null) batch.decidedAtMs = nowMs;
  return batch;
}
