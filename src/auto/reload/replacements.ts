/**
 * @module
 * With `reload`: the registrations of one client, and which earlier ones a new registration replaces.
 */

import { realTimers } from "../../base/async/real-timers.ts";
import type { Claim, ClaimKind } from "../../client/support/claims.ts";
import { type CallOrigin, captureOrigin, isNewVersion, isSamePath } from "./origin.ts";

interface Registration {
  readonly origin: CallOrigin;
  /** Shared by the registrations between which the program has waited for nothing but other registrations. */
  readonly batch: number;
  readonly replaced: AbortController;
  readonly ended: Promise<void>;
}

export class Replacements {
  readonly #byLabel = new Map<string, Set<Registration>>();
  #batch = 0;
  /** The calls that keep the batch open. */
  #openCalls = 0;

  claim(kind: ClaimKind, label: string): Claim {
    const ended = Promise.withResolvers<void>();
    const own: Registration = {
      origin: kind === "named" ? [] : captureOrigin(),
      batch: this.#batch,
      replaced: new AbortController(),
      ended: ended.promise,
    };
    const all = this.#byLabel.get(label) ?? new Set();
    const earlier = [...all].filter((other) => replaces(kind, other, own));
    this.#byLabel.set(label, all.add(own));
    const endCall = this.#startCall();
    return {
      replaced: own.replaced.signal,
      takeOver: async (successor) => {
        endCall();
        for (const { replaced } of earlier) replaced.abort(successor);
        await Promise.all(earlier.splice(0).map((other) => other.ended));
      },
      markStopping: () => undefined,
      release: () => {
        endCall();
        ended.resolve();
        if (all.delete(own) && all.size === 0) this.#byLabel.delete(label);
      },
    };
  }

  /** The batch lasts until the event-loop iteration after the returned function is called. */
  #startCall(): () => void {
    let isOpen = true;
    this.#openCalls += 1;
    return () => {
      if (!isOpen) return;
      isOpen = false;
      realTimers.setImmediate(() => {
        this.#openCalls -= 1;
        if (this.#openCalls === 0) this.#batch += 1;
      });
    };
  }
}

function replaces(kind: ClaimKind, earlier: Registration, later: Registration): boolean {
  if (kind === "named" || isNewVersion(earlier.origin, later.origin)) return true;
  // An unchanged module is evaluated again when one of its imports changes. Only the repeated call shows that.
  if (earlier.batch === later.batch || !isSamePath(earlier.origin, later.origin)) return false;
  return later.origin.some(({ isNative, isTopLevel }) => !isNative && (isTopLevel || kind === "worker"));
}
