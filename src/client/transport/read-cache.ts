/**
 * @module
 * The results of earlier gets, from a node in this process that can tell without a request whether they are current.
 */

interface KeyRecord {
  readonly value: Uint8Array;
  readonly modRevision: number;
  readonly expires?: Date | undefined;
}

/** A key as of a store revision. */
export interface KeyState {
  readonly revision: number;
  /** Undefined for a missing key. */
  readonly record: KeyRecord | undefined;
}

/** Keys are named by their `keyPath`. No state shares memory with the cache, so a caller may change it. */
export interface ReadCache {
  readonly clusterId: string;
  /** The key's state at this moment, at `seenRevision` or later. Undefined if only a request can tell. */
  find(path: string, seenRevision: number): KeyState | undefined;
  /** `state` must come from the cache's cluster. It may be outdated. */
  add(path: string, state: KeyState): void;
}
