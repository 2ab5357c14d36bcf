/**
 * @module
 * A worker's registration under one lease, and the transactions by which it takes items.
 */

import { onAbort } from "../../../base/async/abort.ts";
import { BalsaError } from "../../../base/errors/balsa-error.ts";
import type { Item } from "../../api/item.ts";
import type { Operation, OperationResult, Transaction, TransactionResult } from "../../api/transaction.ts";
import { isTransient } from "../../call/call.ts";
import { retryPauseMs } from "../../tasks/requests.ts";
import type { LeaseShare } from "../../tasks/shared-lease.ts";
import type { TaskContext } from "../../tasks/task.ts";
import { exists, type Running, randomName } from "./layout.ts";
import type { QueueContext } from "./orphans.ts";

/** Giving up after a lost response costs the items of that request an attempt. */
const requestsAfterStopMax = 3;

/** A waiting item that a worker tries to take. */
export interface Claim {
  readonly waitingKey: string;
  readonly slot: number;
  readonly running: Running;
}

export interface Taken extends Claim {
  /** The revision at which the item was taken. */
  readonly fence: number;
  /** Undefined if the item's key was deleted from outside. */
  readonly value: Uint8Array | undefined;
}

export interface Decision extends TransactionResult {
  /** Whether an earlier request with the same transaction may have been applied. */
  readonly isRepeat: boolean;
}

export class Session {
  /** The worker's leased key. Its running items are orphans once it is gone. */
  readonly key: string;
  readonly context: QueueContext;
  readonly task: TaskContext;
  readonly lease: LeaseShare;
  /** Whether the worker's key may say `idle`. */
  isIdle = true;
  readonly #id = randomName();
  readonly #lost = new AbortController();
  readonly #detach: () => void;
  #isRegistered = false;

  constructor(context: QueueContext, task: TaskContext, lease: LeaseShare) {
    this.context = context;
    this.task = task;
    this.lease = lease;
    this.key = context.layout.workers + this.#id;
    this.#detach = onAbort(lease.lost, () => this.abandon(lease.lost.reason));
  }

  /** Fires when the worker can no longer hold items. */
  get lost(): AbortSignal {
    return this.#lost.signal;
  }

  /** Also true in a process that has just woken up, before its timers have run. */
  get isLost(): boolean {
    return this.lease.lost.aborted || this.#lost.signal.aborted;
  }

  /** Gives up all running items. */
  abandon(cause: unknown): void {
    this.#lost.abort(cause);
  }

  runningKey(slot: number): string {
    return `${this.context.layout.running}${this.#id}/${slot}`;
  }

  heldKey(slot: number): string {
    return `${this.context.layout.held}${this.#id}/${slot}`;
  }

  async register(): Promise<void> {
    try {
      await this.#send({ then: [this.#mark("idle")] }, this.task.signal);
      this.#isRegistered = true;
    } catch (cause) {
      if (cause instanceof BalsaError && cause.code === "LEASE_NOT_FOUND") this.lease.markLost();
      throw cause;
    }
  }

  /** Removes the worker's leased keys. Items that it has not ended become orphans. */
  async close(): Promise<void> {
    this.#detach();
    const held = `${this.context.layout.held}${this.#id}/`;
    const cleanup = { then: [{ delete: { key: this.key } }, { delete: { prefix: held } }] };
    await this.lease.release(cleanup, { isInDoubt: !this.#isRegistered });
  }

  async becomeIdle(signal: AbortSignal): Promise<void> {
    this.isIdle = true;
    const { succeeded } = await this.#send({ if: [exists(this.key)], then: [this.#mark("idle")] }, signal);
    if (!succeeded) this.abandon(unregistered());
  }

  /**
   * Returns the claims that no other worker won. An idle worker must make only one. `acknowledgement` is applied in the
   * same transaction, whether or not a claim wins.
   */
  async take(claims: readonly Claim[], acknowledgement?: Transaction): Promise<readonly Taken[]> {
    const wasIdle = this.isIdle;
    const then = claims.map((claim) => this.#take(claim));
    if (acknowledgement !== undefined) then.push({ txn: acknowledgement });
    try {
      const decision = await this.decide({ if: [exists(this.key)], then });
      if (!decision.succeeded) throw unregistered();
      const taken = await this.#winnersOf(claims, decision);
      if (wasIdle && taken.length > 0) this.isIdle = false;
      return taken;
    } catch (cause) {
      // The worker may hold items that it does not know of. They return when its key is deleted.
      this.abandon(cause);
      throw cause;
    }
  }

  /**
   * Sends a transaction until the cluster responds. Its compares must make a second execution harmless. Gives up when
   * the session is lost, or when a request that began after `stop()` fails, unless only its response was lost. The
   * error's outcome covers all requests.
   */
  async decide(transaction: Transaction): Promise<Decision> {
    let isRepeat = false;
    for (let requestsAfterStop = 0; ; ) {
      if (this.task.signal.aborted) requestsAfterStop += 1;
      try {
        return { ...(await this.#send(transaction)), isRepeat };
      } catch (cause) {
        if (!(cause instanceof BalsaError)) throw cause;
        isRepeat ||= cause.outcome === "unknown";
        const error = isRepeat ? new BalsaError(cause.code, cause.message, "unknown") : cause;
        const isLast = requestsAfterStop >= (cause.code === "CONNECTION_LOST" ? requestsAfterStopMax : 1);
        if (isLast || this.isLost || !(cause.outcome === "unknown" || isTransient(cause))) throw error;
        this.task.report(cause);
        await this.task.sleep(retryPauseMs, this.lost);
        if (this.isLost) throw error;
      }
    }
  }

  #send(transaction: Transaction, signal?: AbortSignal): Promise<TransactionResult> {
    return this.context.runtime.txn(transaction, { cluster: this.lease.cluster, signal });
  }

  #mark(state: "idle" | "busy"): Operation {
    return { put: { key: this.key, value: state, lease: this.lease.id } };
  }

  #take(claim: Claim): Operation {
    const { waitingKey, slot, running } = claim;
    const then: Operation[] = [
      { get: { key: this.context.layout.items + running.id } },
      { delete: { key: waitingKey } },
      { put: { key: this.runningKey(slot), value: JSON.stringify(running) } },
      { put: { key: this.heldKey(slot), value: "", lease: this.lease.id } },
      ...(this.isIdle ? [this.#mark("busy")] : []),
    ];
    return { txn: { if: [exists(waitingKey)], then } };
  }

  async #winnersOf(claims: readonly Claim[], { results, revision, isRepeat }: Decision): Promise<readonly Taken[]> {
    if (results === null || isRepeat) return await this.#readWinners(claims);
    return claims.flatMap((claim, at) => {
      const result = results[at];
      if (result === undefined || !("txn" in result) || !result.txn.succeeded) return [];
      return [{ ...claim, fence: revision, value: itemIn(result.txn.results[0])?.value }];
    });
  }

  /** After a lost response, the slots show which claims won. */
  async #readWinners(claims: readonly Claim[]): Promise<readonly Taken[]> {
    const keys = claims.flatMap(({ slot, running }) => [this.heldKey(slot), this.context.layout.items + running.id]);
    const { results } = await this.decide({ then: keys.map((key) => ({ get: { key } })) });
    return claims.flatMap((claim, at) => {
      const [held, item] = [itemIn(results?.[2 * at]), itemIn(results?.[2 * at + 1])];
      return held === undefined ? [] : [{ ...claim, fence: held.modRevision, value: item?.value }];
    });
  }
}

function itemIn(result: OperationResult | undefined): Item | undefined {
  return result !== undefined && "get" in result ? (result.get ?? undefined) : undefined;
}

export function unregistered(): BalsaError {
  return new BalsaError("LEASE_NOT_FOUND", "the worker's key is gone: its lease ended, or the key was deleted");
}
