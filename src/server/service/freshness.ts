/**
 * @module
 * The age of this node's state, for stale reads.
 */

import { BalsaError } from "../../base/errors/balsa-error.ts";
import type { Backend } from "./backend.ts";
import { StateError } from "./errors.ts";

/**
 * The state's age in milliseconds; negative if this node has not heard from a leader. Call it before reading the state,
 * so that freshness is never overstated. Throws TOO_STALE above `maxAgeMs`.
 */
export function ageOf(backend: Backend, maxAgeMs: number): number {
  const ageMs = currentAgeOf(backend);
  if (!exceeds(ageMs, maxAgeMs)) return ageMs;
  const detail = ageMs < 0 ? "this node has not heard a leader" : `the state is ${ageMs} ms old`;
  throw tooStale(backend, detail);
}

export function isOlder(backend: Backend, maxAgeMs: number): boolean {
  return exceeds(currentAgeOf(backend), maxAgeMs);
}

function currentAgeOf(backend: Backend): number {
  const freshAtMs = backend.freshAtMs();
  return freshAtMs === 0 ? -1 : Math.max(0, Math.ceil(backend.nowMs() - freshAtMs));
}

function exceeds(ageMs: number, maxAgeMs: number): boolean {
  return maxAgeMs !== Number.POSITIVE_INFINITY && (ageMs < 0 || ageMs > maxAgeMs);
}

/** A TOO_STALE error that includes this node's revision, if its state is open. */
export function tooStale(backend: Pick<Backend, "view">, detail: string): BalsaError {
  const view = backend.view();
  return view === undefined
    ? new BalsaError("TOO_STALE", detail)
    : new StateError("TOO_STALE", detail, view.revision());
}
