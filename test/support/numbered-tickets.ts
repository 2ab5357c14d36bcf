/**
 * @module
 * Tickets that tests identify by number.
 */

import { Ticket } from "../../src/actors/ingress/request.ts";

export class NumberedTicket extends Ticket {
  readonly requestId: number;

  constructor(requestId: number) {
    super();
    this.requestId = requestId;
  }
}

export function numberOf(ticket: Ticket): number {
  if (ticket instanceof NumberedTicket) return ticket.requestId;
  throw new Error("a ticket that no client has");
}
