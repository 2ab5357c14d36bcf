/**
 * @module
 * A lease that the client keeps alive, with a signal for when it can no longer be relied on.
 */

import { onAbort } from "../../base/async/abort.ts";
import type { Clock, ClockTimer } from "../../base/async/clock.ts";
import { captureForBackground } from "../../base/async/context.ts";
import { BalsaError } from "../../base/errors/balsa-error.ts";
import { messageOf } from "../../base/errors/caught.ts";
import type { ErrorCode } from "../../base/errors/codes.ts";
import { type Call, type CallOptions, idempotent } from "../call/call.ts";
import { warnOfCallback } from "../check/arguments.ts";
import { AwaitedSignal } from "../support/awaited-signal.ts";
import { withoutCall } from "../support/call-error.ts";

export interface GrantedLease {
  readonly id: string;
  readonly ttlMs: number;
}

/** Options for the call that grants the lease. Its signal does not end the lease later. */
export type HoldOptions = CallOptions;

/** The requests for one lease, which only the cluster that granted it accepts. */
export interface LeaseCalls {
  keepAlive(options: CallOptions): Promise<unknown>;
  revoke(options: Pick<Call, "background">): Promise<void>;
  /** Fires when that cluster is replaced. */
  readonly replaced: AbortSignal;
}

/** A late keep-alive loses its lease, so it waits neither for other calls nor for a silent connection. */
export function keepAliveCall(leasePath: string): Call {
  return { method: "POST", path: `${leasePath}/keepalive`, retryPolicy: idempotent, urgent: true, isKeepAlive: true };
}

/** Keep-alives per TTL: enough that a few failures in a row do not lose the lease. */
const keepAlivesPerTtl = 4;
/** Even a very long lease is renewed this often. */
const keepAliveMsMax = 60_000;

/**
 * A lease that is kept alive until `release` or the end of an `await using`.
 *
 * The client considers it lost as soon as the cluster may have expired it: one TTL after sending the last acknowledged
 * keep-alive, by the local monotonic clock. So a running process knows before the cluster expires the lease. A paused
 * or blocked one finds out when it next reads `lost`.
 */
export class HeldLease implements AsyncDisposable {
  readonly id: string;
  readonly ttlMs: number;
  readonly #requests: LeaseCalls;
  readonly #clock: Clock;
  readonly #lost = new AwaitedSignal(() => this.#loseIfExpired());
  /** The context of the call that has granted the lease. */
  readonly #inBackground = captureForBackground();
  readonly #calls = new AbortController();
  #validUntilMs: number;
  #ended = false;
  #expiryTimer: ClockTimer | undefined;
  #keepAliveTimer: ClockTimer | undefined;

  /** `sentAtMs`: when the grant request was sent, by `clock.monotonic()`. */
  constructor(requests: LeaseCalls, { id, ttlMs }: GrantedLease, sentAtMs: number, clock: Clock) {
    this.#clock = clock;
    this.#requests = requests;
    this.id = id;
    this.ttlMs = ttlMs;
    this.#validUntilMs = sentAtMs + ttlMs;
    this.#scheduleExpiry();
    this.#scheduleKeepAlive(sentAtMs);
    const { replaced } = requests;
    const unsubscribe = onAbort(replaced, () => this.#lose(messageOf(replaced.reason)));
    onAbort(this.#calls.signal, unsubscribe);
  }

  /**
   * Fires when the lease is lost, but not when it is released. Its reason is a BalsaError `LEASE_NOT_FOUND`, or
   * `UNAUTHENTICATED` if the token is no longer accepted. While the lease is held, a listener keeps the process alive;
   * the lease alone does not.
   *
   * @example
   * lease.lost.addEventListener("abort", () => console.error(lease.lost.reason));
   */
  get lost(): AbortSignal {
    return this.#lost.signal;
  }

  /**
   * How long the lease is certain to last unless it is revoked; 0 once it is lost or released.
   *
   * @example
   * if (lease.remainingMs < 1_000) console.warn("the lease may expire soon");
   */
  get remainingMs(): number {
    return this.#ended ? 0 : Math.max(0, this.#validUntilMs - this.#clock.monotonic());
  }

  /**
   * Revokes the lease, which deletes its keys. If the request fails, this still resolves, and the lease expires by its
   * TTL.
   *
   * @example
   * await lease.release();
   */
  async release(): Promise<void> {
    warnOfCallback(arguments, "await lease.release()");
    await this.#release({});
  }

  /** For Balsa's own use: like `release`, but neither the caller nor the process waits for the revocation. */
  static releaseInBackground(lease: HeldLease): void {
    lease.#inBackground(() => lease.#release({ background: true })).catch(() => undefined);
  }

  async #release(options: Pick<Call, "background">): Promise<void> {
    if (this.#ended) return;
    this.#end();
    this.#lost.retire();
    try {
      await this.#requests.revoke(options);
    } catch (cause) {
      // The lease has already ended, or will expire without keep-alives.
      if (!(cause instanceof BalsaError)) throw cause;
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.release();
  }

  /** Counts from when the last request was sent, as the TTL does. So a late response leaves the next request its time. */
  #scheduleKeepAlive(sentAtMs: number): void {
    const everyMs = Math.min(this.ttlMs / keepAlivesPerTtl, keepAliveMsMax);
    const waitMs = Math.max(0, everyMs - Math.floor(this.#clock.monotonic() - sentAtMs));
    this.#keepAliveTimer = this.#clock.setTimer(waitMs, () => void this.#inBackground(() => this.#keepAlive())).unref();
  }

  async #keepAlive(): Promise<void> {
    const sentAtMs = this.#clock.monotonic();
    const timeoutMs = Math.min(60_000, Math.max(1, Math.ceil(this.remainingMs)));
    try {
      await this.#requests.keepAlive({ signal: this.#calls.signal, timeoutMs });
      this.#validUntilMs = Math.max(this.#validUntilMs, sentAtMs + this.ttlMs);
      this.#scheduleExpiry();
    } catch (cause) {
      if (this.#ended) return;
      if (!(cause instanceof BalsaError)) return this.#lose(`keeping it alive failed: ${String(cause)}`);
      if (cause.code === "LEASE_NOT_FOUND") return this.#lose("it has ended");
      if (cause.code === "UNAUTHENTICATED") return this.#lose(withoutCall(cause), cause.code);
      // Any other error may clear before the lease expires.
    }
    if (!this.#ended) this.#scheduleKeepAlive(sentAtMs);
  }

  #scheduleExpiry(): void {
    this.#expiryTimer?.cancel();
    if (this.#ended) return;
    const waitMs = Math.max(0, this.#validUntilMs - this.#clock.monotonic());
    // A timer can fire a fraction of a millisecond early; it is then set again.
    // In memory a request takes no time, so the cluster expires the lease in the same millisecond.
    this.#expiryTimer = this.#clock.setTimer(Math.ceil(waitMs), () => this.#onExpiry(), { isFirst: true }).unref();
  }

  #onExpiry(): void {
    this.#loseIfExpired();
    this.#scheduleExpiry();
  }

  #loseIfExpired(): void {
    if (this.#clock.monotonic() >= this.#validUntilMs) this.#lose(`it could not be kept alive for ${this.ttlMs} ms`);
  }

  #lose(why: string, code: ErrorCode = "LEASE_NOT_FOUND"): void {
    if (this.#ended) return;
    this.#end();
    this.#lost.fire(new BalsaError(code, `lease ${this.id} is lost: ${why}`));
  }

  #end(): void {
    this.#ended = true;
    this.#expiryTimer?.cancel();
    this.#keepAliveTimer?.cancel();
    this.#calls.abort(new BalsaError("LEASE_NOT_FOUND", `lease ${this.id} is no longer held`));
  }
}
