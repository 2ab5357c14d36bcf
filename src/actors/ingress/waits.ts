/**
 * @module
 * The one table of what waits in the ingress actor: for whom, until when, and which part of the actor holds it.
 */

import { assert } from "../../base/errors/assert.ts";
import type { Ticket } from "./request.ts";

/** What a holder keeps of a request says more. */
export interface Wait {
  readonly ticket: Ticket;
  readonly deadlineMs: number;
  readonly holder: Holder;
}

/** A part of the actor in which requests wait. It is given back its own waits, which have left the table. */
export interface Holder {
  /** The client is gone. */
  onCancelled(wait: Wait): void;
  /** The time is over, and an answer is due. `stopping`: it is the node's time. */
  onDeadline(wait: Wait, stopping: boolean): void;
}

export class Waits {
  /** Each at the place that its ticket names. The last one fills the gap of one that leaves. */
  readonly #waits: Wait[] = [];
  /** Or sooner. */
  #earliestDeadlineMs = Number.POSITIVE_INFINITY;
  #arrivals = 0;

  get size(): number {
    return this.#waits.length;
  }

  add(wait: Wait): void {
    const { ticket, deadlineMs } = wait;
    assert(!this.has(ticket), "a request waits in one place at a time");
    ticket.place = this.#waits.push(wait) - 1;
    ticket.arrival = ++this.#arrivals;
    if (deadlineMs < this.#earliestDeadlineMs) this.#earliestDeadlineMs = deadlineMs;
  }

  has(ticket: Ticket): boolean {
    return ticket.place >= 0;
  }

  /** In the order in which they came. Looks at the whole table. */
  heldBy(holder: Holder): readonly Wait[] {
    return this.#waits.filter((wait) => wait.holder === holder).sort(byArrival);
  }

  /** Whoever answers a request ends its wait by that (`Outbox`). */
  end(ticket: Ticket): void {
    if (!this.has(ticket)) return;
    const last = this.#waits.pop();
    if (last !== undefined && last.ticket !== ticket) {
      this.#waits[ticket.place] = last;
      last.ticket.place = ticket.place;
    }
    ticket.place = -1;
  }

  cancel(ticket: Ticket): void {
    const wait = this.#waitOf(ticket);
    this.end(ticket);
    wait?.holder.onCancelled(wait);
  }

  /** No request waits longer than to `stopDeadlineMs`. */
  onTick(nowMs: number, stopDeadlineMs: number): void {
    if (nowMs < Math.min(this.#earliestDeadlineMs, stopDeadlineMs)) return;
    const stopping = nowMs >= stopDeadlineMs;
    const late = this.#waits.filter(({ deadlineMs }) => stopping || nowMs >= deadlineMs);
    for (const wait of late.sort(byArrival)) {
      // The end of one may have ended another.
      if (this.#waitOf(wait.ticket) !== wait) continue;
      this.end(wait.ticket);
      wait.holder.onDeadline(wait, stopping);
    }
    this.#earliestDeadlineMs = this.#waits.reduce(
      (earliestMs, { deadlineMs }) => Math.min(earliestMs, deadlineMs),
      Number.POSITIVE_INFINITY,
    );
  }

  #waitOf(ticket: Ticket): Wait | undefined {
    return this.has(ticket) ? this.#waits[ticket.place] : undefined;
  }
}

function byArrival(one: Wait, other: Wait): number {
  return one.ticket.arrival - other.ticket.arrival;
}
