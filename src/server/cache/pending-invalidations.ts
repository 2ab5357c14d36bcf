/**
 * @module
 * The invalidations to send to an unreachable member once it responds again.
 */

import type { ForgetAsk, PeerAsk } from "./group.ts";

/** Above this many keys, their entire groups are invalidated instead. */
const keysMax = 10_000;

export class OwedKeys {
  /** Keyed by `group/key`, or by `group/` for an entire group. */
  #asks = new Map<string, ForgetAsk>();

  /** The newest token for each group: an older one may have expired by the time the invalidation is sent. */
  readonly #tokens = new Map<string, string | undefined>();

  /** The next invalidation to send; undefined if there is none. */
  get next(): ForgetAsk | undefined {
    return this.#asks.values().next().value;
  }

  /** Returns the request with its group's newest token. */
  withToken(ask: ForgetAsk): ForgetAsk {
    return { ...ask, authorization: this.#tokens.get(ask.group) };
  }

  add(ask: PeerAsk): void {
    this.#tokens.set(ask.group, ask.authorization);
    const group = `${ask.group}/`;
    if (this.#asks.has(group)) this.#asks.set(group, { ...ask, isWholeGroup: true });
    else this.#asks.set(group + ask.key, ask);
    if (this.#asks.size <= keysMax) return;
    const groups = [...this.#asks.values()].map((each) => [`${each.group}/`, { ...each, isWholeGroup: true }] as const);
    this.#asks = new Map(groups);
  }

  /** Removes an acknowledged invalidation. One that was added for the same key meanwhile stays. */
  settle(ask: ForgetAsk): void {
    const id = ask.isWholeGroup === true ? `${ask.group}/` : `${ask.group}/${ask.key}`;
    if (this.#asks.get(id) === ask) this.#asks.delete(id);
  }
}
