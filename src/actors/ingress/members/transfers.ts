/**
 * @module
 * Leadership transfer on request (`POST /cluster/transfer`, dissertation §3.10).
 *
 * This node may learn of the new leader before all of that node's threads do, and before the old leader does. After the
 * response, every node must report the same leader. So the response waits until the new leader has confirmed a read in
 * its term, and all live voters have acknowledged it.
 */

import type { MemberProgress } from "../../protocol/ingress-raft.ts";
import type { IngressContext } from "../context.ts";
import type { Barrier, ConfirmedReads } from "../read-index.ts";
import type { Ticket } from "../request.ts";
import type { Wait, WaitHolder } from "../waits.ts";
import { type ConfigurationBarriers, catchUpMsMax } from "./configuration-barriers.ts";
import type { Inspections } from "./inspections.ts";
import type { LeaderView } from "./leader-view.ts";

/**
 * The transfer request may be lost on its way to the leader, so it is repeated after this time. Not sooner: a leader
 * accepts no proposals while it waits for the transferee, and aborts the transfer by itself.
 */
const repeatMs = 2_000;
/** The interval between polls of the new leader for the voters that have acknowledged it. */
const pollIntervalMs = 10;
/** The longest wait for a voter to acknowledge the new leader. */
const acknowledgeMsMax = 1_000;

/** The transferee leads in this term, as far as this node knows. */
interface Takeover {
  readonly term: number;
  readonly sinceMs: number;
  readonly barrier: Barrier;
  /** Whether the new leader has confirmed a read. */
  confirmed: boolean;
  /** When the next poll may be sent; infinite while one is in flight. */
  nextPollMs: number;
}

interface PendingTransfer extends Wait {
  readonly transferee: string;
  readonly admittedMs: number;
  requestedAtMs: number;
  /** Whether the leader reported the transferee as healthy. */
  healthy: boolean;
  /** The members that the old leader reported as healthy. */
  alive: ReadonlySet<string>;
  takeover: Takeover | null;
  /** The wait for the current configuration; null as long as the transferee is known to be a voter. */
  barrier: Barrier | null;
  isCaughtUp: boolean;
}

export class Transfers implements WaitHolder {
  readonly #context: IngressContext;
  readonly #reads: ConfirmedReads;
  readonly #configurations: ConfigurationBarriers;
  readonly #inspections: Inspections;
  readonly #view: LeaderView;
  readonly #pending = new Set<PendingTransfer>();

  constructor(
    context: IngressContext,
    reads: ConfirmedReads,
    configurations: ConfigurationBarriers,
    inspections: Inspections,
    view: LeaderView,
  ) {
    this.#context = context;
    this.#reads = reads;
    this.#configurations = configurations;
    this.#inspections = inspections;
    this.#view = view;
  }

  onRequest(ticket: Ticket, transferee: string, deadlineMs: number): void {
    const admittedMs = this.#context.node.nowMs;
    const transfer: PendingTransfer = {
      ticket,
      deadlineMs,
      holder: this,
      transferee,
      admittedMs,
      requestedAtMs: Number.NEGATIVE_INFINITY,
      healthy: true,
      alive: new Set(),
      takeover: null,
      barrier: null,
      isCaughtUp: false,
    };
    this.#pending.add(transfer);
    this.#context.waits.add(transfer);
    this.#advance(transfer);
  }

  onCancelled(transfer: PendingTransfer): void {
    transfer.barrier?.cancel();
    transfer.takeover?.barrier.cancel();
    this.#pending.delete(transfer);
  }

  /** Leadership, the members or the leader's view of them have changed. */
  onClusterChanged(): void {
    for (const transfer of this.#pending) this.#advance(transfer);
  }

  #advance(transfer: PendingTransfer): void {
    const { node } = this.#context;
    const { leaderId, configuration } = node.leadership;
    const { transferee } = transfer;
    if (leaderId === null) return;
    if (!configuration.voters.includes(transferee)) {
      if (this.#mayBeOutdated(transfer)) this.#catchUp(transfer);
      else this.#rejectNonVoter(transfer);
    } else if (leaderId === transferee) {
      this.#confirm(transfer);
    } else if (node.nowMs - transfer.requestedAtMs >= repeatMs) {
      this.#requestTransfer(transfer);
    }
  }

  /**
   * The transferee may have become a voter through a change that another node has acknowledged, and this node has not
   * applied.
   */
  #mayBeOutdated({ isCaughtUp, admittedMs, deadlineMs }: PendingTransfer): boolean {
    const { nowMs, leadership } = this.#context.node;
    return !isCaughtUp && !leadership.removed && nowMs < Math.min(admittedMs + catchUpMsMax, deadlineMs);
  }

  #catchUp(transfer: PendingTransfer): void {
    transfer.barrier ??= this.#configurations.barrier(() => {
      transfer.isCaughtUp = true;
      this.#advance(transfer);
    });
  }

  #rejectNonVoter(transfer: PendingTransfer): void {
    const { out, node } = this.#context;
    const { ticket, transferee } = transfer;
    this.onCancelled(transfer);
    if (Object.hasOwn(node.leadership.configuration.members, transferee)) {
      out.reject(ticket, "BAD_REQUEST", `${transferee} is a learner and cannot lead`);
    } else {
      out.reject(ticket, "MEMBER_NOT_FOUND", `no member is called ${transferee}`);
    }
  }

  /** Transfers only to a healthy node: waiting for a dead one would block all writes for an election timeout. */
  #requestTransfer(transfer: PendingTransfer): void {
    const { out, node } = this.#context;
    const progress = this.#view.since(transfer.admittedMs);
    if (progress === null) return;
    transfer.alive = new Set([...progress.values()].filter(({ healthy }) => healthy).map(({ id }) => id));
    transfer.healthy = progress.get(transfer.transferee)?.healthy === true;
    if (!transfer.healthy) return;
    transfer.requestedAtMs = node.nowMs;
    out.toRaft.push({ kind: "transferLeadership", transferee: transfer.transferee });
  }

  /** This node sees the transferee as leader. Responds once the other nodes do too. */
  #confirm(transfer: PendingTransfer): void {
    const { nowMs, leadership } = this.#context.node;
    const { takeover } = transfer;
    if (takeover?.term === leadership.term) return this.#pollAcknowledgements(transfer, takeover);
    takeover?.barrier.cancel();
    const barrier = this.#reads.barrier(() => {
      started.confirmed = true;
      this.#pollAcknowledgements(transfer, started);
    });
    const started: Takeover = { term: leadership.term, sinceMs: nowMs, barrier, confirmed: false, nextPollMs: nowMs };
    transfer.takeover = started;
  }

  #pollAcknowledgements(transfer: PendingTransfer, takeover: Takeover): void {
    if (!takeover.confirmed || this.#context.node.nowMs < takeover.nextPollMs) return;
    takeover.nextPollMs = Number.POSITIVE_INFINITY;
    this.#inspections.inspect((progress) => {
      const { nowMs, leadership } = this.#context.node;
      takeover.nextPollMs = nowMs + pollIntervalMs;
      if (leadership.term !== takeover.term || !this.#pending.has(transfer)) return;
      if (this.#isAcknowledged(transfer, progress) || nowMs - takeover.sinceMs >= acknowledgeMsMax)
        this.#respond(transfer);
    });
  }

  /** Whether all live voters have acknowledged the leader, whose `matchIndex` values start at 0. */
  #isAcknowledged({ alive }: PendingTransfer, progress: readonly MemberProgress[]): boolean {
    const { voters } = this.#context.node.leadership.configuration;
    const awaited = progress.filter(({ id, healthy }) => voters.includes(id) && (healthy || alive.has(id)));
    return awaited.length > 0 && awaited.every(({ matchIndex }) => matchIndex > 0);
  }

  #respond(transfer: PendingTransfer): void {
    const { ticket, transferee } = transfer;
    this.onCancelled(transfer);
    this.#context.out.respond(ticket, { kind: "done", body: { leader: transferee }, created: false });
  }

  onTick(): void {
    for (const transfer of this.#pending) this.#advance(transfer);
  }

  onDeadline(transfer: PendingTransfer): void {
    const { out, node } = this.#context;
    const { ticket, transferee, healthy, takeover } = transfer;
    if (takeover?.confirmed === true && takeover.term === node.leadership.term) return this.#respond(transfer);
    this.onCancelled(transfer);
    const why = healthy
      ? ""
      : `; ${node.leadership.leaderId ?? "the leader"} does not hear it, or it is stalled or lagging`;
    out.reject(ticket, "TIMEOUT", `${transferee} did not take over in time${why}`);
  }
}
