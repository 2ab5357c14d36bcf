/**
 * @module
 * Adds, removes and updates members (§6; dissertation §4.2.1: a new node joins as a learner, and the leader promotes it
 * once it has caught up).
 *
 * A request is validated against the configuration applied here, so this node first catches up with everything
 * acknowledged before the request. The request is done when the applied configuration shows the change, whichever node
 * proposed it. A node that is asked to remove itself may never apply that, so it trusts the nodes that have. The
 * cluster makes one change at a time: a change waits while another is in flight.
 *
 * Adding a learner twice would demote it if it has been promoted meanwhile. So a change is proposed again only after
 * this node has caught up again, when its configuration shows the result of the first attempt.
 *
 * Ingress waits for raft's configuration before it validates a change, because the store may be ahead of raft. If two
 * nodes handle a join of the same id at once, that member may be demoted once.
 */

import type { ErrorCode } from "../../../base/errors/codes.ts";
import { seeSymptom } from "../../../base/errors/symptoms.ts";
import { votersMax } from "../../../raft/members/policy.ts";
import type { ConfigurationStep } from "../../../raft/types.ts";
import type { ProposalAccepted, ProposalRejected } from "../../protocol/ingress-raft.ts";
import { isVersionRaised, notRaised } from "../admission/cluster-version-gate.ts";
import type { IngressContext } from "../context.ts";
import type { Barrier } from "../read-index.ts";
import type { MemberChange, Ticket } from "../request.ts";
import type { Wait, WaitHolder } from "../waits.ts";
import type { ConfigurationBarriers } from "./configuration-barriers.ts";
import { decideAbsent, decideMemberChange, type MemberDecision } from "./decision.ts";
import type { LeaderView } from "./leader-view.ts";

/** Maximum changes that wait at one node. The cluster applies them one at a time. */
const pendingChangesMax = 64;
/** The delay between two attempts to propose the same change, or to transfer leadership. */
const retryMs = 100;
const transferRepeatMs = 1_500;
/**
 * Ticks between applying a change here and responding, so that the other members can apply it too. They do not report
 * that they have, so a stalled member may still show the old members after the response.
 */
const propagationTicks = 2;

interface PendingChange extends Wait {
  readonly change: MemberChange;
  readonly admittedMs: number;
  readonly unreachableMsMax: number;
  /** The wait for this node to catch up for this change. */
  barrier: Barrier | null;
  /** Whether the barrier was reached. */
  isCaughtUp: boolean;
  /** Ticks since this node first saw that the change is done; null while it has not. */
  ticksDone: number | null;
  proposalId: number;
  /** The term in which the proposal in flight was accepted; 0 if there is none, or raft has not responded. */
  acceptedTerm: number;
  /**
   * Proposals of this change that raft accepted and did not later reject. Above 0, the change may have been applied.
   */
  accepted: number;
  nextAttemptMs: number;
  nextTransferMs: number;
  transfers: number;
  /** What blocks the change, and since when; null if nothing does. */
  held: Extract<MemberDecision, { kind: "hold" }> | null;
  heldSinceMs: number;
  lastRejection: ProposalRejected["reason"] | null;
}

export interface ChangeOptions {
  readonly change: MemberChange;
  readonly deadlineMs: number;
  readonly unreachableMsMax: number;
}

export class Membership implements WaitHolder {
  readonly #context: IngressContext;
  readonly #configurations: ConfigurationBarriers;
  readonly #view: LeaderView;
  readonly #pending = new Set<PendingChange>();

  constructor(context: IngressContext, configurations: ConfigurationBarriers, view: LeaderView) {
    this.#context = context;
    this.#configurations = configurations;
    this.#view = view;
  }

  get awaitsVersion(): boolean {
    return [...this.#pending].some(({ held }) => held?.code === "NO_LEADER");
  }

  onRequest(ticket: Ticket, options: ChangeOptions): void {
    if (this.#pending.size >= pendingChangesMax) {
      this.#context.out.reject(ticket, "OVERLOADED", "too many changes of members wait at this node");
      return;
    }
    const pending: PendingChange = {
      ticket,
      holder: this,
      ...options,
      admittedMs: this.#context.node.nowMs,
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
      lastRejection: null,
    };
    this.#pending.add(pending);
    this.#context.waits.add(pending);
    this.#catchUp(pending);
  }

  /** Validates the change once this node has applied everything that any node acknowledged before now. */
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

  /** Returns whether the proposal was a membership change. */
  onAccepted(message: ProposalAccepted): boolean {
    const pending = this.#findByProposal(message.proposalId);
    if (pending === undefined) return false;
    pending.acceptedTerm = message.term;
    pending.accepted++;
    return true;
  }

  /** Returns whether the proposal was a membership change. */
  onRejected(message: ProposalRejected): boolean {
    const pending = this.#findByProposal(message.proposalId);
    if (pending === undefined) return false;
    pending.proposalId = 0;
    if (pending.acceptedTerm !== 0) pending.accepted--;
    pending.acceptedTerm = 0;
    pending.lastRejection = message.reason;
    pending.nextAttemptMs = this.#context.node.nowMs + retryMs;
    if (message.reason === "lastVoter" && pending.accepted === 0) {
      this.#reject(pending, "LAST_VOTER", "it would leave no voter");
    } else if (message.reason === "noFreeSlot" && pending.accepted === 0) {
      this.#reject(pending, "NO_FREE_SLOT", `${votersMax} members vote, or are about to`);
    } else if (pending.isCaughtUp) {
      this.#catchUp(pending);
    }
    return true;
  }

  #findByProposal(proposalId: number): PendingChange | undefined {
    for (const pending of this.#pending) if (pending.proposalId === proposalId) return pending;
    return undefined;
  }

  /** Leadership, the members or the leader's view of them have changed. */
  onClusterChanged(): void {
    for (const pending of this.#pending) this.#advance(pending);
  }

  onTick(): void {
    for (const pending of this.#pending) {
      if (pending.ticksDone !== null) pending.ticksDone++;
      this.#advance(pending);
    }
  }

  #advance(pending: PendingChange): void {
    const { limits, node } = this.#context;
    const { leadership } = node;
    const { change, admittedMs, unreachableMsMax } = pending;
    if (change.kind === "remove" && change.nodeId === limits.nodeId && leadership.removed) {
      // The remaining members have applied the removal. This node never will, since it receives no more entries.
      pending.ticksDone = propagationTicks;
      this.#carryOut(pending, decideAbsent(change.nodeId, pending.accepted > 0));
      return;
    }
    if (!pending.isCaughtUp || leadership.leaderId === null) return;
    const progress = this.#view.since(admittedMs);
    const silent = this.#view.silentSince(admittedMs);
    const accepted = pending.accepted > 0;
    this.#carryOut(pending, decideMemberChange(change, { leadership, progress, silent, accepted, unreachableMsMax }));
  }

  #carryOut(pending: PendingChange, decision: MemberDecision): void {
    if (decision.kind !== "hold") pending.held = null;
    switch (decision.kind) {
      case "done":
        pending.ticksDone ??= 0;
        // Wait even if another request proposed the change: it may have been applied just now.
        if (pending.ticksDone < propagationTicks && this.#context.node.nowMs < pending.deadlineMs) return;
        this.onCancelled(pending);
        this.#context.out.respond(pending.ticket, {
          kind: "done",
          body: decision.body,
          created: pending.change.kind === "join" && pending.accepted > 0,
        });
        return;
      case "refused":
        return this.#reject(pending, decision.code, decision.detail);
      case "transferFirst":
        return this.#transfer(pending, decision.transferees);
      case "propose":
        return this.#propose(pending, decision.step);
      case "hold":
        return this.#hold(pending, decision);
      case "wait":
        return;
    }
  }

  #propose(pending: PendingChange, step: ConfigurationStep): void {
    const { out, node } = this.#context;
    // Other changes do not depend on the cluster version, and may be what lets the leader raise it.
    if (step.kind === "remove" && step.revokes === true && !isVersionRaised(this.#context))
      return this.#hold(pending, { ...notRaised(this.#context), kind: "hold", withinMs: null });
    if (pending.acceptedTerm !== 0 && pending.acceptedTerm < node.appliedTerm) {
      // Accepted in an earlier term: it is either lost, or applied and not yet visible in the configuration.
      pending.proposalId = 0;
      pending.acceptedTerm = 0;
      this.#catchUp(pending);
      return;
    }
    if (pending.proposalId !== 0 || node.nowMs < pending.nextAttemptMs) return;
    // The deadline passes in this step: proposing now would only make the outcome unknown.
    if (node.nowMs >= pending.deadlineMs) return;
    pending.proposalId = out.nextProposalId();
    pending.nextAttemptMs = node.nowMs + retryMs;
    out.toRaft.push({
      kind: "proposeConfiguration",
      proposalId: pending.proposalId,
      change: { steps: [step], transition: "auto" },
    });
  }

  /** Tries to transfer leadership to each voter in turn, best candidate first. */
  #transfer(pending: PendingChange, transferees: readonly string[]): void {
    const { out, node } = this.#context;
    const transferee = transferees[pending.transfers % transferees.length];
    if (transferee === undefined || node.nowMs < pending.nextTransferMs) return;
    pending.transfers++;
    pending.nextTransferMs = node.nowMs + transferRepeatMs;
    out.toRaft.push({ kind: "transferLeadership", transferee });
  }

  #hold(pending: PendingChange, decision: Extract<MemberDecision, { kind: "hold" }>): void {
    // This error says that nothing was applied, which is unknown while a proposal is in flight.
    if (decision.code === "QUORUM_AT_RISK" && pending.proposalId !== 0) return;
    const { nowMs } = this.#context.node;
    const timed = pending.held !== null && pending.held.withinMs !== null;
    if (!timed) pending.heldSinceMs = nowMs;
    pending.held = decision;
    if (decision.withinMs === null || nowMs - pending.heldSinceMs < decision.withinMs) return;
    this.#reject(pending, decision.code, decision.detail);
  }

  onDeadline(pending: PendingChange): void {
    const { held, lastRejection } = pending;
    if (held !== null) {
      this.#reject(pending, held.code, held.detail);
    } else if (pending.accepted > 0 || pending.proposalId !== 0) {
      this.#reject(pending, "TIMEOUT", "the change was proposed, and was not complete in time");
    } else if (lastRejection === "configurationPending" || lastRejection === "invalidConfiguration") {
      this.#reject(pending, "CONFIG_CHANGE_PENDING", "another change of members was not complete in time");
    } else if (lastRejection === "overloaded") {
      this.#reject(pending, "OVERLOADED", "the leader is overloaded");
    } else if (this.#context.node.leadership.leaderId === null || !pending.isCaughtUp) {
      this.#reject(pending, "NO_LEADER", `no leader confirmed the members in time. ${seeSymptom.noLeader}`);
    } else {
      this.#reject(pending, "TIMEOUT", "the change was not complete in time");
    }
  }

  #reject(pending: PendingChange, code: ErrorCode, detail: string): void {
    this.onCancelled(pending);
    this.#context.out.reject(pending.ticket, code, detail);
  }
}
