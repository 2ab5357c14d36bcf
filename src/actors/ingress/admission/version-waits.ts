/**
 * @module
 * Holds the requests that need a later cluster version than this node has applied. The node may only be behind, or the
 * leader may be about to raise the version. So such a request is rejected for good only after a barrier and a delay.
 */

import { groupsClusterVersion } from "../../../kv/limits.ts";
import { isWide, sizeOf } from "../../../kv/transaction.ts";
import { clusterVersionOf } from "../../../raft/members/configuration.ts";
import type { IngressContext } from "../context.ts";
import type { ConfigurationBarriers } from "../members/configuration-barriers.ts";
import type { Barrier } from "../read-index.ts";
import { type IngressRequest, type Rejection, rejection, shuttingDown, type Ticket } from "../request.ts";
import type { Holder } from "../waits.ts";
import type { HeldRequest } from "./held-requests.ts";

/** How long a leader has to hear from every member, and to raise the version. */
const raiseMsMax = 2_000;

interface VersionWait extends HeldRequest {
  /** The error if the cluster stays at its version. */
  readonly unsupported: Rejection;
  /** Null once it is reached. */
  readonly barrier: Barrier | null;
}

const needsUpgrade =
  `cluster version ${groupsClusterVersion}: upgrade every member to Balsa 0.14 or later, and start or remove those ` +
  "that are down. Under auto, this holds for every address in the list of peers";
const untracked = rejection("ROUTE_NOT_FOUND", `groups and batches need ${needsUpgrade}`);
const tooWide = rejection("BAD_REQUEST", `a transaction of more than 128 operations or compares needs ${needsUpgrade}`);

export class VersionWaits implements Holder {
  readonly #context: IngressContext;
  readonly #configurations: ConfigurationBarriers;
  #leaderSinceMs = 0;

  constructor(context: IngressContext, configurations: ConfigurationBarriers) {
    this.#context = context;
    this.#configurations = configurations;
  }

  /** Returns false if the request need not wait. */
  tryHold(ticket: Ticket, request: IngressRequest, deadlineMs: number): boolean {
    const unsupported = this.#isRaised ? null : rejectionBeforeRaise(request);
    if (unsupported === null) return false;
    const { node, waits } = this.#context;
    const held = { ticket, request, requestDeadlineMs: deadlineMs, holder: this, unsupported };
    const add = (wait: VersionWait): void => waits.add(wait);
    const barrier = this.#configurations.barrier(() => {
      waits.end(ticket);
      add({ ...held, deadlineMs: Math.min(deadlineMs, node.nowMs + raiseMsMax), barrier: null });
    });
    add({ ...held, deadlineMs, barrier });
    return true;
  }

  onLeaderChanged(): void {
    this.#leaderSinceMs = this.#context.node.nowMs;
  }

  /** Call when the configuration has changed. Returns the requests that no longer need to wait. */
  release(): readonly HeldRequest[] {
    if (!this.#isRaised) return [];
    const { waits } = this.#context;
    const released = waits.heldBy(this) as readonly VersionWait[];
    for (const { ticket, barrier } of released) {
      barrier?.cancel();
      waits.end(ticket);
    }
    return released;
  }

  onCancelled({ barrier }: VersionWait): void {
    barrier?.cancel();
  }

  onDeadline({ ticket, barrier, unsupported }: VersionWait, stopping: boolean): void {
    const { node, out } = this.#context;
    barrier?.cancel();
    if (stopping) return out.respond(ticket, shuttingDown);
    if (barrier === null && node.nowMs - this.#leaderSinceMs >= raiseMsMax) return out.respond(ticket, unsupported);
    out.reject(ticket, "NO_LEADER", `no leader has raised the cluster version in time; ${unsupported.detail}`);
  }

  get #isRaised(): boolean {
    return clusterVersionOf(this.#context.node.leadership.configuration) >= groupsClusterVersion;
  }
}

/** Null for a request that every cluster version allows. */
function rejectionBeforeRaise(request: IngressRequest): Rejection | null {
  if (request.kind === "read") return request.isWide === true ? tooWide : null;
  if (request.kind !== "write" || request.operation.kind !== "txn") return null;
  const size = sizeOf(request.operation.transaction);
  if (size.tracked > 0) return untracked;
  return isWide(size) ? tooWide : null;
}
