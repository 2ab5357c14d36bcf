/**
 * @module
 * The callers of one client that await the same lock or election. Only `holders` of them create their keys at once,
 * because concurrent requests arrive in any order, and a burst of them overloads a node. Only the keys decide who is
 * admitted.
 *
 * A caller with a time limit, or with several holders, is impatient: it does not wait for a caller whose request is
 * silent.
 */

import { unlessAborted } from "../../../base/async/abort.ts";
import type { Clock, ClockTimer } from "../../../base/async/clock.ts";
import { setResponseTimer } from "../../../base/async/response-timer.ts";
import { BalsaError } from "../../../base/errors/balsa-error.ts";
import { isTransient } from "../../call/call.ts";
import { holdersMax } from "../../check/call-options.ts";
import { withoutCall } from "../../support/call-error.ts";

/** The next callers get their leases in advance, so that each delays the others by one request only. */
const earlyLeasesMax = 8;
/** The most callers that create their keys at once. */
const joiningMax = 64;
/**
 * The first caller is passed once it has kept an impatient one with a lease waiting this long. The lease rules out an
 * outage. So calls that start during an outage keep their order.
 */
const stalledMs = 1_000;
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
  /** Whether `waitMs` or `timeoutMs` limits its wait. */
  readonly hasLimit: boolean;
  /** Whether it may give up, after such a limit or by its own signal. */
  readonly isImpatient: boolean;
}

/** A permission that is granted or denied once. */
class Permit {
  isGranted = false;
  grant: () => void = () => undefined;
  deny: (cause: unknown) => void = () => undefined;
  readonly #decision = new Promise<void>((resolve, reject) => {
    this.grant = () => {
      this.isGranted = true;
      resolve();
    };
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
  /** Undefined until it has its lease. */
  leasedAtMs?: number;
  timer?: ClockTimer;
}

/** The caller that the impatient ones wait for. */
interface Front {
  readonly caller: OwnCaller;
  readonly sinceMs: number;
  /** The first impatient caller that waits with a lease. The timer ends its wait. */
  impatient?: OwnCaller | undefined;
  timer?: ClockTimer;
}

export class OwnCallers {
  readonly #clock: Clock;
  /** In order of arrival. */
  readonly #all = new Set<OwnCaller>();
  /** The callers that have no key yet, in order of arrival. */
  readonly #keyless = new Set<OwnCaller>();
  /**
   * The keyless, impatient callers that have not been passed, in order of arrival. While any caller is passed, they
   * form a line.
   */
  readonly #impatient = new Set<OwnCaller>();
  /** The keyless callers that the impatient ones no longer wait for. */
  readonly #passed = new Set<OwnCaller>();
  #front: Front | undefined;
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
    if (limits.hasLimit || limits.holders > 1) this.#impatient.add(caller);
    const remainingMs = limits.deadlineMs - arrivedMs;
    if (remainingMs <= 0) this.#onDeadline(caller);
    else if (Number.isFinite(remainingMs))
      caller.timer = this.#clock.setTimer(Math.ceil(remainingMs), () => this.#onDeadline(caller));
    this.#advance();
    return caller;
  }

  /** The caller has its lease. Resolves when it may create its key. */
  waitToJoin(caller: OwnCaller, signal: AbortSignal): Promise<void> {
    // It waits before the permits are granted, so that it continues before the callers behind it.
    const permitted = caller.mayJoin.wait(signal);
    caller.leasedAtMs = this.#clock.monotonic();
    this.#advance();
    return permitted;
  }

  /** The caller has created its key. */
  onJoined(caller: OwnCaller): void {
    this.#progressMs = this.#clock.monotonic();
    this.#failures = 0;
    this.#leaveLine(caller);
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
    if (!this.#keyless.has(caller)) this.#progressMs = this.#clock.monotonic();
    this.#leaveLine(caller);
  }

  #leaveLine(caller: OwnCaller): void {
    for (const callers of [this.#keyless, this.#impatient, this.#passed]) callers.delete(caller);
    caller.timer?.cancel();
    this.#advance();
  }

  #advance(): void {
    const capacity = waitingKeysMax - (this.#all.size - this.#keyless.size);
    const isPassing = this.#passed.size > 0;
    admit(this.#keyless, capacity);
    // Behind many other callers, an impatient one still needs its lease.
    const impatient = admit(this.#impatient, isPassing ? capacity - this.#passed.size : 0);
    const [first] = capacity <= this.#passed.size ? [] : isPassing ? this.#impatient : this.#keyless;
    if (first !== this.#front?.caller) {
      this.#front?.timer?.cancel();
      this.#front = first && { caller: first, sinceMs: this.#clock.monotonic() };
    }
    const front = this.#front;
    if (front === undefined || impatient === front.impatient) return;
    front.timer?.cancel();
    front.impatient = impatient;
    if (impatient === undefined) return;
    const waitedMs = this.#clock.monotonic() - Math.max(front.sinceMs, impatient.leasedAtMs ?? 0);
    const remainingMs = Math.max(1, stalledMs - waitedMs);
    front.timer = setResponseTimer(this.#clock, remainingMs, () => this.#pass(front.caller, impatient));
  }

  /** Lets the impatient ones go ahead of the first caller, and of all others that are still ahead of `impatient`. */
  #pass(first: OwnCaller, impatient: OwnCaller): void {
    this.#passed.add(first);
    for (const other of this.#impatient.has(impatient) ? this.#impatient : []) {
      if (other === impatient) break;
      this.#passed.add(other);
    }
    for (const passed of this.#passed) if (this.#impatient.delete(passed)) grant(passed);
    this.#advance();
  }

  /** Unless earlier callers fill the lock, only the cluster knows whether it is free, so the caller joins at once. */
  #onDeadline(caller: OwnCaller): void {
    const front = this.#front;
    const isStalled = front !== undefined && this.#clock.monotonic() - front.sinceMs >= stalledMs;
    if (isStalled && front.caller !== caller) this.#pass(front.caller, front.caller);
    let ahead = 0;
    for (const other of this.#all) {
      if (other === caller) break;
      const isPassed = this.#passed.size > 0 && this.#keyless.has(other) && !this.#impatient.has(other);
      if (isPassed || other.signal.aborted || ++ahead < caller.holders) continue;
      const why = "an earlier caller of this client is still ahead in the queue";
      return deny(caller, new BalsaError("TIMEOUT", why, "not-applied"));
    }
    grant(caller);
  }
}

/**
 * Grants the permits at the front of a line, for at most `capacity` keys. A caller joins only after those ahead have their
 * leases, so the requests leave in order. An impatient one does not wait for that: the order must not cost it a free slot.
 * Returns the first caller that has a lease, and may not join yet.
 */
function admit(line: Iterable<OwnCaller>, capacity: number): OwnCaller | undefined {
  let position = 0;
  let isJoining = true;
  let waiting: OwnCaller | undefined;
  for (const caller of line) {
    const width = Math.min(caller.holders, joiningMax);
    if (position >= width - 1 + earlyLeasesMax) break;
    caller.mayGetLease.grant();
    const hasLease = caller.leasedAtMs !== undefined;
    const hasSlot = hasLease && position < Math.min(width, capacity);
    isJoining &&= hasSlot;
    if (isJoining || (hasSlot && caller.isImpatient)) caller.mayJoin.grant();
    else if (hasLease && !caller.mayJoin.isGranted) waiting ??= caller;
    position += 1;
  }
  return waiting;
}

function grant(caller: OwnCaller): void {
  caller.mayGetLease.grant();
  caller.mayJoin.grant();
}

function deny(caller: OwnCaller, error: BalsaError): void {
  caller.mayGetLease.deny(error);
  caller.mayJoin.deny(error);
}
