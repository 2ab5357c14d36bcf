/**
 * @module
 * Fits a plan to the limits of the nodes. These depend on `--value-bytes-max`, which not every token may read. So a
 * read-only transaction of the same size finds out whether a large value or request is accepted.
 */

import { BalsaError } from "../../base/errors/balsa-error.ts";
import { type Transaction, transactionToWire } from "../../client/api/transaction.ts";
import { expectJson, jsonBody } from "../../client/call/cluster-link.ts";
import { internalsOf } from "../../client/internals.ts";
import { defaults, nodeLimits } from "../../cluster/options/defaults.ts";
import { quoteKey } from "../import/key-loader.ts";
import type { PlannedChange } from "../io/print-change.ts";
import { FolderError } from "./folder-error.ts";
import type { FolderStep } from "./plan.ts";
import type { KeyReader } from "./read-keys.ts";
import { bodyBytesMin, comparesMax, countCompares, measureBody, splitIntoTransactions } from "./transactions.ts";

type Sender = Pick<KeyReader, "client"> & Partial<KeyReader>;

/** Returns the steps of each transaction. Throws a FolderError for a value that is too large. */
export async function fitToNodes(
  connection: KeyReader,
  steps: readonly FolderStep[],
): Promise<(readonly FolderStep[])[]> {
  const largest = largestIn(steps);
  if (largest === undefined) return [];
  const { key, after = new Uint8Array(0) } = largest;
  const batches = after.length > nodeLimits.valueBytesMaxMax ? undefined : splitIntoTransactions(steps);
  // The first transaction finds a value that is too large before anything is written.
  const needsCheck = after.length > defaults.valueBytesMax || largestIn(batches?.[0] ?? []) !== largest;
  if (batches === undefined || (needsCheck && !(await acceptsValue(connection, key, after))))
    throw new FolderError(tooLargeText(largest));
  if (batches.length === 1 || countCompares(steps) > comparesMax) return batches;
  const bytes = measureBody(steps);
  if (bytes > 2 * nodeLimits.valueBytesMaxMax) return batches;
  const small = comparisonOf(key, "");
  return bytes <= bodyBytesMin || (await accepts(connection, small, bytes)) ? [steps] : batches;
}

/** Needs read permission for the key. */
export async function acceptsValue(connection: Sender, key: Uint8Array, value: Uint8Array): Promise<boolean> {
  if (value.length > nodeLimits.valueBytesMaxMax) return false;
  return value.length === 0 || (await accepts(connection, comparisonOf(key, value)));
}

function comparisonOf(key: Uint8Array, operand: Uint8Array | string): Transaction {
  return { if: [{ key, target: "value", op: "=", operand }] };
}

/** The first change with the largest new value. */
export function largestIn(steps: readonly FolderStep[]): PlannedChange | undefined {
  const changes = steps.flatMap((step) => step.changes);
  const sizeOf = ({ after }: PlannedChange): number => after?.length ?? 0;
  return changes.reduce((largest, one) => (largest && sizeOf(largest) >= sizeOf(one) ? largest : one), changes[0]);
}

export function tooLargeText({ key, after }: Pick<PlannedChange, "key" | "after">): string {
  const limit = "the nodes' --value-bytes-max sets the limit, unless a proxy has a lower one";
  return `the value of ${quoteKey(key)} is too large: it has ${after?.length ?? 0} bytes, and ${limit}`;
}

/** Sends a read-only transaction, padded with spaces to at least `bytes`. */
async function accepts({ client, signal }: Sender, transaction: Transaction, bytes = 0): Promise<boolean> {
  const json = jsonBody(transactionToWire(transaction));
  const body = Buffer.concat([json, Buffer.alloc(Math.max(0, bytes - json.length), " ")]);
  try {
    expectJson(await internalsOf(client).link.sendRead({ method: "POST", path: "/txn", body, signal }));
    return true;
  } catch (cause) {
    if (cause instanceof BalsaError && cause.code === "VALUE_TOO_LARGE") return false;
    throw cause;
  }
}
