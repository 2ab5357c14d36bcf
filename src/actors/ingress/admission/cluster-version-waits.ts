/**
 * @module
 * Holds writes that arrive before the cluster version allows them, such as those with a token or an expiry. The leader
 * of a new cluster raises the version right after it starts, so they wait briefly before they are rejected.
 */

import { assert } from "../../../base/errors/assert.ts";
import {
  isPageDeletion,
  operationClusterVersion,
  operationClusterVersions,
} from "../../../storage/format/cluster-version.ts";
import type { IngressContext } from "../context.ts";
import type { IngressRequest, Rejection, Ticket } from "../request.ts";
import { clusterVersionRejection } from "../writes/cluster-version.ts";
import { type HeldRequest, HeldRequests } from "./held-requests.ts";

const holdMsMax = 2_000;

/**
 * Operations that need this cluster version or a later one wait. Those that need an earlier one are rejected at once.
 */
const firstHeldVersion = operationClusterVersions.metadata;

type Write = Extract<IngressRequest, { readonly kind: "write" }>;

export class ClusterVersionWaits {
  readonly #context: IngressContext;
  readonly #held: HeldRequests<Write>;

  constructor(context: IngressContext) {
    this.#context = context;
    this.#held = new HeldRequests<Write>(context, (write) => {
      const error = this.#rejectionOf(write);
      assert(error !== null, "a write is held only while it would be rejected");
      return error;
    });
  }

  /** False when the request need not wait. */
  tryHold(ticket: Ticket, request: IngressRequest, deadlineMs: number): boolean {
    if (request.kind !== "write") return false;
    // The client falls back on transactions, so a wait would only delay it.
    if (isPageDeletion(request.operation)) return false;
    if (operationClusterVersion(request.operation) < firstHeldVersion && request.principal === undefined) return false;
    if (this.#rejectionOf(request) === null) return false;
    this.#held.add(ticket, request, deadlineMs, holdMsMax);
    return true;
  }

  /** Returns the requests that no longer need to wait. */
  onLeadershipChanged(): readonly HeldRequest[] {
    return this.#held.release((write) => this.#rejectionOf(write) === null);
  }

  #rejectionOf(write: Write): Rejection | null {
    return clusterVersionRejection(write, this.#context.node.leadership.configuration);
  }
}
