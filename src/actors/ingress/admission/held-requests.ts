/**
 * @module
 * Requests that wait until this node can start on them. They are stored only in the `Waits` table.
 */

import type { Parts } from "../parts.ts";
import { type IngressRequest, type Refusal, shuttingDown, type Ticket } from "../request.ts";
import type { Holder, Wait } from "../waits.ts";

export interface HeldRequest<Request extends IngressRequest = IngressRequest> extends Wait {
  readonly request: Request;
  /** The request's own deadline. It may be held for a shorter time. */
  readonly askedDeadlineMs: number;
}

export class HeldRequests<Request extends IngressRequest = IngressRequest> implements Holder {
  readonly #parts: Parts;
  readonly #refusalOf: (request: Request) => Refusal;

  /** `rejectionOf` returns the error for a request whose hold has timed out. */
  constructor(parts: Parts, refusalOf: (request: Request) => Refusal) {
    this.#parts = parts;
    this.#refusalOf = refusalOf;
  }

  add(ticket: Ticket, request: Request, askedDeadlineMs: number, heldMsMax: number = Number.POSITIVE_INFINITY): void {
    const { node, waits } = this.#parts;
    const deadlineMs = Math.min(askedDeadlineMs, node.nowMs + heldMsMax);
    const held: HeldRequest<Request> = { ticket, request, askedDeadlineMs, deadlineMs, holder: this };
    waits.add(held);
  }

  /** Releases the requests that satisfy `mayProceed`, and returns them in arrival order. Scans the whole table. */
  release(mayGo: (request: Request) => boolean = () => true): readonly HeldRequest<Request>[] {
    const { waits } = this.#parts;
    const held = waits.heldBy(this) as readonly HeldRequest<Request>[];
    const released = held.filter(({ request }) => mayGo(request));
    for (const { ticket } of released) waits.end(ticket);
    return released;
  }

  /** Does nothing: there is no other state to clean up. */
  onCancelled(): void {}

  onDeadline({ ticket, request }: HeldRequest<Request>, stopping: boolean): void {
    this.#parts.out.answer(ticket, stopping ? shuttingDown : this.#refusalOf(request));
  }
}
