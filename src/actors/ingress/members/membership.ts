/**
 * @module
 * Members that come, go and move (§6; dissertation §4.2.1: a new node enters as learner and is promoted by its leader
 * once it has caught up).
 *
 * A request is judged by the configuration applied here, so this node first catches up with everything that was
 * answered before the request. The request is done when the applied configuration shows the change, whichever node proposed
 * it. A node that is asked for its own removal may never apply that, so it believes the nodes that have. Changes are made
 * one at a time in the whole cluster: one that finds another under way waits for its turn.
 *
 * To add a learner a second time would take the vote of one that has been promoted meanwhile. So nothing is proposed
 * again before this node has caught up again: what became of the first attempt is in its configuration then.
 */

import type { ErrorCode } from "../../../base/errors/codes.ts";
import type { ConfigurationStep } from "../../../raft/types.ts";
import type { ProposalAccepted, ProposalRefused } from "../../protocol/ingress-raft.ts";
import type { Parts } from "../parts.ts";
import type { Barrier } from "../read-index.ts";
import type { MemberChange, Ticket } from "../request.ts";
import type { Holder, Wait } from "../waits.ts";
import type { ConfigurationBarriers } from "./configuration-barriers.ts";
import type { LeaderView } from "./leader-view.ts";
import { judge, judgeAbsence, type Verdict } from "./verdict.ts";

/** Changes that wait at one node; they are done one at a time in the whole cluster. */
const pendingChangesMax = 64;
/** Between two attempts to propose the same change, or to move leadership away. */
const retryMs = 100;
const transferRepeatMs = 1_500;
/**
 * Ticks between applying a change here and answering. Every member has to know of the change once it is answered. The
 * others apply it as soon as the leader tells them that it is committed, but do not report that.
 */
const spreadTicks = 2;

interface PendingChange extends Wait {
  readonly change: MemberChange;
  readonly admittedMs: number;
  readonly reachMsMax: number;
  /** The wait for this node to catch up for this change. */
  barrier: Barrier | null;
  /** Whether that wait is over. */
  isCaughtUp: boolean;
  /** Ticks since this node first saw that the change is done; null while it has not. */
  ticksDone: number | null;
  proposalId: number;
  /** The term in which the proposal under way was accepted; 0 while there is none, or raft has not answered. */
  acceptedTerm: number;
  /** Proposals of this change that raft accepted and did not refuse after all: above 0 its outcome is open. */
  accepted: number;
  nextAttemptMs: number;
  nextTransferMs: number;
  transfers: number;
  /** What holds it up, since when; null while nothing does. */
  held: Extract<Verdict, { kind: "hold" }> | null;
  heldSinceMs: number;
  lastRefusal: ProposalRefused["reason"] | null;
}

export interface ChangeAsk {
  readonly change: MemberChange;
  readonly deadlineMs: number;
  readonly reachMsMax: number;
}

export class Membership implements Holder {
  readonly #parts: Parts;
  readonly #configurations: ConfigurationBarriers;
  readonly #view: LeaderView;
  readonly #pending = new Set<PendingChange>();

  constructor(parts: Parts, configurations: ConfigurationBarriers, view: LeaderView) {
    this.#parts = parts;
    this.#configurations = configurations;
    this.#view = view;
  }

  onRequest(ticket: Ticket, ask: ChangeAsk): void {
    if (this.#pending.size >= pendingChangesMax) {
      this.#parts.out.refuse(ticket, "OVERLOADED", "too many changes of members wait at this node");
      return;
    }
    const pending: PendingChange = {
      ticket,
      holder: this,
      ...ask,
      admittedMs: this.#parts.node.nowMs,
      barrier: null,
      isCaughtUp: false,
      ticksDone: null,
      proposalId: 0,
      acceptedTerm: 0,
      accepted: 0,
      nextAttemptMs: 0,
      nextTransferMs: 0,
      transfers: 0,
      held: null,
      heldSinceMs: 0,
      lastRefusal: null,
    };
    this.#pending.add(pending);
    this.#parts.waits.add(pending);
    this.#catchUp(pending);
  }

  /** The change is judged by what is applied here once everything is that was answered anywhere before now. */
  #catchUp(pending: PendingChange): void {
    pending.isCaughtUp = false;
    pending.barrier?.cancel();
    pending.barrier = this.#configurations.barrier(() => {
      pending.isCaughtUp = true;
      this.#advance(pending);
    });
  }

  onCancelled(pending: PendingChange): void {
    pending.barrier?.cancel();
    this.#pending.delete(pending);
  }

  /** Whether the proposal was one of a change. */
  onAccepted(message: ProposalAccepted): boolean {
    const pending = this.#ofProposal(message.proposalId);
    if (pending === undefined) return false;
    pending.acceptedTerm = message.term;
    pending.accepted++;
    return true;
  }

  /** Whether the proposal was one of a change. */
  onRefused(message: ProposalRefused): boolean {
    const pending = this.#ofProposal(message.proposalId);
    if (pending === undefined) return false;
    pending.proposalId = 0;
    if (pending.acceptedTerm !== 0) pending.accepted--;
    pending.acceptedTerm = 0;
    pending.lastRefusal = message.reason;
    pending.nextAttemptMs = this.#parts.node.nowMs + retryMs;
    if (message.reason === "lastVoter" && pending.accepted === 0) {
      this.#refuse(pending, "LAST_VOTER", "it would leave no voter");
    } else if (pending.isCaughtUp) {
      this.#catchUp(pending);
    }
    return true;
  }

  #ofProposal(proposalId: number): PendingChange | undefined {
    for (const pending of this.#pending) if (pending.proposalId === proposalId) return pending;
    return undefined;
  }

  /** Leadership, the members or the leader's view of them have changed. */
  onNews(): void {
    for (const pending of this.#pending) this.#advance(pending);
  }

  onTick(): void {
    for (const pending of this.#pending) {
      if (pending.ticksDone !== null) pending.ticksDone++;
      this.#advance(pending);
    }
  }

  #advance(pending: PendingChange): void {
    const { limits, node } = this.#parts;
    const { leadership } = node;
    const { change, admittedMs, reachMsMax } = pending;
    if (change.kind === "remove" && change.nodeId === limits.nodeId && leadership.removed) {
      // Those that remain have applied it; it will not be applied here, where no entry arrives any more.
      pending.ticksDone = spreadTicks;
      this.#follow(pending, judgeAbsence(change.nodeId, pending.accepted > 0));
      return;
    }
    if (!pending.isCaughtUp || leadership.leaderId === null) return;
    const progress = this.#view.since(admittedMs);
    this.#follow(pending, judge(change, { leadership, progress, accepted: pending.accepted > 0, reachMsMax }));
  }

  #follow(pending: PendingChange, verdict: Verdict): void {
    if (verdict.kind !== "hold") pending.held = null;
    switch (verdict.kind) {
      case "done":
        pending.ticksDone ??= 0;
        // Also what this request did not propose may have been applied only just now.
        if (pending.ticksDone < spreadTicks && this.#parts.node.nowMs < pending.deadlineMs) return;
        this.onCancelled(pending);
        this.#parts.out.answer(pending.ticket, {
          kind: "done",
          body: verdict.body,
          created: pending.change.kind === "join" && pending.accepted > 0,
        });
        return;
      case "refused":
        return this.#refuse(pending, verdict.code, verdict.detail);
      case "transferFirst":
        return this.#transfer(pending, verdict.transferees);
      case "propose":
        return this.#propose(pending, verdict.step);
      case "hold":
        return this.#hold(pending, verdict);
      case "wait":
        return;
    }
  }

  #propose(pending: PendingChange, step: ConfigurationStep): void {
    const { out, node } = this.#parts;
    if (pending.acceptedTerm !== 0 && pending.acceptedTerm < node.appliedTerm) {
      // Accepted in a term that is over: it is lost, or applied and not shown in the configuration yet.
      pending.proposalId = 0;
      pending.acceptedTerm = 0;
      this.#catchUp(pending);
      return;
    }
    if (pending.proposalId !== 0 || node.nowMs < pending.nextAttemptMs) return;
    // Its time is over in this very turn: what is proposed now would only make the outcome unknown.
    if (node.nowMs >= pending.deadlineMs) return;
    pending.proposalId = out.nextProposalId();
    pending.nextAttemptMs = node.nowMs + retryMs;
    out.toRaft.push({
      kind: "proposeConfiguration",
      proposalId: pending.proposalId,
      change: { steps: [step], transition: "auto" },
    });
  }

  /** Asks one voter after the other to take over, the best first. */
  #transfer(pending: PendingChange, transferees: readonly string[]): void {
    const { out, node } = this.#parts;
    const transferee = transferees[pending.transfers % transferees.length];
    if (transferee === undefined || node.nowMs < pending.nextTransferMs) return;
    pending.transfers++;
    pending.nextTransferMs = node.nowMs + transferRepeatMs;
    out.toRaft.push({ kind: "transferLeadership", transferee });
  }

  #hold(pending: PendingChange, verdict: Extract<Verdict, { kind: "hold" }>): void {
    const { nowMs } = this.#parts.node;
    const timed = pending.held !== null && pending.held.withinMs !== null;
    if (!timed) pending.heldSinceMs = nowMs;
    pending.held = verdict;
    if (verdict.withinMs === null || nowMs - pending.heldSinceMs < verdict.withinMs) return;
    this.#refuse(pending, verdict.code, verdict.detail);
  }

  onDeadline(pending: PendingChange): void {
    const { held, lastRefusal } = pending;
    if (held !== null) {
      this.#refuse(pending, held.code, held.detail);
    } else if (pending.accepted > 0 || pending.proposalId !== 0) {
      this.#refuse(pending, "TIMEOUT", "the change was proposed, and was not complete in time");
    } else if (lastRefusal === "configurationPending" || lastRefusal === "invalidConfiguration") {
      this.#refuse(pending, "CONFIG_CHANGE_PENDING", "another change of members was not complete in time");
    } else if (lastRefusal === "overloaded") {
      this.#refuse(pending, "OVERLOADED", "the leader has as much to do as it takes");
    } else if (this.#parts.node.leadership.leaderId === null || !pending.isCaughtUp) {
      this.#refuse(pending, "NO_LEADER", "no leader confirmed the members in time");
    } else {
      this.#refuse(pending, "TIMEOUT", "the change was not complete in time");
    }
  }

  #refuse(pending: PendingChange, code: ErrorCode, detail: string): void {
    this.onCancelled(pending);
    this.#parts.out.refuse(pending.ticket, code, detail);
  }
}
