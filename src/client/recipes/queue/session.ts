/**
 * @module
 * A worker's registration under one lease, and its requests, which outlast outages.
 */

import { joinSignals, onAbort } from "../../../base/async/abort.ts";
import { sleep } from "../../../base/async/timer.ts";
import { BalsaError } from "../../../base/errors/balsa-error.ts";
import type { Transaction, TransactionResult } from "../../api/transaction.ts";
import { isTransient } from "../../call/call.ts";
import { retryPauseMs } from "../../tasks/requests.ts";
import type { LeaseShare } from "../../tasks/shared-lease.ts";
import type { TaskContext } from "../../tasks/task.ts";
import { randomName } from "./layout.ts";
import { isFullDisk } from "./monitors/space-watch.ts";
import type { Rate } from "./options/rate.ts";
import { encodeWorkerValue } from "./options/worker-rate.ts";
import type { FullQueueContext } from "./orphans.ts";

/** Giving up after a lost response costs the items of that request an attempt. */
const requestsAfterStopMax = 3;

export interface Decision extends TransactionResult {
  /** Whether an earlier request with the same transaction may have been applied. */
  readonly isRepeat: boolean;
}

interface OnFullDisk {
  readonly smaller?: Transaction | undefined;
  /** Called if that is rejected too. The request is sent again when it resolves. Default: the call fails. */
  readonly awaitSpace?: ((error: BalsaError) => Promise<void>) | undefined;
}

export class Session {
  /** The worker's leased key. Its running items are orphans once it is gone. */
  readonly key: string;
  readonly context: FullQueueContext;
  readonly task: TaskContext;
  readonly lease: LeaseShare;
  /** Fires when the running items are to stop: after `stop()` and the time that `drain` allows. */
  readonly interrupt: AbortSignal;
  readonly id: string;
  readonly #lost = new AbortController();
  readonly #detach: () => void;

  constructor(context: FullQueueContext, task: TaskContext, lease: LeaseShare, interrupt: AbortSignal, idSuffix = "") {
    this.id = randomName() + idSuffix;
    this.interrupt = interrupt;
    this.context = context;
    this.task = task;
    this.lease = lease;
    this.key = context.layout.workers + this.id;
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
    return `${this.context.layout.running}${this.id}/${slot}`;
  }

  async register(rate: Rate | undefined): Promise<void> {
    const put = {
      key: this.key,
      value: encodeWorkerValue(rate) + this.context.runtime.link.holderTag,
      lease: this.lease.id,
    };
    await this.lease.write(() => this.txn({ then: [{ put }] }, this.task.signal));
  }

  /** Removes the worker's leased keys. Items that it has not ended become orphans. */
  async close(): Promise<void> {
    this.#detach();
    const held = `${this.context.layout.held}${this.id}/`;
    await this.lease.release({ then: [{ delete: { key: this.key } }, { delete: { prefix: held } }] });
  }

  /**
   * Sends a transaction until the cluster responds. Its compares must make a second execution harmless. If the disks
   * are nearly full, it sends the `smaller` transaction instead.
   */
  async decide(transaction: Transaction, { smaller, awaitSpace }: OnFullDisk = {}): Promise<Decision> {
    const txn = (each: Transaction) => this.context.runtime.txn(each, { cluster: this.lease.cluster, endsJob: true });
    const send = (): Promise<TransactionResult> =>
      txn(transaction).catch((cause: unknown) => {
        if (smaller === undefined || !isFullDisk(cause) || cause.outcome !== "not-applied") throw cause;
        return txn(smaller);
      });
    const { response, isRepeat } = await this.repeat(send, awaitSpace);
    return { ...response, isRepeat };
  }

  /**
   * Calls `send` until the cluster responds. Gives up when the session is lost, or when a request that began after
   * `stop()` fails, unless only its response was lost. The error's outcome covers all requests.
   */
  async repeat<R>(
    send: () => Promise<R>,
    awaitSpace?: OnFullDisk["awaitSpace"],
  ): Promise<{ readonly response: R; readonly isRepeat: boolean }> {
    let isRepeat = false;
    for (let requestsAfterStop = 0; ;) {
      if (this.interrupt.aborted) requestsAfterStop += 1;
      try {
        return { response: await send(), isRepeat };
      } catch (cause) {
        if (!(cause instanceof BalsaError)) throw cause;
        isRepeat ||= cause.outcome === "unknown";
        const error = isRepeat ? new BalsaError(cause.code, cause.message, "unknown") : cause;
        const isLast = requestsAfterStop >= (cause.code === "CONNECTION_LOST" ? requestsAfterStopMax : 1);
        const mayPass = cause.outcome === "unknown" || isTransient(cause);
        const wait = isFullDisk(cause) ? awaitSpace : mayPass ? () => this.reportAndPause(cause) : undefined;
        if (isLast || this.isLost || wait === undefined) throw error;
        await wait(error);
        if (this.isLost) throw error;
      }
    }
  }

  txn(transaction: Transaction, signal?: AbortSignal): Promise<TransactionResult> {
    return this.context.runtime.txn(transaction, { cluster: this.lease.cluster, signal });
  }

  /** The pause between two requests in an outage. */
  async reportAndPause(cause: BalsaError): Promise<void> {
    this.task.report(cause);
    const ended = joinSignals([this.interrupt, this.lost]);
    await sleep(retryPauseMs, ended.signal, { clock: this.context.clock });
    ended.release();
  }
}

export function unregistered(): BalsaError {
  return new BalsaError("LEASE_NOT_FOUND", "the worker's key is gone: its lease ended, or the key was deleted");
}
