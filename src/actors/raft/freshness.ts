/**
 * @module
 * Bounds the staleness of this node's state (Balsa-Age-Ms). The log up to a confirmed read index holds everything that
 * was committed when the index was requested. Once that is applied here, the state is as fresh as the time of the
 * request.
 *
 * Linearizable reads provide these confirmations. Without any, the actor requests one every two ticks. Heartbeats from
 * an unconfirmed leader would not do, because a deposed leader sends them too.
 */

import type { LogIndex } from "../../raft/types.ts";

interface Confirmed {
  readonly requestedAtMs: number;
  readonly readIndex: LogIndex;
}

export interface Freshness {
  /** When each read index request in flight was made, by read id: those of ingress and this actor's own. */
  readonly pending: Map<number, number>;
  /** Ascending in both fields. */
  confirmed: Confirmed[];
  lastRequestMs: number;
  /** Everything that was committed at this time is applied here. 0: unknown. */
  freshAtMs: number;
}

export function createFreshness(): Freshness {
  return { pending: new Map(), confirmed: [], lastRequestMs: 0, freshAtMs: 0 };
}

export function onReadRequested(freshness: Freshness, readId: number, nowMs: number): void {
  freshness.pending.set(readId, nowMs);
  freshness.lastRequestMs = nowMs;
}

export function onReadGranted(
  freshness: Freshness,
  grant: { readonly readId: number; readonly readIndex: LogIndex },
): void {
  const requestedAtMs = freshness.pending.get(grant.readId);
  freshness.pending.delete(grant.readId);
  if (
    requestedAtMs === undefined ||
    requestedAtMs <= (freshness.confirmed.at(-1)?.requestedAtMs ?? freshness.freshAtMs)
  )
    return;
  freshness.confirmed.push({ requestedAtMs, readIndex: grant.readIndex });
}

export function onReadRejected(freshness: Freshness, readId: number): void {
  freshness.pending.delete(readId);
}

/** Advances `freshAtMs` to the newest request whose read index is applied. */
export function onAppliedTo(freshness: Freshness, appliedIndex: LogIndex): void {
  let reached = 0;
  for (const { requestedAtMs, readIndex } of freshness.confirmed) {
    if (readIndex > appliedIndex) break;
    freshness.freshAtMs = requestedAtMs;
    reached += 1;
  }
  if (reached > 0) freshness.confirmed.splice(0, reached);
}
