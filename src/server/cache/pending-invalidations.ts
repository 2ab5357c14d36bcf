/**
 * @module
 * What a member that does not answer is to forget once it does.
 */

import type { ForgetAsk, PeerAsk } from "./group.ts";

/** Of more keys, their groups are forgotten whole. */
const keysMax = 10_000;

export class OwedKeys {
  /** By group and key; a group that is forgotten whole has no key there. */
  #asks = new Map<string, ForgetAsk>();

  /** By group, the newest: an older one may be over when the member is told. */
  readonly #tokens = new Map<string, string | undefined>();

  /** What is to be told next; undefined when there is nothing. */
  get next(): ForgetAsk | undefined {
    return this.#asks.values().next().value;
  }

  /** As it is to be sent. */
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

  /** The member has forgotten it. What was added for the same key meanwhile stays. */
  settle(ask: ForgetAsk): void {
    const id = ask.isWholeGroup === true ? `${ask.group}/` : `${ask.group}/${ask.key}`;
    if (this.#asks.get(id) === ask) this.#asks.delete(id);
  }
}
