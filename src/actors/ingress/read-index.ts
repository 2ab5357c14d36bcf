/**
 * @module
 * Reads that wait: for a read index from the leader, for the state to reach it, or for a revision (dissertation §6.4).
 *
 * All waiting linearizable reads share one round, and lease reads share another. A read joins only a round that starts
 * after it arrived.
 */

import { IdMap } from "../../base/async/id-map.ts";
import type { ErrorCode } from "../../base/errors/codes.ts";
import { seeSymptom } from "../../base/errors/symptoms.ts";
import type { ReadGranted, ReadRejected } from "../protocol/ingress-raft.ts";
import type { IngressContext } from "./context.ts";
import { type Milestones, shuttingDown, Ticket } from "./request.ts";
import type { Wait, WaitHolder } from "./waits.ts";

/** Maximum rounds of each kind in flight. With two, reads that arrive during one round need not wait for its end. */
const roundsMax = 2;
/** A round without a response for this long is retried: its request may have been lost on the way to the leader. */
const roundTimeoutMs = 1000;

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
interface ReadQueue {
  readonly requestKind: "readIndex" | "leaseRead";
  waiting: PendingRead[];
  inFlight: number;
}

interface Round extends Milestones {
  readonly readId: number;
  readonly queue: ReadQueue;
  readonly reads: readonly PendingRead[];
  acceptedAtMs: number;
  decidedAtMs: number;
}

export class ConfirmedReads implements WaitHolder {
  readonly #context: IngressContext;
  readonly #rounds = new IdMap<Round>();
  readonly #linearizable: ReadQueue = { requestKind: "readIndex", waiting: [], inFlight: 0 };
  readonly #byLease: ReadQueue = { requestKind: "leaseRead", waiting: [], inFlight: 0 };
  #granted: { readonly readIndex: number; readonly reads: readonly PendingRead[] }[] = [];
  #behind: PendingRead[] = [];
  #lastReadId = 0;
  /** Set when a round was rejected: no round starts until leadership changes or a tick passes. */
  #blocked = false;

  constructor(context: IngressContext) {
    this.#context = context;
  }

  /** Whether any round is in flight, even one whose reads were all cancelled. */
  get hasRoundInFlight(): boolean {
    return this.#rounds.size > 0;
  }

  /** Whether a read waits for an index or a revision that is not applied yet. */
  get awaitsState(): boolean {
    return this.#granted.length > 0 || this.#behind.length > 0;
  }

  onRequest(ticket: Ticket, stale: boolean, minRevision: number, deadlineMs: number): void {
    this.#enqueue(ticket, stale ? null : this.#linearizable, minRevision, deadlineMs);
  }

  onLeaseRequest(ticket: Ticket, minRevision: number, deadlineMs: number): void {
    const queue = this.#context.limits.leaseReads ? this.#byLease : this.#linearizable;
    this.#enqueue(ticket, queue, minRevision, deadlineMs);
  }

  /** With a null queue, the read waits only for its revision. */
  #enqueue(ticket: Ticket, queue: ReadQueue | null, minRevision: number, deadlineMs: number): void {
    const read: PendingRead = {
      ticket,
      deadlineMs,
      holder: this,
      minRevision,
      onReached: null,
      behind: queue === null,
      settled: false,
      round: null,
    };
    this.#context.waits.add(read);
    if (queue !== null) {
      queue.waiting.push(read);
      return;
    }
    this.#behind.push(read);
    // It needs no read index. But requesting one tells this node the commit index now, instead of with the next
    // heartbeat.
    if (minRevision > this.#context.node.revision) this.#linearizable.waiting.push(read);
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
    this.#endRound(round);
    round.acceptedAtMs = this.#context.node.nowMs;
    this.#granted.push({ readIndex: message.readIndex, reads: round.reads });
  }

  onRejected(message: ReadRejected): void {
    const round = this.#rounds.get(message.readId);
    if (round === undefined) return;
    this.#blocked = true;
    this.#requeue(round);
  }

  #requeue(round: Round): void {
    this.#endRound(round);
    const { queue } = round;
    queue.waiting = round.reads.filter((read) => !read.settled).concat(queue.waiting);
  }

  #endRound(round: Round): void {
    this.#rounds.delete(round.readId);
    round.queue.inFlight -= 1;
  }

  unblock(): void {
    this.#blocked = false;
  }

  /** Responds to the reads that the state has caught up with, and starts the next round. */
  flush(): void {
    if (this.#context.node.leadership.removed) this.#rejectUnconfirmed();
    if (this.#granted.length > 0) this.#releaseByIndex();
    if (this.#behind.length > 0) this.#releaseByRevision();
    this.#startRound(this.#linearizable);
    this.#startRound(this.#byLease);
  }

  /** This node was removed: no leader confirms its reads, and its state goes stale. */
  #rejectUnconfirmed(): void {
    const { out, node, waits } = this.#context;
    const detail =
      "this node was removed from the cluster: ask a member, or this one for what it still has with level=stale";
    for (const read of waits.heldBy(this) as readonly PendingRead[]) {
      if (read.behind) continue;
      read.settled = true;
      out.reject(read.ticket, "NO_LEADER", detail, markDecided(read.round, node.nowMs));
    }
  }

  #releaseByIndex(): void {
    const { appliedIndex, readable } = this.#context.node;
    if (!readable) return;
    const remaining = this.#granted.filter((group) => group.readIndex > appliedIndex);
    if (remaining.length === this.#granted.length) return;
    for (const group of this.#granted) {
      if (group.readIndex > appliedIndex) continue;
      for (const read of group.reads) this.#onReachedIndex(read);
    }
    this.#granted = remaining;
  }

  #onReachedIndex(read: PendingRead): void {
    if (read.settled || read.behind) return;
    if (read.onReached !== null) {
      read.settled = true;
      read.onReached();
    } else if (read.minRevision > this.#context.node.revision) {
      read.behind = true;
      this.#behind.push(read);
    } else {
      this.#respond(read);
    }
  }

  #releaseByRevision(): void {
    const { revision, readable } = this.#context.node;
    if (!readable) return;
    this.#behind = this.#behind.filter((read) => {
      if (read.settled) return false;
      if (read.minRevision > revision) return true;
      this.#respond(read);
      return false;
    });
  }

  #startRound(queue: ReadQueue): void {
    const { out, node } = this.#context;
    if (queue.waiting.length === 0 || this.#blocked || queue.inFlight >= roundsMax) return;
    if (node.leadership.leaderId === null) return;
    const reads = queue.waiting.filter((read) => !read.settled);
    queue.waiting = [];
    if (reads.length === 0) return;
    const readId = ++this.#lastReadId;
    const round: Round = { readId, queue, reads, requestedAtMs: node.nowMs, acceptedAtMs: 0, decidedAtMs: 0 };
    for (const read of reads) read.round = round;
    this.#rounds.add(readId, round);
    queue.inFlight += 1;
    out.toRaft.push({ kind: queue.requestKind, readId });
  }

  onTick(): void {
    this.#blocked = false;
    const { nowMs } = this.#context.node;
    for (const round of this.#rounds.values()) {
      if (nowMs - round.requestedAtMs >= roundTimeoutMs) this.#requeue(round);
    }
    for (const queue of [this.#linearizable, this.#byLease]) {
      queue.waiting = queue.waiting.filter((read) => !read.settled);
    }
    this.#granted = this.#granted.filter(({ reads }) => reads.some((read) => !read.settled));
    this.#behind = this.#behind.filter((read) => !read.settled);
  }

  onDeadline(read: PendingRead, stopping: boolean): void {
    const { out, node } = this.#context;
    const milestones = markDecided(read.round, node.nowMs);
    const reject = (code: ErrorCode, detail: string): void => out.reject(read.ticket, code, detail, milestones);
    read.settled = true;
    if (stopping) out.respond(read.ticket, shuttingDown, milestones);
    else if (read.behind) reject("TOO_STALE", behindDetail(read.minRevision, node.revision));
    else if (node.leadership.leaderId === null)
      reject("NO_LEADER", `no leader confirmed the read in time. ${seeSymptom.noLeader}`);
    else reject("TIMEOUT", "the read timed out: the leader did not confirm it, or this node is too far behind");
  }

  #respond(read: PendingRead): void {
    const { out, node } = this.#context;
    read.settled = true;
    out.readable(read.ticket, markDecided(read.round, node.nowMs));
  }
}

/** Stamps the round with this step's time, and returns it as the milestones of a response. */
function markDecided(round: Round | null, nowMs: number): Milestones | null {
  if (round !== null) round.decidedAtMs = nowMs;
  return round;
}

function behindDetail(wanted: number, applied: number): string {
  return applied < wanted ? `this node is at revision ${applied}, not yet at ${wanted}` : "the state is not open";
}
