/**
 * @module
 * A node that founds a cluster although it was told of peers: it may have lost its directory, and they may be the cluster
 * that it was in, not started yet. So until enough of them have joined it, requests for data wait here.
 */

import type { Parts } from "../parts.ts";
import { type IngressRequest, refusal, type Ticket } from "../request.ts";
import { type HeldRequest, HeldRequests } from "./held-requests.ts";

const alone = refusal(
  "NO_LEADER",
  "this node has founded a cluster, and takes requests once a majority of it and its peers are members; to use it " +
    "without them, start it without --peer",
);

export class Founding {
  readonly #parts: Parts;
  readonly #held: HeldRequests;
  /** Never true again once it was false. */
  #isAlone: boolean;

  constructor(parts: Parts) {
    this.#parts = parts;
    this.#held = new HeldRequests(parts, () => alone);
    this.#isAlone = parts.limits.peersAwaited > 0;
  }

  get isAlone(): boolean {
    return this.#isAlone;
  }

  /** False when the request need not wait: it is for members, or for any state that this node has. */
  take(ticket: Ticket, request: IngressRequest, deadlineMs: number): boolean {
    if (!this.#isAlone || !isForData(request)) return false;
    this.#held.add(ticket, request, deadlineMs);
    return true;
  }

  /** Once a turn. Gives what need not wait any more. */
  release(): readonly HeldRequest[] {
    if (!this.#isAlone || isAlone(this.#parts)) return [];
    this.#isAlone = false;
    return this.#held.release();
  }
}

/**
 * A cluster that has stored something is no new one. With a majority of all that are listed on its side, no older cluster
 * of the others can have a majority.
 */
function isAlone({ limits, node }: Parts): boolean {
  const { configuration, removed } = node.leadership;
  const members = Object.keys(configuration.members).length;
  return !removed && node.revision === 0 && members * 2 <= limits.peersAwaited + 1;
}

function isForData(request: IngressRequest): boolean {
  switch (request.kind) {
    case "write":
    case "keepAlive":
    case "leaseRead":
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
