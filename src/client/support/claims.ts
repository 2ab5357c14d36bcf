/**
 * @module
 * Lets `auto` see what a program registers with a client, so that a reloaded module can replace its earlier work.
 */

import { onAbort } from "../../base/async/abort.ts";

/**
 * What identifies a registration beside its label. `named`: nothing, as for a schedule. `worker`: the calling code.
 * `listener`: the calling code too, but requests may repeat the call, and all their registrations stay.
 */
export type ClaimKind = "named" | "worker" | "listener";

/** One registration, from the program's call until its work has ended. */
export interface Claim {
  /** Fires when a later registration takes over. The reason is the `successor` that it has passed. */
  readonly replaced: AbortSignal;
  /** Call it once the work is set up. Stops the registrations that this one replaces, and resolves when they have ended. */
  takeOver(successor?: object): Promise<void>;
  /** The work was asked to stop. */
  markStopping(): void;
  /** The work has ended, or could not start. */
  release(): void;
}

/** Runs inside the program's call, whose stack it may read. */
export type ClaimSource = (kind: ClaimKind, label: string) => Claim | undefined;

const sources = new WeakMap<object, ClaimSource>();

/** `owner` is a client, or its link. */
export function setClaimSource(owner: object, source: ClaimSource): void {
  sources.set(owner, source);
}

/** Undefined unless `auto` tracks such registrations of this client. */
export function claimOn(owner: object, kind: ClaimKind, label: string): Claim | undefined {
  return sources.get(owner)?.(kind, label);
}

/** Calls `stop` when the listener is replaced. The caller calls the returned function when the listener ends otherwise. */
export function untilReplaced(claim: Claim | undefined, stop: () => void, successor?: object): () => void {
  if (claim === undefined) return () => undefined;
  void claim.takeOver(successor);
  onAbort(claim.replaced, () => {
    claim.release();
    stop();
  });
  return () => claim.release();
}
