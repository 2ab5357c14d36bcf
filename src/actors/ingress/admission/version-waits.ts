/**
 * @module
 * Holds the requests that need a later cluster version than this node has applied. The node may only be behind, or the
 * leader may be about to raise the version. So such a request is rejected for good only after a barrier and a delay.
 */

import { requiredVersionOf } from "../../../kv/requirement.ts";
import { clusterVersionOf } from "../../../raft/members/configuration.ts";
import { clusterVersionMax } from "../../../storage/format/cluster-version.ts";
import type { IngressContext } from "../context.ts";
import type { ConfigurationBarriers } from "../members/configuration-barriers.ts";
import type { Barrier } from "../read-index.ts";
import { type IngressRequest, type RequestRejection, rejection, shuttingDown, type Ticket } from "../request.ts";
import type { WaitHolder } from "../waits.ts";
import type { HeldRequest } from "./held-requests.ts";

/** How long a leader has to hear from every member, and to raise the version. */
const raiseMsMax = 2_000;

interface VersionWait extends HeldRequest {
  readonly requiredVersion: number;
  /** Null once it is reached. */
  readonly barrier: Barrier | null;
}

export class VersionWaits implements WaitHolder {
  readonly #context: IngressContext;
  readonly #configurations: ConfigurationBarriers;
  #leaderSinceMs = 0;

  constructor(context: IngressContext, configurations: ConfigurationBarriers) {
    this.#context = context;
    this.#configurations = configurations;
  }

  /** Returns false if the request need not wait. */
  tryHold(ticket: Ticket, request: IngressRequest, deadlineMs: number): boolean {
    const version = this.#version;
    const requiredVersion = version < clusterVersionMax ? requiredVersionOfRequest(request) : 0;
    if (requiredVersion <= version) return false;
    const { node, waits } = this.#context;
    const held = { ticket, request, requestDeadlineMs: deadlineMs, holder: this, requiredVersion };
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
    const { waits } = this.#context;
    const held = waits.heldBy(this) as readonly VersionWait[];
    const released = held.filter(({ requiredVersion }) => requiredVersion <= this.#version);
    for (const { ticket, barrier } of released) {
      barrier?.cancel();
      waits.end(ticket);
    }
    return released;
  }

  onCancelled({ barrier }: VersionWait): void {
    barrier?.cancel();
  }

  onDeadline({ ticket, barrier, requiredVersion }: VersionWait, stopping: boolean): void {
    const { node, out } = this.#context;
    barrier?.cancel();
    if (stopping) return out.respond(ticket, shuttingDown);
    const unsupported = rejectionOf(requiredVersion);
    if (barrier === null && node.nowMs - this.#leaderSinceMs >= raiseMsMax) return out.respond(ticket, unsupported);
    out.reject(ticket, "NO_LEADER", `no leader has raised the cluster version in time; ${unsupported.detail}`);
  }

  get #version(): number {
    return clusterVersionOf(this.#context.node.leadership.configuration);
  }
}

function requiredVersionOfRequest(request: IngressRequest): number {
  if (request.kind === "read") return request.requiredVersion ?? 0;
  if (request.kind !== "write" || request.operation.kind !== "txn") return 0;
  return requiredVersionOf(request.operation.transaction);
}

function rejectionOf(version: number): RequestRejection {
  return rejection(
    "ROUTE_NOT_FOUND",
    `this call needs cluster version ${version}: upgrade every member, and start or remove those that are down. ` +
      "Under auto, this holds for every address in the list of peers",
  );
}
