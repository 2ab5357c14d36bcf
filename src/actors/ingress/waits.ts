/**
 * @module
 * The one table of requests that wait in the ingress actor: each one's ticket, deadline, and the component that holds
 * it.
 */

import { assert } from "../../base/errors/assert.ts";
import type { Ticket } from "./request.ts";

/** Each holder extends this with its own state for the request. */
export interface Wait {
  readonly ticket: Ticket;
  readonly deadlineMs: number;
  readonly holder: WaitHolder;
}

/**
 * A component of the actor in which requests wait. Its callbacks receive its own waits, already removed from the table.
 */
export interface WaitHolder {
  /** The client has disconnected. */
  onCancelled(wait: Wait): void;
  /** The deadline has passed, and the holder must respond. `stopping`: it is the node's shutdown deadline. */
  onDeadline(wait: Wait, stopping: boolean): void;
}

export class Waits {
  /** Indexed by `Ticket.slot`. A removal moves the last wait into the gap. */
  readonly #waits: Wait[] = [];
  /** A lower bound: the wait with this deadline may have ended since. */
  #earliestDeadlineMs = Number.POSITIVE_INFINITY;
  #arrivals = 0;

  get size(): number {
    return this.#waits.length;
  }

  add(wait: Wait): void {
    const { ticket, deadlineMs } = wait;
    assert(!this.has(ticket), "a request waits in one holder at a time");
    ticket.slot = this.#waits.push(wait) - 1;
    ticket.arrival = ++this.#arrivals;
    if (deadlineMs < this.#earliestDeadlineMs) this.#earliestDeadlineMs = deadlineMs;
  }

  has(ticket: Ticket): boolean {
    return ticket.slot >= 0;
  }

  /** Returns the holder's waits in arrival order. Scans the whole table. */
  heldBy(holder: WaitHolder): readonly Wait[] {
    return this.#waits.filter((wait) => wait.holder === holder).sort(byArrival);
  }

  /** Removes the wait. `Outbox` calls this for every response. */
  end(ticket: Ticket): void {
    if (!this.has(ticket)) return;
    const last = this.#waits.pop();
    if (last !== undefined && last.ticket !== ticket) {
      this.#waits[ticket.slot] = last;
      last.ticket.slot = ticket.slot;
    }
    ticket.slot = -1;
  }

  cancel(ticket: Ticket): void {
    const wait = this.#waitOf(ticket);
    this.end(ticket);
    wait?.holder.onCancelled(wait);
  }

  /** Times out the overdue waits. No request waits beyond `stopDeadlineMs`. */
  onTick(nowMs: number, stopDeadlineMs: number): void {
    if (nowMs < Math.min(this.#earliestDeadlineMs, stopDeadlineMs)) return;
    const stopping = nowMs >= stopDeadlineMs;
    const late = this.#waits.filter(({ deadlineMs }) => stopping || nowMs >= deadlineMs);
    for (const wait of late.sort(byArrival)) {
      // An earlier callback may have ended this wait.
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
    return this.has(ticket) ? this.#waits[ticket.slot] : undefined;
  }
}

function byArrival(one: Wait, other: Wait): number {
  return one.ticket.arrival - other.ticket.arrival;
}
