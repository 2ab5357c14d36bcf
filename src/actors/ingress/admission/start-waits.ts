/**
 * @module
 * Holds requests for the status and the metrics until the node has read its term and revision from disk. Until then
 * both would be 0, as if the node had lost its data.
 */

import type { IngressContext } from "../context.ts";
import { rejection, type Ticket } from "../request.ts";
import { HeldRequests } from "./held-requests.ts";

const starting = rejection("NO_LEADER", "this node is starting, and has not read its term and revision yet");

export class StartWaits {
  readonly #context: IngressContext;
  readonly #held: HeldRequests;
  #isStarted = false;

  constructor(context: IngressContext) {
    this.#context = context;
    this.#held = new HeldRequests(context, () => starting);
  }

  get isStarted(): boolean {
    return this.#isStarted;
  }

  onRequest(ticket: Ticket, deadlineMs: number): void {
    if (this.#isStarted) this.#context.out.respond(ticket, { kind: "readable" });
    else this.#held.add(ticket, { kind: "started" }, deadlineMs);
  }

  /**
   * Raft sends its first `leadershipChanged` after the log and the store have opened, and the shared counters reflect
   * both.
   */
  onLeadershipChanged(): void {
    if (this.#isStarted) return;
    this.#isStarted = true;
    for (const { ticket } of this.#held.release()) this.#context.out.respond(ticket, { kind: "readable" });
  }
}
