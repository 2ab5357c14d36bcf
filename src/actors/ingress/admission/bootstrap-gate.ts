/**
 * @module
 * Holds data requests at a node that bootstraps a cluster although it was given peers. The node may have lost its
 * directory, and the peers may be its former cluster, not started yet. So data requests wait until enough peers have
 * joined.
 */

import type { IngressContext } from "../context.ts";
import { type IngressRequest, rejection, type Ticket } from "../request.ts";
import { type HeldRequest, HeldRequests } from "./held-requests.ts";

const awaitingPeers = rejection(
  "NO_LEADER",
  "this node has bootstrapped a cluster, and accepts requests once a majority of it and its peers are members; to use it " +
    "without them, start it without --peer",
);

export class BootstrapGate {
  readonly #context: IngressContext;
  readonly #held: HeldRequests;
  /** Never true again once it was false. */
  #isAlone: boolean;

  constructor(context: IngressContext) {
    this.#context = context;
    this.#held = new HeldRequests(context, () => awaitingPeers);
    this.#isAlone = context.limits.peersAwaited > 0;
  }

  get isAlone(): boolean {
    return this.#isAlone;
  }

  /** Returns false if the request need not wait, such as a membership request or a stale read. */
  tryHold(ticket: Ticket, request: IngressRequest, deadlineMs: number): boolean {
    if (!this.#isAlone || !isForData(request)) return false;
    this.#held.add(ticket, request, deadlineMs);
    return true;
  }

  /** Called once per step. Returns the requests that no longer need to wait. */
  release(): readonly HeldRequest[] {
    if (!this.#isAlone || isAlone(this.#context)) return [];
    this.#isAlone = false;
    return this.#held.release();
  }
}

/**
 * A cluster that has stored data is not new. And once it has a majority of all listed nodes, no older cluster of the
 * others can have a majority.
 */
function isAlone({ limits, node }: IngressContext): boolean {
  const { configuration, removed } = node.leadership;
  const members = Object.keys(configuration.members).length;
  return !removed && node.revision === 0 && members * 2 <= limits.peersAwaited + 1;
}

function isForData(request: IngressRequest): boolean {
  switch (request.kind) {
    case "write":
    case "keepAlive":
    case "leaseRead":
    case "deleteOverdue":
      return true;
    case "read":
      return !request.stale;
    case "settings":
    case "started":
    case "changeMembers":
    case "transfer":
    case "members":
      return false;
  }
}
