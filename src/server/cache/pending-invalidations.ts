/**
 * @module
 * The invalidations to send to an unreachable member once it responds again.
 */

import type { InvalidateRequest, PeerRequest } from "./group.ts";

/** Above this many keys, their entire groups are invalidated instead. */
const keysMax = 10_000;

export class PendingInvalidations {
  /** Keyed by `group/key`, or by `group/` for an entire group. */
  #requests = new Map<string, InvalidateRequest>();

  /** The newest token for each group: an older one may have expired by the time the invalidation is sent. */
  readonly #tokens = new Map<string, string | undefined>();

  /** The next invalidation to send; undefined if there is none. */
  get next(): InvalidateRequest | undefined {
    return this.#requests.values().next().value;
  }

  /** Returns the request with its group's newest token. */
  withToken(request: InvalidateRequest): InvalidateRequest {
    return { ...request, authorization: this.#tokens.get(request.group) };
  }

  add(request: PeerRequest): void {
    this.#tokens.set(request.group, request.authorization);
    const group = `${request.group}/`;
    if (this.#requests.has(group)) this.#requests.set(group, { ...request, isWholeGroup: true });
    else this.#requests.set(group + request.key, request);
    if (this.#requests.size <= keysMax) return;
    const groups = [...this.#requests.values()].map(
      (each) => [`${each.group}/`, { ...each, isWholeGroup: true }] as const,
    );
    this.#requests = new Map(groups);
  }

  /** Removes an acknowledged invalidation. One that was added for the same key meanwhile stays. */
  acknowledge(request: InvalidateRequest): void {
    const id = request.isWholeGroup === true ? `${request.group}/` : `${request.group}/${request.key}`;
    if (this.#requests.get(id) === request) this.#requests.delete(id);
  }
}
