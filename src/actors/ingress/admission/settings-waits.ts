/**
 * @module
 * Holds requests until this node has applied a change of the cluster metadata that another node has applied already.
 */

import type { Parts } from "../parts.ts";
import { type IngressRequest, refusal, type Ticket } from "../request.ts";
import type { SettingsView } from "../settings.ts";
import { HeldRequests } from "./held-requests.ts";

type SettingsRequest = Extract<IngressRequest, { readonly kind: "settings" }>;

const unknownSettings = refusal("TOO_STALE", "this node does not know these settings of the group yet");

export class SettingsWaits {
  readonly #parts: Parts;
  readonly #settings: SettingsView;
  readonly #held: HeldRequests<SettingsRequest>;

  constructor(parts: Parts, settings: SettingsView) {
    this.#parts = parts;
    this.#settings = settings;
    this.#held = new HeldRequests<SettingsRequest>(parts, () => unknownSettings);
  }

  onRequest(ticket: Ticket, request: SettingsRequest, deadlineMs: number): void {
    if (this.#knows(request)) this.#parts.out.readable(ticket, null);
    else this.#held.add(ticket, request, deadlineMs);
  }

  onSettingsChanged(): void {
    for (const { ticket } of this.#held.release((request) => this.#knows(request))) {
      this.#parts.out.readable(ticket, null);
    }
  }

  #knows({ index }: SettingsRequest): boolean {
    return this.#settings.appliedIndex >= index;
  }
}
