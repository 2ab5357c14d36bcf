/**
 * @module
 * Requests that wait until this node can start on them. They are stored only in the `Waits` table.
 */

import type { IngressContext } from "../context.ts";
import { type IngressRequest, type RequestRejection, shuttingDown, type Ticket } from "../request.ts";
import type { Wait, WaitHolder } from "../waits.ts";

export interface HeldRequest<Request extends IngressRequest = IngressRequest> extends Wait {
  readonly request: Request;
  /** The request's own deadline. It may be held for a shorter time. */
  readonly requestDeadlineMs: number;
}

export class HeldRequests<Request extends IngressRequest = IngressRequest> implements WaitHolder {
  readonly #context: IngressContext;
  readonly #rejectionOf: (request: Request) => RequestRejection;

  /** `rejectionOf` returns the error for a request whose hold has timed out. */
  constructor(context: IngressContext, rejectionOf: (request: Request) => RequestRejection) {
    this.#context = context;
    this.#rejectionOf = rejectionOf;
  }

  add(ticket: Ticket, request: Request, requestDeadlineMs: number, heldMsMax: number = Number.POSITIVE_INFINITY): void {
    const { node, waits } = this.#context;
    const deadlineMs = Math.min(requestDeadlineMs, node.nowMs + heldMsMax);
    const held: HeldRequest<Request> = { ticket, request, requestDeadlineMs, deadlineMs, holder: this };
    waits.add(held);
  }

  /** Releases the requests that satisfy `mayProceed`, and returns them in arrival order. Scans the whole table. */
  release(mayProceed: (request: Request) => boolean = () => true): readonly HeldRequest<Request>[] {
    const { waits } = this.#context;
    const held = waits.heldBy(this) as readonly HeldRequest<Request>[];
    const released = held.filter(({ request }) => mayProceed(request));
    for (const { ticket } of released) waits.end(ticket);
    return released;
  }

  /** Does nothing: there is no other state to clean up. */
  onCancelled(): void {}

  onDeadline({ ticket, request }: HeldRequest<Request>, stopping: boolean): void {
    this.#context.out.respond(ticket, stopping ? shuttingDown : this.#rejectionOf(request));
  }
}
