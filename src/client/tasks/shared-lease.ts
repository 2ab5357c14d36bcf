/**
 * @module
 * One lease per client and time to live, shared by all tasks. It is granted for the first share, revoked with the last,
 * and replaced after a loss.
 */

import { joinSignals, onAbort, unlessAborted } from "../../base/async/abort.ts";
import { sleep } from "../../base/async/timer.ts";
import { BalsaError } from "../../base/errors/balsa-error.ts";
import { HeldLease, keepAliveCall, type LeaseCalls } from "../api/held-lease.ts";
import { type Transaction, transactionRequest } from "../api/transaction.ts";
import { isNotApplied } from "../call/call.ts";
import { expectJson, jsonBody } from "../call/cluster-link.ts";
import type { KnownCluster } from "../call/known-cluster.ts";
import type { TaskRequests } from "./requests.ts";

export interface LeaseShare {
  readonly id: string;
  readonly cluster: KnownCluster;
  /** Fires before the cluster can expire the lease. */
  readonly lost: AbortSignal;
  /**
   * Calls `send`, which puts keys under this lease, and records the outcome for `release`. `LEASE_NOT_FOUND` fires `lost`
   * for all shares, since the next keep-alive may be far off.
   */
  write<T>(send: () => Promise<T>): Promise<T>;
  /**
   * Gives the share back. The lease may outlive it, so `cleanup` must remove its keys; it is retried in the background
   * until it commits or the lease ends. Never rejects, and returns early in an outage.
   *
   * It skips the cleanup if no write can have committed. It repeats the cleanup if a write had no known outcome, since
   * that write may commit later.
   */
  release(cleanup?: Transaction, options?: CleanupOptions): Promise<void>;
}

interface CleanupOptions {
  /** The cleanup makes a late write fail, so it needs no repeat. */
  readonly stopsLateWrite?: boolean;
  /** An earlier share may have put the same key, so the cleanup is never skipped. */
  readonly isKeyReused?: boolean;
}

interface Granted {
  readonly held: HeldLease;
  readonly cluster: KnownCluster;
  readonly markLost: () => void;
}

/** The pauses between the repeats of a cleanup. Together they outlast the longest timeout of a request. */
const repeatPausesMs = [1_000, 4_000, 15_000, 60_000];

export class SharedLease {
  readonly #requests: TaskRequests;
  /** Fires when the last share is gone. */
  readonly #unused = new AbortController();
  readonly #granting: Promise<Granted>;
  #granted: Granted | undefined;
  #revoked: Promise<void> | undefined;
  /** Includes those that wait for the grant. */
  #shares = 0;

  constructor(requests: TaskRequests, ttlMs: number) {
    this.#requests = requests;
    this.#granting = requests.link.detached(() => this.#grant(ttlMs));
  }

  get isUsable(): boolean {
    return !this.#unused.signal.aborted && this.#granted?.held.lost.aborted !== true;
  }

  async share(signal: AbortSignal): Promise<LeaseShare> {
    this.#shares += 1;
    try {
      const granted = await unlessAborted(this.#granting, signal);
      granted.held.lost.throwIfAborted();
      return this.#shareOf(granted);
    } catch (cause) {
      this.#leave();
      throw cause;
    }
  }

  #shareOf(granted: Granted): LeaseShare {
    const { held, cluster, markLost } = granted;
    let hasWritten = false;
    let isInDoubt = false;
    let released: Promise<void> | undefined;
    const write: LeaseShare["write"] = async (send) => {
      try {
        const result = await send();
        hasWritten = true;
        return result;
      } catch (cause) {
        isInDoubt ||= !isNotApplied(cause);
        if (cause instanceof BalsaError && cause.code === "LEASE_NOT_FOUND") markLost();
        throw cause;
      }
    };
    const release: LeaseShare["release"] = (cleanup, { stopsLateWrite = false, isKeyReused = false } = {}) => {
      const mayHaveKeys = hasWritten || isInDoubt || isKeyReused;
      released ??= this.#release(granted, mayHaveKeys ? cleanup : undefined, isInDoubt && !stopsLateWrite);
      return released;
    };
    return { id: held.id, cluster, lost: held.lost, write, release };
  }

  async #grant(ttlMs: number): Promise<Granted> {
    let granted = await this.#requestLease(ttlMs);
    // A grant that waited out an outage may be lost before its first keep-alive.
    if (granted.held.remainingMs < ttlMs / 2) {
      void this.#revoke(granted);
      granted = await this.#requestLease(ttlMs);
    }
    this.#granted = granted;
    this.#requests.link.onRecipeLease?.(granted.held, granted.cluster);
    if (this.#unused.signal.aborted) void this.#revoke(granted);
    return granted;
  }

  async #requestLease(ttlMs: number): Promise<Granted> {
    const { link } = this.#requests;
    const sentAtMs = link.clock.monotonic();
    const body = jsonBody({ ttl: `${ttlMs}ms` });
    const { signal } = this.#unused;
    const response = await this.#requests.send({ method: "POST", path: "/lease", body, signal }, "write");
    const id = String(expectJson(response, 201)["id"]);
    const cluster = link.clusterOf(response);
    const keepAlive = keepAliveCall(`/lease/${id}`);
    const gone = new AbortController();
    const ended = joinSignals([cluster.replaced, gone.signal]);
    onAbort(signal, () => ended.release());
    const calls: LeaseCalls = {
      keepAlive: async (limits) => expectJson(await link.call({ ...keepAlive, ...limits, cluster })),
      // `#revoke` sends the request, since a lost lease needs it too.
      revoke: () => Promise.resolve(),
      replaced: ended.signal,
    };
    const markLost = (): void => gone.abort(new Error("it has ended"));
    return { held: new HeldLease(calls, { id, ttlMs }, sentAtMs, link.clock), cluster, markLost };
  }

  async #release({ held, cluster }: Granted, cleanup: Transaction | undefined, repeats: boolean): Promise<void> {
    this.#leave();
    if (this.#revoked !== undefined) return await this.#requests.awaitUnlessOutage(this.#revoked);
    if (cleanup === undefined || held.lost.aborted) return;
    const { signal } = this.#unused;
    const send = () => this.#requests.cleanUp({ ...transactionRequest(cleanup), cluster, signal });
    const cleaned = send();
    if (repeats) void cleaned.then(() => this.#repeat(send));
    // If the last share goes meanwhile, the revocation replaces the cleanup.
    await this.#requests.awaitUnlessOutage(cleaned.then(() => this.#revoked));
  }

  async #repeat(send: () => Promise<void>): Promise<void> {
    for (const pauseMs of repeatPausesMs) {
      await sleep(pauseMs, this.#unused.signal, { clock: this.#requests.link.clock, background: true });
      await send();
    }
  }

  #leave(): void {
    this.#shares -= 1;
    if (this.#shares > 0) return;
    this.#unused.abort();
    if (this.#granted !== undefined) this.#revoked = this.#revoke(this.#granted);
  }

  /** A lease that the client has given up as lost may still exist, and its keys would block other processes. */
  async #revoke({ held, cluster }: Granted): Promise<void> {
    await held.release();
    await this.#requests.cleanUp({ method: "DELETE", path: `/lease/${held.id}`, cluster });
  }
}
