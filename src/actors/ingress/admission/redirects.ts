/**
 * @module
 * Requests that ask for a redirect to the leader (`?redirect`) instead of being forwarded to it.
 */

import type { Parts } from "../parts.ts";
import { type IngressRequest, refusal, type Ticket } from "../request.ts";
import { type HeldRequest, HeldRequests } from "./held-requests.ts";

const unknownLeader = refusal("NO_LEADER", "no leader to redirect to is known");

export class Redirects {
  readonly #parts: Parts;
  readonly #held: HeldRequests;

  constructor(parts: Parts) {
    this.#parts = parts;
    this.#held = new HeldRequests(parts, () => unknownLeader);
  }

  /**
   * Responds with the leader's address, or waits for a leader. Returns false if this node leads and must serve the
   * request.
   */
  take(ticket: Ticket, request: IngressRequest, deadlineMs: number): boolean {
    if (this.#leads) return false;
    const httpAddr = this.#leaderAddr();
    if (httpAddr === "") this.#held.add(ticket, request, deadlineMs);
    else this.#parts.out.answer(ticket, { kind: "redirect", httpAddr });
    return true;
  }

  /** Redirects the waiting requests, or returns them to be served if this node is now the leader. */
  onLeadershipChanged(): readonly HeldRequest[] {
    if (this.#leads) return this.#held.release();
    const httpAddr = this.#leaderAddr();
    if (httpAddr === "") return [];
    for (const { ticket } of this.#held.release()) {
      this.#parts.out.answer(ticket, { kind: "redirect", httpAddr });
    }
    return [];
  }

  get #leads(): boolean {
    return this.#parts.node.leadership.leaderId === this.#parts.limits.nodeId;
  }

  /** Empty when it is not known. */
  #leaderAddr(): string {
    const { leaderId, configuration } = this.#parts.node.leadership;
    if (leaderId === null || !Object.hasOwn(configuration.members, leaderId)) return "";
    return configuration.members[leaderId]?.httpAddr ?? "";
  }
}
