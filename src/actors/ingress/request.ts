/**
 * @module
 * The requests that the ingress actor takes and their outcomes, as plain data, and the ticket that links the two.
 */

import type { ErrorCode } from "../../base/errors/codes.ts";
import type { Idempotency, Operation, Principal } from "../../kv/command.ts";
import type { Result } from "../../kv/result.ts";

export interface JoiningMember {
  readonly nodeId: string;
  /** `host:port`. */
  readonly httpAddr: string;
  /** `host:port`. */
  readonly raftAddr: string;
  /** Empty when the request does not say. */
  readonly incarnation: string;
  readonly joinsAs: "voter" | "learner";
}

/** What an operator, or a node itself, wants of the members. */
export type MemberChange = MemberEdit & {
  /** The node whose certificate authenticated the request, if any. */
  readonly caller?: string;
};

export type MemberEdit =
  | { readonly kind: "join"; readonly member: JoiningMember }
  | { readonly kind: "remove"; readonly nodeId: string }
  | { readonly kind: "promote"; readonly nodeId: string }
  | {
      readonly kind: "update";
      readonly nodeId: string;
      /** Null stays as it is. */
      readonly httpAddr: string | null;
      readonly raftAddr: string | null;
      /** Of the directory whose member is meant; empty when the request does not say. */
      readonly incarnation: string;
    };

export type IngressRequest =
  | {
      readonly kind: "write";
      readonly operation: Operation;
      readonly principal?: Principal;
      readonly idempotency?: Idempotency;
      readonly redirect: boolean;
    }
  /** All that come in one turn are one command. */
  | { readonly kind: "keepAlive"; readonly leaseId: number; readonly redirect: boolean }
  | {
      readonly kind: "read";
      /** Whether any past state will do, as long as it has reached `minRevision`. */
      readonly stale: boolean;
      readonly minRevision: number;
      readonly redirect: boolean;
    }
  /** As a read that is not stale, but the leader's lease will do. */
  | { readonly kind: "leaseRead"; readonly minRevision: number; readonly redirect: boolean }
  /** Readable once the cluster's settings are known here as of that entry of the log. */
  | { readonly kind: "settings"; readonly index: number }
  /** Readable once this node has read its term and revision from disk. */
  | { readonly kind: "started" }
  | {
      readonly kind: "changeMembers";
      readonly change: MemberChange;
      /** How long a learner that nobody can reach is waited for. */
      readonly reachMsMax: number;
    }
  | { readonly kind: "transfer"; readonly nodeId: string }
  | { readonly kind: "members" };

export type Outcome =
  | { readonly kind: "applied"; readonly revision: number; readonly result: Result }
  /** The state of this node is recent enough: it is to be read now. */
  | { readonly kind: "readable" }
  | { readonly kind: "redirect"; readonly httpAddr: string }
  /** `created`: a member is there that was not before. */
  | { readonly kind: "done"; readonly body: object; readonly created: boolean }
  | Refusal;

/**
 * How far requests that went to raft together have come, in `performance.now()` of this thread; 0: not yet. One object for
 * all of them, so that none pays for being watched.
 */
export interface Milestones {
  /** They were handed to raft. */
  readonly askedAtMs: number;
  /** Raft had answered: the leader has them in its log, or has confirmed them as reads. */
  readonly takenAtMs: number;
  /** The turn in which those were decided that are answered now. */
  readonly decidedAtMs: number;
}

/** One thing that has to hold before `/readyz` is 200. */
export interface ReadinessCheck {
  readonly name: string;
  readonly ok: boolean;
  readonly detail: string;
}

export interface Refusal {
  readonly kind: "refused";
  readonly code: ErrorCode;
  readonly detail: string;
}

export function refusal(code: ErrorCode, detail: string): Refusal {
  return { kind: "refused", code, detail };
}

export const shuttingDown: Refusal = refusal("SHUTTING_DOWN", "this node is shutting down");

/** For one request. Who waits for the outcome extends it; a plain one is for work that no client waits for. */
export class Ticket {
  /** Where it stands in `Waits`, which alone sets it; -1 while it does not. */
  place = -1;
  /** Higher for those that came into `Waits` later. */
  arrival = 0;

  /** Called at most once, after the turn that has decided the request. That may follow its cancellation. */
  onOutcome(_outcome: Outcome, _milestones: Milestones | null): void {}
}
