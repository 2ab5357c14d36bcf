/**
 * @module
 * Holds requests until this node has applied a change of the cluster metadata that another node has applied already.
 */

import type { IngressContext } from "../context.ts";
import type { MetadataView } from "../metadata.ts";
import { type IngressRequest, rejection, type Ticket } from "../request.ts";
import { HeldRequests } from "./held-requests.ts";

type MetadataRequest = Extract<IngressRequest, { readonly kind: "settings" }>;

const staleMetadata = rejection("TOO_STALE", "this node does not know these settings of the group yet");

export class MetadataWaits {
  readonly #context: IngressContext;
  readonly #metadata: MetadataView;
  readonly #held: HeldRequests<MetadataRequest>;

  constructor(context: IngressContext, metadata: MetadataView) {
    this.#context = context;
    this.#metadata = metadata;
    this.#held = new HeldRequests<MetadataRequest>(context, () => staleMetadata);
  }

  onRequest(ticket: Ticket, request: MetadataRequest, deadlineMs: number): void {
    if (this.#hasApplied(request)) this.#context.out.readable(ticket, null);
    else this.#held.add(ticket, request, deadlineMs);
  }

  onMetadataChanged(): void {
    for (const { ticket } of this.#held.release((request) => this.#hasApplied(request))) {
      this.#context.out.readable(ticket, null);
    }
  }

  #hasApplied({ index }: MetadataRequest): boolean {
    return this.#metadata.appliedIndex >= index;
  }
}
