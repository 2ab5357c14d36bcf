/**
 * @module
 * The key at the head of a wait queue, and how its holder detects its loss.
 */

import { onAbort } from "../../../base/async/abort.ts";
import { sleep } from "../../../base/async/timer.ts";
import { BalsaError } from "../../../base/errors/balsa-error.ts";
import { messageOf } from "../../../base/errors/caught.ts";
import type { Change } from "../../api/change.ts";
import { HeldLease } from "../../api/held-lease.ts";
import { parseItem } from "../../api/item.ts";
import { type Compare, parseTransactionResult, transactionRequest } from "../../api/transaction.ts";
import { type Call, isTransient, releaseStep } from "../../call/call.ts";
import { type ClusterLink, expectJson, storeRevisionOf } from "../../call/cluster-link.ts";
import { respondedWith } from "../../call/response.ts";
import { AwaitedSignal } from "../../support/awaited-signal.ts";
import { keyPath } from "../../support/bytes.ts";
import { retryPauseMs } from "../../tasks/requests.ts";
import type { Deletions } from "./deletions.ts";
import type { QueueKey } from "./waiter-key.ts";

/** A transaction compare that is true while the key is still held. */
export function heldCompare({ key, fence }: Pick<QueueKey, "key" | "fence">): Compare {
  return { key, target: "createRevision", op: "=", operand: fence };
}

/**
 * The key of a lock's holder or an election's leader. It is lost with its lease, or when it is deleted: the next waiter
 * then takes over, although the lease still exists.
 */
export class HeldKey {
  readonly queueKey: QueueKey;
  readonly #link: ClusterLink;
  /** Reading the lease's signal fires it if the lease has expired, and that fires this one. */
  readonly #lost = new AwaitedSignal(() => this.queueKey.lease.lost.aborted);
  readonly #cancellation = new AbortController();
  readonly #unsubscribe: () => void = () => undefined;

  /** `since`: a revision at which the key existed. */
  constructor(link: ClusterLink, deletions: Deletions, queueKey: QueueKey, since: number) {
    this.queueKey = queueKey;
    this.#link = link;
    const { lost } = queueKey.lease;
    this.#unsubscribe = onAbort(lost, () => this.#lose(lost.reason));
    link
      .detached(() => this.#watchKey(deletions, since))
      .catch((cause: unknown) => {
        // After any other failure, such as a missing permission or a closed client, the lease still counts.
        if (cause instanceof BalsaError && cause.code === "UNAUTHENTICATED") this.#giveUp(cause);
      });
  }

  get lost(): AbortSignal {
    return this.#lost.signal;
  }

  /** Resolves when the next waiter may take over. */
  async release(): Promise<void> {
    this.#end();
    this.#lost.retire();
    await this.queueKey.lease.release();
  }

  /**
   * Like `release`, and returns the reason if the key is certain to have been lost before. It checks the key itself:
   * the end of a lease does not show whether its key existed.
   */
  async verifyAndRelease(): Promise<BalsaError | undefined> {
    if (this.lost.aborted) return this.lost.reason;
    if (this.#cancellation.signal.aborted) return undefined;
    this.#end();
    this.#lost.retire();
    const { cluster } = this.queueKey;
    let loss: BalsaError | undefined;
    try {
      if (!(await this.#deleteIfHeld())) loss = this.#deletedError();
    } catch (cause) {
      if (cluster.replaced.aborted || (cause instanceof BalsaError && cause.code === "COMPACTED")) {
        loss = new BalsaError("LEASE_NOT_FOUND", messageOf(cause));
      } else if (isTransient(cause)) {
        // An outage is waited out only once.
        this.queueKey.lease.release().catch(() => undefined);
        return undefined;
      }
    }
    await this.release();
    return loss;
  }

  /** Returns whether the key was held. If so, it is deleted, and the revocation of its lease has started. */
  async #deleteIfHeld(): Promise<boolean> {
    const { key, lease, cluster } = this.queueKey;
    const call = transactionRequest({ if: [heldCompare(this.queueKey)], then: [{ delete: { key } }] });
    // A write is repeated only with a request id, so a repeat does not mistake its own deletion for a loss.
    const response = await this.#link.write({ ...call, cluster, lockStep: releaseStep }, {});
    if (!parseTransactionResult(expectJson(response)).succeeded) return false;
    HeldLease.releaseInBackground(lease);
    // Lets the request leave, since the program may close the client or exit next.
    await this.#link.nextIteration();
    return true;
  }

  async #watchKey(deletions: Deletions, from: number): Promise<void> {
    const { prefix, key } = this.queueKey;
    const { signal } = this.#cancellation;
    const ownPath = keyPath(key);
    const matches = (deletion: Change): boolean => keyPath(deletion.key) === ownPath;
    const read = (): Promise<number | undefined> => this.#revisionIfHeld({ signal, background: true });
    const poll = async (): Promise<boolean> => (await read()) === undefined;
    for (let since: number | undefined = from; since !== undefined;) {
      if ((await deletions.find({ prefix }, { since, signal, matches, poll })) !== undefined) break;
      try {
        since = await read();
      } catch (cause) {
        if (!isTransient(cause)) throw cause;
        await sleep(retryPauseMs, signal, { clock: this.#link.clock, background: true });
      }
    }
    this.#giveUp(this.#deletedError());
  }

  /** A revision at which this key still exists; undefined if it was deleted or recreated. */
  async #revisionIfHeld(options: Pick<Call, "signal" | "background">): Promise<number | undefined> {
    const { key, fence, cluster } = this.queueKey;
    const headers = { accept: "application/json" };
    const response = await this.#link.sendRead({ method: "GET", path: keyPath(key), headers, cluster, ...options });
    if (respondedWith(response, "KEY_NOT_FOUND")) return undefined;
    return parseItem(expectJson(response)).createRevision === fence ? storeRevisionOf(response) : undefined;
  }

  #deletedError(): BalsaError {
    const { key } = this.queueKey;
    return new BalsaError("LEASE_NOT_FOUND", `the key ${key} was deleted: another client may have taken over`);
  }

  #giveUp(reason: BalsaError): void {
    this.#lose(reason);
    this.queueKey.lease.release().catch(() => undefined);
  }

  #lose(reason: unknown): void {
    if (this.#cancellation.signal.aborted) return;
    this.#end();
    this.#lost.fire(reason);
  }

  #end(): void {
    this.#cancellation.abort();
    this.#unsubscribe();
  }
}
