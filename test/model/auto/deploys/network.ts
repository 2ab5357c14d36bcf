/**
 * @module
 * The DNS and the status requests of a simulated thread. A response takes one tick.
 */

import type { Poll } from "../../../../src/auto/decide/types.ts";
import { type ListState, recordRead } from "../../../../src/auto/loop/list.ts";
import { type PollBook, recordResponse, recordSilence, silentMs } from "../../../../src/auto/loop/poll-book.ts";
import { readList, tickMs, type World } from "./world.ts";

export interface Caller {
  /** Shifts the times at which its DNS cache expires. */
  readonly dnsPhase: number;
  readonly secret: number;
}

export class Network {
  readonly list: ListState;
  readonly book: PollBook;
  readonly #world: World;
  readonly #caller: Caller;
  #responses: { readonly poll: Poll; readonly dueAtMs: number; readonly hangs: boolean }[] = [];

  constructor(world: World, caller: Caller, list: ListState, book: PollBook) {
    this.list = list;
    this.book = book;
    this.#world = world;
    this.#caller = caller;
  }

  readList(): void {
    recordRead(this.list, { addresses: readList(this.#world, this.#caller.dnsPhase) }, this.#world.nowMs);
  }

  request(addresses: readonly string[], isQuiet = false): void {
    const { instances, plan, nowMs, listings } = this.#world;
    for (const address of addresses) {
      const peer = instances.get(address);
      const status = peer?.secret === this.#caller.secret ? peer.shown : null;
      if (status !== null && !isQuiet) peer?.wake();
      const hangs = status === null && plan.hangsWhenGone && listings.at(-1)?.addresses.includes(address) === false;
      const poll = status === null ? { address, failure: "does not respond" } : { address, status };
      this.#responses.push({ poll, dueAtMs: nowMs + (hangs ? silentMs : tickMs), hangs });
    }
  }

  /** Records the results that are due. Returns whether one differs from the previous one. */
  receive(): boolean {
    const { nowMs } = this.#world;
    const due = this.#responses.filter(({ dueAtMs }) => dueAtMs <= nowMs);
    this.#responses = this.#responses.filter(({ dueAtMs }) => dueAtMs > nowMs);
    let isChanged = false;
    for (const { poll, hangs } of due) {
      if (hangs && recordSilence(this.book, poll.address)) isChanged = true;
      if (recordResponse(this.book, poll)) isChanged = true;
    }
    return isChanged;
  }
}
