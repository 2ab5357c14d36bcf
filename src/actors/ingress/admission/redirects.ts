/**
 * @module
 * Requests that want to be sent on to the leader instead of being carried there (`?redirect`).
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

  /** Answers with the leader's address, or waits for a leader; false when this node leads and shall serve it itself. */
  take(ticket: Ticket, request: IngressRequest, deadlineMs: number): boolean {
    if (this.#leads) return false;
    const httpAddr = this.#leaderAddr();
    if (httpAddr === "") this.#held.add(ticket, request, deadlineMs);
    else this.#parts.out.answer(ticket, { kind: "redirect", httpAddr });
    return true;
  }

  /** Sends on what waits; gives what this node, now the leader, shall serve itself. */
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
