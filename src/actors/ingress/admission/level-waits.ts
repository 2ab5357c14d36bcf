/**
 * @module
 * Holds changes of tokens and cache groups, and writes with a token, that arrive before the cluster version allows
 * them. The leader of a new cluster raises the version right after it starts, so they wait briefly before they are
 * rejected.
 */

import { assert } from "../../../base/errors/assert.ts";
import { operationLevels } from "../../../storage/format/level.ts";
import type { Parts } from "../parts.ts";
import type { IngressRequest, Refusal, Ticket } from "../request.ts";
import { levelRefusal } from "../writes/level.ts";
import { type HeldRequest, HeldRequests } from "./held-requests.ts";

const patienceMs = 2_000;

/**
 * Operations that need this cluster version or a later one wait. Those that need an earlier one are rejected at once.
 */
const patientLevel = operationLevels.setting;

type Write = Extract<IngressRequest, { readonly kind: "write" }>;

export class LevelWaits {
  readonly #parts: Parts;
  readonly #held: HeldRequests<Write>;

  constructor(parts: Parts) {
    this.#parts = parts;
    this.#held = new HeldRequests<Write>(parts, (write) => {
      const refusal = this.#refusalOf(write);
      assert(refusal !== null, "a write is held only while it would be rejected");
      return refusal;
    });
  }

  /** False when the request need not wait. */
  take(ticket: Ticket, request: IngressRequest, deadlineMs: number): boolean {
    if (request.kind !== "write") return false;
    if (operationLevels[request.operation.kind] < patientLevel && request.principal === undefined) return false;
    if (this.#refusalOf(request) === null) return false;
    this.#held.add(ticket, request, deadlineMs, patienceMs);
    return true;
  }

  /** Returns the requests that no longer need to wait. */
  onLeadershipChanged(): readonly HeldRequest[] {
    return this.#held.release((write) => this.#refusalOf(write) === null);
  }

  #refusalOf(write: Write): Refusal | null {
    return levelRefusal(write, this.#parts.node.leadership.configuration);
  }
}
