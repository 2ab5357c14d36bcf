/**
 * @module
 * The requests of all tasks of one client. Only a few are in flight at a time, so that a thousand tasks that start or
 * stop together neither take a socket each nor delay the program's own calls.
 */

import { unlessAborted } from "../../base/async/abort.ts";
import type { ClockTimer } from "../../base/async/clock.ts";
import { setResponseTimer } from "../../base/async/response-timer.ts";
import { Semaphore } from "../../base/async/semaphore.ts";
import { sleep } from "../../base/async/timer.ts";
import { BalsaError } from "../../base/errors/balsa-error.ts";
import {
  isReadOnly,
  parseTransactionResult,
  type Transaction,
  type TransactionResult,
  transactionRequest,
} from "../api/transaction.ts";
import { type Call, isTransient } from "../call/call.ts";
import { type ClusterLink, expectJson, expectStatus } from "../call/cluster-link.ts";
import { checkTransaction } from "../check/transaction.ts";
import { hasCode } from "../support/thrown.ts";
import type { BufferedResponse } from "../transport/exchange.ts";

const requestsMax = 8;
/** Transactions that end jobs have a limit of their own, so that those of a busy worker share batches and commits. */
const jobEndsMax = 32;
/** A request stops waiting for its slot if none of those ahead of it gets a response for this long. */
const queuedMsMax = 30_000;
/** The longest that a stopping task waits for a cluster that does not respond. */
const cleanupWaitMsMax = 3_000;
export const retryPauseMs = 1_000;

type Request = Omit<Call, "retryPolicy">;

export class TaskRequests {
  readonly link: ClusterLink;
  readonly #semaphore = new Semaphore(requestsMax);
  readonly #jobEnds = new Semaphore(jobEndsMax);
  /** The requests in flight that have failed at every endpoint. */
  readonly #failing = new Set<Request>();
  readonly #outageListeners = new Set<() => void>();
  #responses = 0;

  constructor(link: ClusterLink) {
    this.link = link;
  }

  /** Runs a request within the limit of all tasks. It must not wait for anything else. */
  limit<T>(request: () => Promise<T>, signal?: AbortSignal): Promise<T> {
    return this.#within(this.#semaphore, request, signal);
  }

  async #within<T>(semaphore: Semaphore, request: () => Promise<T>, signal: AbortSignal | undefined): Promise<T> {
    signal?.throwIfAborted();
    if (!semaphore.tryAcquire()) await this.#awaitSlot(semaphore, signal);
    try {
      return await request();
    } finally {
      semaphore.release();
    }
  }

  /** Runs a transaction within the limit. A read-only one bypasses the log. */
  async txn(
    transaction: Transaction,
    { signal, cluster, endsJob }: Pick<Call, "signal" | "cluster"> & { readonly endsJob?: boolean } = {},
  ): Promise<TransactionResult> {
    checkTransaction(transaction);
    const request = { ...transactionRequest(transaction), signal, cluster };
    const kind = isReadOnly(transaction) ? "read" : "write";
    const semaphore = endsJob === true && kind === "write" ? this.#jobEnds : this.#semaphore;
    return parseTransactionResult(expectJson(await this.#within(semaphore, () => this.send(request, kind), signal)));
  }

  /** Sends a request at once. A recipe calls it inside `limit`. */
  async send(request: Request, kind: "read" | "write"): Promise<BufferedResponse> {
    const onPause = (): void => {
      this.#failing.add(request);
      for (const listener of [...this.#outageListeners]) listener();
    };
    const call = { ...request, onPause };
    try {
      const response = await (kind === "read" ? this.link.sendRead(call) : this.link.write(call, request));
      this.#responses += 1;
      return response;
    } finally {
      this.#failing.delete(request);
    }
  }

  /** Like `send` within the limit, but waits as long as it takes, and does not keep the process alive. */
  async sendInBackground(request: Request, kind: "read" | "write"): Promise<BufferedResponse> {
    await this.#semaphore.acquire();
    try {
      request.signal?.throwIfAborted();
      return await this.send({ ...request, background: true }, kind);
    } finally {
      this.#semaphore.release();
    }
  }

  /**
   * Repeats a write until the cluster accepts it or rejects it for good, its signal fires, or the client closes. Never
   * rejects. It outlasts a full disk, because a key that stayed would block other tasks for as long as its lease lives.
   */
  async cleanUp(request: Request): Promise<void> {
    const { link } = this;
    while (!link.closed) {
      try {
        const response = await link.detached(() => this.sendInBackground(request, "write"));
        if (response.status >= 400) expectStatus(response, 200);
        return;
      } catch (cause) {
        if (request.signal?.aborted === true || !(isTransient(cause) || hasCode(cause, "STORAGE_FULL"))) return;
      }
      await sleep(retryPauseMs, request.signal, { clock: link.clock, background: true });
    }
  }

  /** Waits for background work, but not through an outage. */
  async awaitUnlessOutage(work: Promise<void>): Promise<void> {
    if (this.#failing.size > 0) return;
    const { promise: outage, resolve: listener } = Promise.withResolvers<void>();
    this.#outageListeners.add(listener);
    await sleep(cleanupWaitMsMax, this.link.closing, { clock: this.link.clock, until: Promise.race([work, outage]) });
    this.#outageListeners.delete(listener);
  }

  async #awaitSlot(semaphore: Semaphore, signal: AbortSignal | undefined): Promise<void> {
    let hasSlot = false;
    const slot = Promise.resolve(semaphore.acquire()).then(() => {
      hasSlot = true;
    });
    let responses: number;
    do {
      responses = this.#responses;
      let timer: ClockTimer | undefined;
      const timeout = new Promise<void>((resolve) => (timer = setResponseTimer(this.link.clock, queuedMsMax, resolve)));
      await unlessAborted(Promise.race([slot, timeout]), signal).catch(() => undefined);
      timer?.cancel();
      if (hasSlot) return;
    } while (signal?.aborted !== true && this.#responses > responses);
    void slot.then(() => semaphore.release());
    signal?.throwIfAborted();
    const detail = "timed out before the request was sent: other tasks of this client were waiting for the cluster";
    throw new BalsaError("TIMEOUT", detail, "not-applied");
  }
}
