/**
 * @module
 * Listing and changing the members, and transferring leadership.
 */

import type { IngressRequest, MemberEdit, Outcome } from "../../actors/ingress/request.ts";
import type { Call } from "./auth/access.ts";
import { type Dispatcher, linearizableRead } from "./dispatcher.ts";
import type { ServiceRequest } from "./request.ts";

/** `created`: the change added a member. */
export type OnMembers<Request> = (request: Request, body: object, created: boolean) => void;

export class MemberService {
  readonly #dispatcher: Dispatcher;

  constructor(dispatcher: Dispatcher) {
    this.#dispatcher = dispatcher;
  }

  list<Request extends ServiceRequest>(call: Call<Request>, onDone: OnMembers<Request>): void {
    call.authorize({ kind: "observe" });
    this.#dispatcher.submit(call, { kind: "members" }, this.#dispatcher.timeoutMsOf(call), deliverDone, onDone);
  }

  /** Unless the call has its own timeout, an unreachable member is reported sooner than the change would time out. */
  change<Request extends ServiceRequest>(call: Call<Request>, edit: MemberEdit, onDone: OnMembers<Request>): void {
    const change = call.node === "" ? edit : { ...edit, caller: call.node };
    const reachMsMax = this.#dispatcher.timeoutMsOf(call);
    const timeoutMs = call.request.timeoutMs(this.#dispatcher.options.membershipTimeoutMs);
    this.#submit(call, { kind: "changeMembers", change, reachMsMax }, timeoutMs, onDone);
  }

  transfer<Request extends ServiceRequest>(call: Call<Request>, nodeId: string, onDone: OnMembers<Request>): void {
    this.#submit(call, { kind: "transfer", nodeId }, this.#dispatcher.timeoutMsOf(call), onDone);
  }

  /**
   * What raft does with members is not judged when it is applied, as writes are. So this node knows first of every token that
   * was revoked before the request.
   */
  #submit<Request extends ServiceRequest>(
    call: Call<Request>,
    submission: IngressRequest,
    timeoutMs: number,
    onDone: OnMembers<Request>,
  ): void {
    call.authorize({ kind: "admin" });
    const submit = (): void => this.#dispatcher.submit(call, submission, timeoutMs, deliverDone, onDone);
    if (call.grant === undefined) return submit();
    this.#dispatcher.wait(call, linearizableRead, timeoutMs, () => {
      call.authorize({ kind: "admin" });
      submit();
    });
  }
}

function deliverDone<Request>(request: Request, outcome: Outcome, onDone: OnMembers<Request>): void {
  if (outcome.kind === "done") onDone(request, outcome.body, outcome.created);
}
