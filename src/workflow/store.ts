/**
 * @module
 * A World's access to the cluster. Its calls wait for the client, outlast an election, and fail with the SDK's errors,
 * because the SDK fails a run for any other error.
 */

import { RunExpiredError, WorkflowWorldError } from "@workflow/errors";
import { textOf } from "../base/bytes.ts";
import { BalsaError } from "../base/errors/balsa-error.ts";
import { isError } from "../base/errors/caught.ts";
import type { Item, KeyHead } from "../client/api/item.ts";
import type { Compare, Operation, OperationResult, Transaction, TransactionResult } from "../client/api/transaction.ts";
import type { BalsaClient } from "../client/balsa-client.ts";
import type { CallOptions } from "../client/call/call.ts";
import type { KeyRange } from "../client/call/range.ts";
import type { Keys } from "./keys.ts";

/** The client's 5 s are too short for a busy instance. */
export const timeoutMs = 30_000;

export class Store {
  readonly keys: Keys;
  readonly connect: () => Promise<BalsaClient>;
  readonly #options: CallOptions;

  constructor(keys: Keys, connect: () => Promise<BalsaClient>, signal?: AbortSignal) {
    this.keys = keys;
    this.connect = connect;
    this.#options = { timeoutMs, signal };
  }

  /** For a task, whose stop must not wait for an unreachable cluster. */
  until(signal: AbortSignal): Store {
    return new Store(this.keys, this.connect, signal);
  }

  async call<T>(run: (client: BalsaClient) => Promise<T>): Promise<T> {
    try {
      return await run(await this.connect());
    } catch (cause) {
      throw asWorldError(cause);
    }
  }

  txn(transaction: Transaction): Promise<TransactionResult> {
    return this.call((client) => client.txn(transaction, this.#options));
  }

  /** Reads at one revision. */
  async read(reads: readonly Operation[]): Promise<readonly OperationResult[]> {
    return (await this.txn({ then: reads })).results ?? [];
  }

  get(key: string): Promise<Item | undefined> {
    return this.call((client) => client.getItem(key, this.#options));
  }

  list(range: KeyRange): Promise<Item[]> {
    return this.call((client) => Array.fromAsync(client.list(range, this.#options)));
  }

  async deleteRange(range: KeyRange): Promise<void> {
    await this.call((client) => client.deleteRange(range, { ...this.#options, atomic: false }));
  }
}

/** With revision 0, the key has to be absent. */
export function isAt(key: string, modRevision: number): Compare {
  return { key, target: "modRevision", op: "=", operand: modRevision };
}

/** The items of a `range` that has read values. */
export function itemsIn(result: OperationResult | undefined): readonly Item[] {
  return result !== undefined && "range" in result ? (result.range.items as readonly Item[]) : [];
}

/** The part of a key behind its last slash, as it was before it was encoded. */
export function nameOf({ key }: Pick<KeyHead, "key">): string {
  const text = textOf(key);
  return decodeURIComponent(text.slice(text.lastIndexOf("/") + 1));
}

/** The SDK repeats a delivery after a status from 500 on. */
export function worldError(message: string, status: number, code?: string): Error {
  return new WorkflowWorldError(message, code === undefined ? { status } : { status, code });
}

export function goneError(runId: string): Error {
  return new RunExpiredError(`The data of run ${runId} was deleted`, runId);
}

/** Whether a call to the cluster has failed, which may have taken effect. Any other error is a rule's rejection. */
export function isCallFailure(error: unknown): error is Error & { readonly cause: BalsaError } {
  return isError(error) && error.cause instanceof BalsaError;
}

export function asWorldError(cause: unknown): unknown {
  if (!(cause instanceof BalsaError)) return cause;
  const status = cause.code === "BAD_REQUEST" || cause.code === "VALUE_TOO_LARGE" ? 400 : 503;
  return new WorkflowWorldError(`Balsa: ${cause.message}`, { status, cause });
}
