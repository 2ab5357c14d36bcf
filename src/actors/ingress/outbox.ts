/**
 * @module
 * Collects the effects of one ingress step.
 */

import type { ErrorCode } from "../../base/errors/codes.ts";
import type { ChunkRow } from "../../kv/rows/history.ts";
import type { IngressToRaft } from "../protocol/ingress-raft.ts";
import type { IngressToStore } from "../protocol/store-ingress.ts";
import { type Milestones, type RequestOutcome, rejection, type Ticket } from "./request.ts";
import type { Waits } from "./waits.ts";

export interface TicketResponse {
  readonly ticket: Ticket;
  readonly outcome: RequestOutcome;
  /** Null for a request that was never sent to raft, or whose stages are not timed. */
  readonly milestones: Milestones | null;
}

/** Effect: open the state in that directory, switch reads to it, close the previous one, then input `viewOpened`. */
export interface OpenView {
  readonly generation: number;
  readonly path: string;
}

export interface IngressEffects {
  readonly responses: readonly TicketResponse[];
  /** Sent as one frame, in this order. */
  readonly toRaft: readonly IngressToRaft[];
  readonly toStore: readonly IngressToStore[];
  readonly openView: OpenView | null;
  /** For the watches: the newest changes that the store has sent. */
  readonly changes: ChunkRow | undefined;
}

const readable: RequestOutcome = { kind: "readable" };

/** Responding to a request also removes it from `Waits`. */
export class IngressOutbox {
  readonly #waits: Waits;
  responses: TicketResponse[] = [];
  toRaft: IngressToRaft[] = [];
  toStore: IngressToStore[] = [];
  /** Only the newest is opened. */
  openView: OpenView | null = null;
  changes: ChunkRow | undefined;
  #lastProposalId = 0;

  constructor(waits: Waits) {
    this.#waits = waits;
  }

  /** Proposals of commands and of membership changes share one id sequence. */
  nextProposalId(): number {
    return ++this.#lastProposalId;
  }

  respond(ticket: Ticket, outcome: RequestOutcome, milestones: Milestones | null = null): void {
    this.#waits.end(ticket);
    this.responses.push({ ticket, outcome, milestones });
  }

  readable(ticket: Ticket, milestones: Milestones | null): void {
    this.respond(ticket, readable, milestones);
  }

  reject(ticket: Ticket, code: ErrorCode, detail: string, milestones: Milestones | null = null): void {
    this.respond(ticket, rejection(code, detail), milestones);
  }

  drain(): IngressEffects {
    const effects: IngressEffects = {
      responses: this.responses,
      toRaft: this.toRaft,
      toStore: this.toStore,
      openView: this.openView,
      changes: this.changes,
    };
    this.responses = [];
    this.toRaft = [];
    this.toStore = [];
    this.openView = null;
    this.changes = undefined;
    return effects;
  }
}
