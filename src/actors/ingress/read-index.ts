/**
 * @module
 * Reads that wait: for a read index from the leader, for the state to reach it, or for a revision (dissertation §6.4).
 *
 * All waiting linearizable reads share one round, and lease reads share another. A read joins only a round that starts
 * after it arrived.
 */

import type { ErrorCode } from "../../base/errors/codes.ts";
import type { ReadGranted, ReadRefused } from "../protocol/ingress-raft.ts";
import type { Parts } from "./parts.ts";
import { type Milestones, shuttingDown, Ticket } from "./request.ts";
import type { Holder, Wait } from "./waits.ts";

/** Maximum rounds of each kind in flight. With two, reads that arrive during one round need not wait for its end. */
const roundsMax = 2;
/** A round without a response for this long is retried: its request may have been lost on the way to the leader. */
const roundPatienceMs = 1000;

interface PendingRead extends Wait {
  readonly minRevision: number;
  /** Set for a barrier: called instead of sending a response. */
  readonly onReached: (() => void) | null;
  /** Whether it waits only for `minRevision`. */
  behind: boolean;
  settled: boolean;
  /** The round that it is or was part of. */
  round: Round | null;
}

/** A wait for this node to catch up. */
export interface Barrier {
  cancel(): void;
}

/** The reads of one kind, which use the same request to raft. */
interface Lane {
  readonly ask: "readIndex" | "leaseRead";
  waiting: PendingRead[];
  underWay: number;
}

interface Round extends Milestones {
  readonly lane: Lane;
  readonly reads: readonly PendingRead[];
  takenAtMs: number;
  decidedAtMs: number;
}

export class ConfirmedReads implements Holder {
  readonly #parts: Parts;
  readonly #rounds = new Map<number, Round>();
  readonly #linearizable: Lane = { ask: "readIndex", waiting: [], underWay: 0 };
  readonly #byLease: Lane = { ask: "leaseRead", waiting: [], underWay: 0 };
  #granted: { readonly readIndex: number; readonly reads: readonly PendingRead[] }[] = [];
  #behind: PendingRead[] = [];
  #lastReadId = 0;
  /** Set when a round was rejected: no round starts until leadership changes or a tick passes. */
  #blocked = false;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** Whether any round is in flight, even one whose reads were all cancelled. */
  get isAsking(): boolean {
    return this.#rounds.size > 0;
  }

  /** Whether a read waits for an index or a revision that is not applied yet. */
  get awaitsState(): boolean {
    return this.#granted.length > 0 || this.#behind.length > 0;
  }

  onRequest(ticket: Ticket, stale: boolean, minRevision: number, deadlineMs: number): void {
    this.#take(ticket, stale ? null : this.#linearizable, minRevision, deadlineMs);
  }

  onLeaseRequest(ticket: Ticket, minRevision: number, deadlineMs: number): void {
    const lane = this.#parts.limits.leaseReads ? this.#byLease : this.#linearizable;
    this.#take(ticket, lane, minRevision, deadlineMs);
  }

  /** With a null queue, the read waits only for its revision. */
  #take(ticket: Ticket, lane: Lane | null, minRevision: number, deadlineMs: number): void {
    const read: PendingRead = {
      ticket,
      deadlineMs,
      holder: this,
      minRevision,
      onReached: null,
      behind: lane === null,
      settled: false,
      round: null,
    };
    this.#parts.waits.add(read);
    if (lane !== null) {
      lane.waiting.push(read);
      return;
    }
    this.#behind.push(read);
    // It needs no read index. But requesting one tells this node the commit index now, instead of with the next
    // heartbeat.
    if (minRevision > this.#parts.node.revision) this.#linearizable.waiting.push(read);
  }

  /** Calls back, unless cancelled, once this node has applied everything that any node acknowledged before now. */
  barrier(onReached: () => void): Barrier {
    const read: PendingRead = {
      ticket: new Ticket(),
      deadlineMs: Number.POSITIVE_INFINITY,
      holder: this,
      minRevision: 0,
      onReached,
      behind: false,
      settled: false,
      round: null,
    };
    this.#linearizable.waiting.push(read);
    return {
      cancel: () => {
        read.settled = true;
      },
    };
  }

  onCancelled(read: PendingRead): void {
    read.settled = true;
  }

  onGranted(message: ReadGranted): void {
    const round = this.#rounds.get(message.readId);
    if (round === undefined) return;
    this.#end(message.readId, round);
    round.takenAtMs = this.#parts.node.nowMs;
    this.#granted.push({ readIndex: message.readIndex, reads: round.reads });
  }

  onRefused(message: ReadRefused): void {
    const round = this.#rounds.get(message.readId);
    if (round === undefined) return;
    this.#blocked = true;
    this.#takeBack(message.readId, round);
  }

  #takeBack(readId: number, round: Round): void {
    this.#end(readId, round);
    const { lane } = round;
    lane.waiting = round.reads.filter((read) => !read.settled).concat(lane.waiting);
  }

  #end(readId: number, round: Round): void {
    this.#rounds.delete(readId);
    round.lane.underWay -= 1;
  }

  unblock(): void {
    this.#blocked = false;
  }

  /** Responds to the reads that the state has caught up with, and starts the next round. */
  flush(): void {
    if (this.#parts.node.leadership.removed) this.#refuseUnconfirmed();
    if (this.#granted.length > 0) this.#reachIndex();
    if (this.#behind.length > 0) this.#reachRevision();
    this.#ask(this.#linearizable);
    this.#ask(this.#byLease);
  }

  /** This node was removed: no leader confirms its reads, and its state goes stale. */
  #refuseUnconfirmed(): void {
    const { out, node, waits } = this.#parts;
    const detail =
      "this node was removed from the cluster: ask a member, or this one for what it still has with level=stale";
    for (const read of waits.heldBy(this) as readonly PendingRead[]) {
      if (read.behind) continue;
      read.settled = true;
      out.refuse(read.ticket, "NO_LEADER", detail, decided(read.round, node.nowMs));
    }
  }

  #reachIndex(): void {
    const { appliedIndex, readable } = this.#parts.node;
    if (!readable) return;
    const still = this.#granted.filter((group) => group.readIndex > appliedIndex);
    if (still.length === this.#granted.length) return;
    for (const group of this.#granted) {
      if (group.readIndex > appliedIndex) continue;
      for (const read of group.reads) this.#onReachedIndex(read);
    }
    this.#granted = still;
  }

  #onReachedIndex(read: PendingRead): void {
    if (read.settled || read.behind) return;
    if (read.onReached !== null) {
      read.settled = true;
      read.onReached();
    } else if (read.minRevision > this.#parts.node.revision) {
      read.behind = true;
      this.#behind.push(read);
    } else {
      this.#answer(read);
    }
  }

  #reachRevision(): void {
    const { revision, readable } = this.#parts.node;
    if (!readable) return;
    this.#behind = this.#behind.filter((read) => {
      if (read.settled) return false;
      if (read.minRevision > revision) return true;
      this.#answer(read);
      return false;
    });
  }

  #ask(lane: Lane): void {
    const { out, node } = this.#parts;
    if (lane.waiting.length === 0 || this.#blocked || lane.underWay >= roundsMax) return;
    if (node.leadership.leaderId === null) return;
    const reads = lane.waiting.filter((read) => !read.settled);
    lane.waiting = [];
    if (reads.length === 0) return;
    const readId = ++this.#lastReadId;
    const round: Round = { lane, reads, askedAtMs: node.nowMs, takenAtMs: 0, decidedAtMs: 0 };
    for (const read of reads) read.round = round;
    this.#rounds.set(readId, round);
    lane.underWay += 1;
    out.toRaft.push({ kind: lane.ask, readId });
  }

  onTick(): void {
    this.#blocked = false;
    const { nowMs } = this.#parts.node;
    for (const [readId, round] of this.#rounds) {
      if (nowMs - round.askedAtMs >= roundPatienceMs) this.#takeBack(readId, round);
    }
    for (const lane of [this.#linearizable, this.#byLease]) {
      lane.waiting = lane.waiting.filter((read) => !read.settled);
    }
    this.#granted = this.#granted.filter(({ reads }) => reads.some((read) => !read.settled));
    this.#behind = this.#behind.filter((read) => !read.settled);
  }

  onDeadline(read: PendingRead, stopping: boolean): void {
    const { out, node } = this.#parts;
    const milestones = decided(read.round, node.nowMs);
    const refuse = (code: ErrorCode, detail: string): void => out.refuse(read.ticket, code, detail, milestones);
    read.settled = true;
    if (stopping) out.answer(read.ticket, shuttingDown, milestones);
    else if (read.behind) refuse("TOO_STALE", behindDetail(read.minRevision, node.revision));
    else if (node.leadership.leaderId === null) refuse("NO_LEADER", "no leader confirmed the read in time");
    else refuse("TIMEOUT", "the read was not confirmed, or not caught up with, in time");
  }

  #answer(read: PendingRead): void {
    const { out, node } = this.#parts;
    read.settled = true;
    out.readable(read.ticket, decided(read.round, node.nowMs));
  }
}

/** Stamps the round with this step's time, and returns it as the milestones of a response. */
function decided(round: Round | null, nowMs: number): Milestones | null {
  if (round !== null) round.decidedAtMs = nowMs;
  return round;
}

function behindDetail(wanted: number, applied: number): string {
  return applied < wanted ? `this node is at revision ${applied}, not yet at ${wanted}` : "the state is not open";
}
