/**
 * @module
 * Bounds the staleness of this node's state (Balsa-Age-Ms). The log up to a confirmed read index holds everything that
 * was committed when the index was requested. Once that is applied here, the state is as fresh as the time of the
 * request.
 *
 * Linearizable reads provide these confirmations. Without any, the actor requests one periodically. Heartbeats from an
 * unconfirmed leader would not do, because a deposed leader sends them too.
 */

import type { LogIndex } from "../../raft/types.ts";

interface Ask {
  readonly askedAtMs: number;
}

interface Confirmed {
  readonly askedAtMs: number;
  readonly readIndex: LogIndex;
}

export interface Freshness {
  /** Read index requests in flight, by read id: those of ingress and this actor's own. */
  readonly asked: Map<number, Ask>;
  /** Ascending in both fields. */
  confirmed: Confirmed[];
  newestAskMs: number;
  /** Everything that was committed at this time is applied here. 0: unknown. */
  freshAtMs: number;
}

export function createFreshness(): Freshness {
  return { asked: new Map(), confirmed: [], newestAskMs: 0, freshAtMs: 0 };
}

export function onReadAsked(freshness: Freshness, readId: number, nowMs: number): void {
  freshness.asked.set(readId, { askedAtMs: nowMs });
  freshness.newestAskMs = nowMs;
}

export function onReadGranted(
  freshness: Freshness,
  grant: { readonly readId: number; readonly readIndex: LogIndex },
): void {
  const ask = freshness.asked.get(grant.readId);
  freshness.asked.delete(grant.readId);
  if (ask === undefined || ask.askedAtMs <= (freshness.confirmed.at(-1)?.askedAtMs ?? freshness.freshAtMs)) return;
  freshness.confirmed.push({ askedAtMs: ask.askedAtMs, readIndex: grant.readIndex });
}

export function onReadGivenUp(freshness: Freshness, readId: number): void {
  freshness.asked.delete(readId);
}

/** Advances `freshAtMs` to the newest request whose read index is applied. */
export function onAppliedTo(freshness: Freshness, appliedIndex: LogIndex): void {
  let reached = 0;
  for (const { askedAtMs, readIndex } of freshness.confirmed) {
    if (readIndex > appliedIndex) break;
    freshness.freshAtMs = askedAtMs;
    reached += 1;
  }
  if (reached > 0) freshness.confirmed.splice(0, reached);
}
