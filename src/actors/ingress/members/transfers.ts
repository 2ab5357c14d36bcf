/**
 * @module
 * Leadership transfer on request (`POST /cluster/transfer`, dissertation §3.10).
 *
 * This node may learn of the new leader before all of that node's threads do, and before the old leader does. After the
 * response, every node must report the same leader. So the response waits until the new leader has confirmed a read in
 * its term, and all live voters have acknowledged it.
 */

import type { MemberProgress } from "../../protocol/ingress-raft.ts";
import type { Parts } from "../parts.ts";
import type { Barrier, ConfirmedReads } from "../read-index.ts";
import type { Ticket } from "../request.ts";
import type { Holder, Wait } from "../waits.ts";
import { type ConfigurationBarriers, catchUpMsMax } from "./configuration-barriers.ts";
import type { Inspections } from "./inspections.ts";
import type { LeaderView } from "./leader-view.ts";

/**
 * The transfer request may be lost on its way to the leader, so it is repeated after this time. Not sooner: a leader
 * accepts no proposals while it waits for the transferee, and aborts the transfer by itself.
 */
const repeatMs = 2_000;
/** The interval between polls of the new leader for the voters that have acknowledged it. */
const askAgainMs = 10;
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
  nextAskMs: number;
}

interface PendingTransfer extends Wait {
  readonly transferee: string;
  readonly admittedMs: number;
  askedAtMs: number;
  /** Whether the leader reported the transferee as healthy. */
  healthy: boolean;
  /** The members that the old leader reported as healthy. */
  alive: ReadonlySet<string>;
  takeover: Takeover | null;
  /** The wait for the current configuration; null as long as the transferee is known to be a voter. */
  barrier: Barrier | null;
  isCaughtUp: boolean;
}

interface TransferParts {
  readonly reads: ConfirmedReads;
  readonly configurations: ConfigurationBarriers;
  readonly inspections: Inspections;
  readonly view: LeaderView;
}

export class Transfers implements Holder {
  readonly #parts: Parts;
  readonly #reads: ConfirmedReads;
  readonly #configurations: ConfigurationBarriers;
  readonly #inspections: Inspections;
  readonly #view: LeaderView;
  readonly #pending = new Set<PendingTransfer>();

  constructor(parts: Parts, { reads, configurations, inspections, view }: TransferParts) {
    this.#parts = parts;
    this.#reads = reads;
    this.#configurations = configurations;
    this.#inspections = inspections;
    this.#view = view;
  }

  onRequest(ticket: Ticket, transferee: string, deadlineMs: number): void {
    const admittedMs = this.#parts.node.nowMs;
    const transfer: PendingTransfer = {
      ticket,
      deadlineMs,
      holder: this,
      transferee,
      admittedMs,
      askedAtMs: Number.NEGATIVE_INFINITY,
      healthy: true,
      alive: new Set(),
      takeover: null,
      barrier: null,
      isCaughtUp: false,
    };
    this.#pending.add(transfer);
    this.#parts.waits.add(transfer);
    this.#advance(transfer);
  }

  onCancelled(transfer: PendingTransfer): void {
    transfer.barrier?.cancel();
    transfer.takeover?.barrier.cancel();
    this.#pending.delete(transfer);
  }

  /** Leadership, the members or the leader's view of them have changed. */
  onNews(): void {
    for (const transfer of this.#pending) this.#advance(transfer);
  }

  #advance(transfer: PendingTransfer): void {
    const { node } = this.#parts;
    const { leaderId, configuration } = node.leadership;
    const { transferee } = transfer;
    if (leaderId === null) return;
    if (!configuration.voters.includes(transferee)) {
      if (this.#mayKnowMore(transfer)) this.#catchUp(transfer);
      else this.#refuseNonVoter(transfer);
    } else if (leaderId === transferee) {
      this.#confirm(transfer);
    } else if (node.nowMs - transfer.askedAtMs >= repeatMs) {
      this.#ask(transfer);
    }
  }

  /**
   * The transferee may have become a voter through a change that another node has acknowledged, and this node has not
   * applied.
   */
  #mayKnowMore({ isCaughtUp, admittedMs, deadlineMs }: PendingTransfer): boolean {
    const { nowMs, leadership } = this.#parts.node;
    return !isCaughtUp && !leadership.removed && nowMs < Math.min(admittedMs + catchUpMsMax, deadlineMs);
  }

  #catchUp(transfer: PendingTransfer): void {
    transfer.barrier ??= this.#configurations.barrier(() => {
      transfer.isCaughtUp = true;
      this.#advance(transfer);
    });
  }

  #refuseNonVoter(transfer: PendingTransfer): void {
    const { out, node } = this.#parts;
    const { ticket, transferee } = transfer;
    this.onCancelled(transfer);
    if (Object.hasOwn(node.leadership.configuration.members, transferee)) {
      out.refuse(ticket, "BAD_REQUEST", `${transferee} is a learner and cannot lead`);
    } else {
      out.refuse(ticket, "MEMBER_NOT_FOUND", `no member is called ${transferee}`);
    }
  }

  /** Transfers only to a healthy node: waiting for a dead one would block all writes for an election timeout. */
  #ask(transfer: PendingTransfer): void {
    const { out, node } = this.#parts;
    const progress = this.#view.since(transfer.admittedMs);
    if (progress === null) return;
    transfer.alive = new Set([...progress.values()].filter(({ healthy }) => healthy).map(({ id }) => id));
    transfer.healthy = progress.get(transfer.transferee)?.healthy === true;
    if (!transfer.healthy) return;
    transfer.askedAtMs = node.nowMs;
    out.toRaft.push({ kind: "transferLeadership", transferee: transfer.transferee });
  }

  /** This node sees the transferee as leader. Responds once the other nodes do too. */
  #confirm(transfer: PendingTransfer): void {
    const { nowMs, leadership } = this.#parts.node;
    const { takeover } = transfer;
    if (takeover?.term === leadership.term) return this.#askWhoKnows(transfer, takeover);
    takeover?.barrier.cancel();
    const barrier = this.#reads.barrier(() => {
      begun.confirmed = true;
      this.#askWhoKnows(transfer, begun);
    });
    const begun: Takeover = { term: leadership.term, sinceMs: nowMs, barrier, confirmed: false, nextAskMs: nowMs };
    transfer.takeover = begun;
  }

  #askWhoKnows(transfer: PendingTransfer, takeover: Takeover): void {
    if (!takeover.confirmed || this.#parts.node.nowMs < takeover.nextAskMs) return;
    takeover.nextAskMs = Number.POSITIVE_INFINITY;
    this.#inspections.look((progress) => {
      const { nowMs, leadership } = this.#parts.node;
      takeover.nextAskMs = nowMs + askAgainMs;
      if (leadership.term !== takeover.term || !this.#pending.has(transfer)) return;
      if (this.#isKnown(transfer, progress) || nowMs - takeover.sinceMs >= acknowledgeMsMax) this.#answer(transfer);
    });
  }

  /** Whether all live voters have acknowledged the leader, whose `matchIndex` values start at 0 (§5.3). */
  #isKnown({ alive }: PendingTransfer, progress: readonly MemberProgress[]): boolean {
    const { voters } = this.#parts.node.leadership.configuration;
    const awaited = progress.filter(({ id, healthy }) => voters.includes(id) && (healthy || alive.has(id)));
    return awaited.length > 0 && awaited.every(({ matchIndex }) => matchIndex > 0);
  }

  #answer(transfer: PendingTransfer): void {
    const { ticket, transferee } = transfer;
    this.onCancelled(transfer);
    this.#parts.out.answer(ticket, { kind: "done", body: { leader: transferee }, created: false });
  }

  onTick(): void {
    for (const transfer of this.#pending) this.#advance(transfer);
  }

  onDeadline(transfer: PendingTransfer): void {
    const { out, node } = this.#parts;
    const { ticket, transferee, healthy, takeover } = transfer;
    if (takeover?.confirmed === true && takeover.term === node.leadership.term) return this.#answer(transfer);
    this.onCancelled(transfer);
    const why = healthy
      ? ""
      : `; ${node.leadership.leaderId ?? "the leader"} does not hear it, or it is stalled or lagging`;
    out.refuse(ticket, "TIMEOUT", `${transferee} did not take over in time${why}`);
  }
}
