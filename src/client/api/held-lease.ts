/**
 * @module
 * A lease that is kept alive, and says when it can no longer be relied on.
 */

import { onAbort } from "../../base/async/abort.ts";
import { startBackgroundTimer, type Timer, timerMsMax } from "../../base/async/timer.ts";
import { BalsaError } from "../../base/errors/balsa-error.ts";
import { messageOf } from "../../base/errors/caught.ts";
import type { ErrorCode } from "../../base/errors/codes.ts";
import type { CallOptions } from "../call/call.ts";
import { AwaitedSignal } from "../support/awaited-signal.ts";
import { withoutCall } from "../support/refusal.ts";

export interface GrantedLease {
  readonly id: string;
  readonly ttlMs: number;
}

/** Of the call that grants the lease; its signal does not end the lease later. */
export type HoldOptions = CallOptions;

/** The requests for one lease, which only the cluster that granted it accepts. */
export interface LeaseCalls {
  keepAlive(options: CallOptions): Promise<unknown>;
  revoke(): Promise<void>;
  /** Fires when that cluster is replaced. */
  readonly replaced: AbortSignal;
}

/** Asked for so often within its TTL, so that a few failures in a row do not lose it. */
const keepAlivesPerTtl = 4;
/** A lease of a year has a pulse, too. */
const keepAliveMsMax = 60_000;

/**
 * Ended by `release`, or by `await using`.
 *
 * This side takes it for lost as soon as the cluster may have ended it. That is one TTL after it sent the last renewal
 * that was answered, by this machine's monotonic clock. So a running process knows before the cluster ends the lease. A
 * paused or blocked one learns of it when it next reads `lost`.
 */
export class HeldLease implements AsyncDisposable {
  readonly id: string;
  readonly ttlMs: number;
  readonly #requests: LeaseCalls;
  readonly #lost = new AwaitedSignal(() => this.#loseIfExpired());
  readonly #calls = new AbortController();
  #surelyUntilMs: number;
  #ended = false;
  #expiry: Timer | undefined;
  #next: Timer | undefined;

  /** `fromMs`: when the request that granted it was sent, by `performance.now()`. */
  constructor(requests: LeaseCalls, { id, ttlMs }: GrantedLease, fromMs: number) {
    this.#requests = requests;
    this.id = id;
    this.ttlMs = ttlMs;
    this.#surelyUntilMs = fromMs + ttlMs;
    this.#watchExpiry();
    this.#plan();
    const { replaced } = requests;
    const unlink = onAbort(replaced, () => this.#lose(messageOf(replaced.reason)));
    onAbort(this.#calls.signal, unlink);
  }

  /**
   * Fires when the lease is lost; not when it is released. Its reason is a BalsaError `LEASE_NOT_FOUND`, or
   * `UNAUTHENTICATED` if the token is no longer accepted. While the lease is held, a listener keeps the program
   * running; the lease alone does not.
   */
  get lost(): AbortSignal {
    return this.#lost.signal;
  }

  /** How long the lease surely lives, if nobody ends it on purpose; 0 when it is lost or released. */
  get remainingMs(): number {
    return this.#ended ? 0 : Math.max(0, this.#surelyUntilMs - performance.now());
  }

  /** Ends the lease, and deletes its keys. Resolves when that is done; when it cannot be asked for, the TTL does it. */
  async release(): Promise<void> {
    if (this.#ended) return;
    this.#end();
    this.#lost.retire();
    try {
      await this.#requests.revoke();
    } catch (cause) {
      // It has ended, or nobody keeps it alive any more and it will.
      if (!(cause instanceof BalsaError)) throw cause;
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.release();
  }

  #plan(): void {
    const everyMs = Math.min(this.ttlMs / keepAlivesPerTtl, keepAliveMsMax);
    this.#next = startBackgroundTimer(() => void this.#keepAlive(), everyMs);
  }

  async #keepAlive(): Promise<void> {
    const fromMs = performance.now();
    const timeoutMs = Math.min(60_000, Math.max(1, Math.ceil(this.remainingMs)));
    try {
      await this.#requests.keepAlive({ signal: this.#calls.signal, timeoutMs });
      this.#surelyUntilMs = Math.max(this.#surelyUntilMs, fromMs + this.ttlMs);
      this.#watchExpiry();
    } catch (cause) {
      if (this.#ended) return;
      if (!(cause instanceof BalsaError)) return this.#lose(`keeping it alive failed: ${String(cause)}`);
      if (cause.code === "LEASE_NOT_FOUND") return this.#lose("it has ended");
      if (cause.code === "UNAUTHENTICATED") return this.#lose(withoutCall(cause), cause.code);
      // Anything else may pass before its time is over.
    }
    if (!this.#ended) this.#plan();
  }

  #watchExpiry(): void {
    clearTimeout(this.#expiry);
    if (this.#ended) return;
    const waitMs = Math.max(0, this.#surelyUntilMs - performance.now());
    // A timer cannot wait for longer; then it looks again.
    this.#expiry = startBackgroundTimer(() => this.#onExpiry(), Math.min(waitMs, timerMsMax));
  }

  #onExpiry(): void {
    this.#loseIfExpired();
    this.#watchExpiry();
  }

  #loseIfExpired(): void {
    if (performance.now() >= this.#surelyUntilMs) this.#lose(`it could not be kept alive for ${this.ttlMs} ms`);
  }

  #lose(why: string, code: ErrorCode = "LEASE_NOT_FOUND"): void {
    if (this.#ended) return;
    this.#end();
    this.#lost.fire(new BalsaError(code, `lease ${this.id} is lost: ${why}`));
  }

  #end(): void {
    this.#ended = true;
    clearTimeout(this.#expiry);
    clearTimeout(this.#next);
    this.#calls.abort(new BalsaError("LEASE_NOT_FOUND", `lease ${this.id} is held no more`));
  }
}
