/**
 * @module
 * Requests that ask for a redirect to the leader (`?redirect`) instead of being forwarded to it.
 */

import type { IngressContext } from "../context.ts";
import { type IngressRequest, rejection, type Ticket } from "../request.ts";
import { type HeldRequest, HeldRequests } from "./held-requests.ts";

const unknownLeader = rejection("NO_LEADER", "no leader to redirect to is known");

export class Redirects {
  readonly #context: IngressContext;
  readonly #held: HeldRequests;

  constructor(context: IngressContext) {
    this.#context = context;
    this.#held = new HeldRequests(context, () => unknownLeader);
  }

  /**
   * Responds with the leader's address, or waits for a leader. Returns false if this node leads and must serve the
   * request.
   */
  tryRedirect(ticket: Ticket, request: IngressRequest, deadlineMs: number): boolean {
    if (this.#isLeader) return false;
    const httpAddr = this.#leaderAddr();
    if (httpAddr === "") this.#held.add(ticket, request, deadlineMs);
    else this.#context.out.respond(ticket, { kind: "redirect", httpAddr });
    return true;
  }

  /** Redirects the waiting requests, or returns them to be served if this node is now the leader. */
  onLeadershipChanged(): readonly HeldRequest[] {
    if (this.#isLeader) return this.#held.release();
    const httpAddr = this.#leaderAddr();
    if (httpAddr === "") return [];
    for (const { ticket } of this.#held.release()) {
      this.#context.out.respond(ticket, { kind: "redirect", httpAddr });
    }
    return [];
  }

  get #isLeader(): boolean {
    return this.#context.node.leadership.leaderId === this.#context.limits.nodeId;
  }

  /** Empty when it is not known. */
  #leaderAddr(): string {
    const { leaderId, configuration } = this.#context.node.leadership;
    if (leaderId === null || !Object.hasOwn(configuration.members, leaderId)) return "";
    return configuration.members[leaderId]?.httpAddr ?? "";
  }
}
