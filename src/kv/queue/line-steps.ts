/**
 * @module
 * What a transaction does to lines, since cluster version 15. A put with `joinsLine` appends an item. The deletion of an
 * item's value, or the put of its dead key, ends the item. Every release ends items that way, so all advance lines.
 */

import { deadFolder, itemFolder, waitingFolder } from "../../base/queue-format.ts";
import type { Execution } from "../machine/execution.ts";
import type { Draft, DraftedChange } from "../machine/transaction-run.ts";
import type { TransactionResult } from "../result.ts";
import { bytesOfName, keyName } from "../rows/keys.ts";
import type { Steps } from "../rows/steps.ts";
import type { Transaction, TransactionOperation } from "../transaction.ts";
import { QueueKeys } from "./keys.ts";
import { type LineItem, Lines, lineItemOf } from "./lines.ts";
import { queuePrefixOfKey } from "./take.ts";

type LineStep = { readonly prefix: string } & (
  | { readonly kind: "join"; readonly item: LineItem; readonly position: string }
  | { readonly kind: "leave"; readonly id: string }
);

/** Undefined for an operation that cannot change a line, and for a malformed join. */
export function lineStepOf(operation: TransactionOperation): LineStep | undefined {
  if (operation.kind !== "put" && operation.kind !== "delete") return undefined;
  const queue = queuePrefixOfKey(operation.key);
  if (queue === undefined) return undefined;
  const key = keyName(operation.key);
  const [prefix, name] = [key.slice(0, queue.length), key.slice(queue.length)];
  if (operation.kind === "put" && operation.joinsLine === true) {
    const item = name.startsWith(waitingFolder) ? lineItemOf(operation.value) : undefined;
    return item && { kind: "join", prefix, item, position: name.slice(waitingFolder.length) };
  }
  const folder = operation.kind === "put" ? deadFolder : itemFolder;
  return name.startsWith(folder) ? { kind: "leave", prefix, id: name.slice(folder.length) } : undefined;
}

/** Whether some path through the transaction may change a line. */
export function mayChangeLines({ success, failure }: Transaction): boolean {
  const isStep = (operation: TransactionOperation): boolean =>
    operation.kind === "txn" ? mayChangeLines(operation.transaction) : lineStepOf(operation) !== undefined;
  return success.some(isStep) || failure.some(isStep);
}

/** The changes that follow those of the draft. Null if both would change the same key. */
export function* draftLineChanges(
  execution: Execution,
  transaction: Transaction,
  draft: Draft,
  now: number,
): Steps<DraftedChange[] | null> {
  const steps = executedSteps(transaction, draft);
  const changes: DraftedChange[] = [];
  for (const prefix of new Set(steps.map((step) => step.prefix))) {
    const keys = new QueueKeys(execution, bytesOfName(prefix), draft.state);
    const lines = new Lines(keys, now, execution.revision);
    const own = steps.filter((step) => step.prefix === prefix);
    // Items leave first, since the scan for a line's next item sees none that this command has added.
    for (const step of own) if (step.kind === "leave") yield* lines.leave(step.id);
    for (const step of own) if (step.kind === "join") yield* lines.join(step.item, step.position);
    if (keys.changedKeys().some((key) => draft.state.hasChanged(key))) return null;
    changes.push(...keys.changes());
  }
  return changes;
}

function executedSteps(
  { success, failure }: Transaction,
  { succeeded, results }: { readonly succeeded: boolean; readonly results: readonly TransactionResult[] },
): LineStep[] {
  return (succeeded ? success : failure).flatMap((operation, at) => {
    const result = results[at];
    if (operation.kind === "txn" && result?.kind === "txn") return executedSteps(operation.transaction, result);
    return lineStepOf(operation) ?? [];
  });
}
