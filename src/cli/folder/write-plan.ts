/**
 * @module
 * Sends the transactions of a plan in turn, and reports what is certain about their outcome.
 */

import { BalsaError } from "../../base/errors/balsa-error.ts";
import { parseTransactionResult, transactionRequest } from "../../client/api/transaction.ts";
import { isNotApplied } from "../../client/call/call.ts";
import { expectJson } from "../../client/call/cluster-link.ts";
import type { KnownCluster } from "../../client/call/known-cluster.ts";
import { internalsOf } from "../../client/internals.ts";
import { readExisting } from "../backup/existing-keys.ts";
import { quoteKey } from "../import/key-loader.ts";
import { FolderError } from "./folder-error.ts";
import { largestIn, tooLargeText } from "./node-limits.ts";
import type { FolderStep } from "./plan.ts";
import type { KeyReader } from "./read-keys.ts";
import { countStepChanges, transactionOf } from "./transactions.ts";

const namedKeysMax = 5;

export class PlanWriter {
  readonly #connection: KeyReader;
  /** The number of changes that the cluster has acknowledged. */
  written = 0;
  /** The number of changes in a transaction that may or may not have been applied. */
  uncertain = 0;

  constructor(connection: KeyReader) {
    this.#connection = connection;
  }

  /**
   * Writes one transaction, only in this cluster, and returns its revision. The client repeats it under the same request
   * id if its response is lost. Throws a FolderError after a conflict.
   */
  async write(steps: readonly FolderStep[], cluster: KnownCluster): Promise<number> {
    const { client, signal } = this.#connection;
    const request = { ...transactionRequest(transactionOf(steps)), cluster };
    signal.throwIfAborted();
    this.uncertain = countStepChanges(steps);
    try {
      const response = await internalsOf(client).link.write(request, { signal });
      const { succeeded, revision } = parseTransactionResult(expectJson(response));
      this.uncertain = 0;
      if (!succeeded)
        throw new FolderError(`conflict: ${await this.#changedKeys(steps)} changed after the plan was made`);
      this.written += countStepChanges(steps);
      return revision;
    } catch (cause) {
      if (!isNotApplied(cause)) throw cause;
      this.uncertain = 0;
      const largest = cause.code === "VALUE_TOO_LARGE" ? largestIn(steps) : undefined;
      throw largest === undefined ? cause : new FolderError(`${tooLargeText(largest)} (${cause.message})`);
    }
  }

  /** Needs a second request, because a full transaction has no capacity for reads. */
  async #changedKeys(steps: readonly FolderStep[]): Promise<string> {
    const { client, signal } = this.#connection;
    const conditions = steps.flatMap((step) => step.conditions);
    try {
      const present = await readExisting(client, conditions, undefined, signal);
      const changed = conditions.filter(({ modRevision }, at) => modRevision !== (present[at]?.modRevision ?? 0));
      const names = changed.slice(0, namedKeysMax).map(({ key }) => quoteKey(key));
      const others = changed.length - names.length;
      if (names.length > 0) return `${names.join(", ")}${others > 0 ? ` and ${others} more` : ""}`;
    } catch (cause) {
      if (!(cause instanceof BalsaError)) throw cause;
    }
    return "a key";
  }
}
