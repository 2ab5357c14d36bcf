/**
 * @module
 * The callers of one client that await the same lock or election. They create their keys one at a time, because
 * concurrent requests arrive in any order, and a burst of them overloads a node. Only the keys decide who is admitted.
 */

import { unlessAborted } from "../../base/async/abort.ts";
import type { Clock, ClockTimer } from "../../base/async/clock.ts";
import { BalsaError } from "../../base/errors/balsa-error.ts";
import { isTransient } from "../call/call.ts";
import { holdersMax } from "../check/call-options.ts";
import { withoutCall } from "../support/call-error.ts";

/** The next callers get their leases in advance, so that each delays the others by one request only. */
const earlyLeasesMax = 8;
/** The most callers that create their keys at once. */
const joiningMax = 64;
/** One failed request may be that of a lost connection. */
const failuresInOutage = 2;
/** Each key needs keep-alives. A caller behind this many waiters cannot be admitted, so it needs no key yet. */
const waitingKeysMax = holdersMax;

export interface CallerLimits {
  readonly holders: number;
  /** When the wait for earlier callers ends, by the monotonic clock. */
  readonly deadlineMs: number;
  /** The limit of each request. */
  readonly requestMs: number;
  /** Fires when the caller gives up. */
  readonly signal: AbortSignal;
  /** Whether it may give up. It then joins beside up to `holders` others, so that their order costs it no free slot. */
  readonly isImpatient: boolean;
}

/** A permission that is granted or denied once. */
class Permit {
  grant: () => void = () => undefined;
  deny: (cause: unknown) => void = () => undefined;
  readonly #decision = new Promise<void>((resolve, reject) => {
    this.grant = resolve;
    this.deny = reject;
  });

  constructor() {
    // The caller may have left.
    this.#decision.catch(() => undefined);
  }

  wait(signal: AbortSignal): Promise<void> {
    return unlessAborted(this.#decision, signal);
  }
}

export interface OwnCaller extends CallerLimits {
  readonly arrivedMs: number;
  readonly mayGetLease: Permit;
  readonly mayJoin: Permit;
  timer?: ClockTimer;
}

export class OwnCallers {
  readonly #clock: Clock;
  /** In order of arrival. */
  readonly #all = new Set<OwnCaller>();
  /** The callers that have no key yet, in order of arrival. */
  readonly #keyless = new Set<OwnCaller>();
  /** When a caller last created its key, or stopped waiting with one. */
  #progressMs = Number.NEGATIVE_INFINITY;
  /** The failed requests since a caller last created its key. */
  #failures = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get size(): number {
    return this.#all.size;
  }

  /** Each caller has to be removed again. */
  add(limits: CallerLimits): OwnCaller {
    const arrivedMs = this.#clock.monotonic();
    const caller: OwnCaller = { ...limits, arrivedMs, mayGetLease: new Permit(), mayJoin: new Permit() };
    this.#all.add(caller);
    this.#keyless.add(caller);
    const remainingMs = limits.deadlineMs - arrivedMs;
    if (remainingMs <= 0) this.#onDeadline(caller);
    else if (Number.isFinite(remainingMs))
      caller.timer = this.#clock.setTimer(Math.ceil(remainingMs), () => this.#onDeadline(caller));
    this.#advance();
    return caller;
  }

  /** The caller has created its key. */
  onJoined(caller: OwnCaller): void {
    this.#progressMs = this.#clock.monotonic();
    this.#failures = 0;
    this.#keyless.delete(caller);
    caller.timer?.cancel();
    this.#advance();
  }

  /**
   * A request for the caller's lease or key has failed. In an outage, that also fails the callers that have seen no
   * progress for the time of a request. Otherwise each would start its own timeout only after all those ahead.
   */
  onFailedRequest(caller: OwnCaller, cause: unknown): void {
    if (!(cause instanceof BalsaError) || !isTransient(cause) || ++this.#failures < failuresInOutage) return;
    const nowMs = this.#clock.monotonic();
    for (const other of this.#keyless) {
      if (other === caller || nowMs - Math.max(other.arrivedMs, this.#progressMs) < other.requestMs) continue;
      const why = `an earlier caller could not join the queue: ${withoutCall(cause)}`;
      deny(other, new BalsaError(cause.code, why, "not-applied"));
    }
  }

  /** The caller is admitted, or has given up. */
  remove(caller: OwnCaller): void {
    this.#all.delete(caller);
    if (!this.#keyless.delete(caller)) this.#progressMs = this.#clock.monotonic();
    caller.timer?.cancel();
    this.#advance();
  }

  #advance(): void {
    const waitingKeys = this.#all.size - this.#keyless.size;
    let position = 0;
    let isJoining = true;
    for (const caller of this.#keyless) {
      const width = caller.isImpatient ? Math.min(caller.holders, joiningMax) : 1;
      if (position >= width - 1 + earlyLeasesMax) return;
      isJoining &&= position < width && waitingKeys + position < waitingKeysMax;
      if (isJoining) caller.mayJoin.grant();
      caller.mayGetLease.grant();
      position += 1;
    }
  }

  /** Unless earlier callers fill the lock, only the cluster knows whether it is free, so the caller joins at once. */
  #onDeadline(caller: OwnCaller): void {
    let ahead = 0;
    for (const other of this.#all) {
      if (other === caller) break;
      if (other.signal.aborted || ++ahead < caller.holders) continue;
      const why = "an earlier caller of this client is still ahead in the queue";
      return deny(caller, new BalsaError("TIMEOUT", why, "not-applied"));
    }
    caller.mayGetLease.grant();
    caller.mayJoin.grant();
  }
}

function deny(caller: OwnCaller, error: BalsaError): void {
  caller.mayGetLease.deny(error);
  caller.mayJoin.deny(error);
}
