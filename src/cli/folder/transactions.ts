/**
 * @module
 * Turns the steps of a plan into transactions that every node accepts.
 */

import { type Transaction, transactionRequest } from "../../client/api/transaction.ts";
import type { FolderStep } from "./plan.ts";

/** A step has no more operations than compares, and both have this limit. */
export const comparesMax = 128;
/** The smallest limit that a node has for a request's body. A value that is larger by itself has a larger limit. */
export const bodyBytesMin: number = 2 * 1024 * 1024;

export function transactionOf(steps: readonly FolderStep[]): Transaction {
  return {
    if: steps.flatMap(({ conditions }) =>
      conditions.map(
        ({ key, modRevision }) => ({ key, target: "modRevision", op: "=", operand: modRevision }) as const,
      ),
    ),
    then: steps.flatMap(({ changes }) =>
      changes.map(({ key, after }) => (after === undefined ? { delete: { key } } : { put: { key, value: after } })),
    ),
  };
}

export function measureBody(steps: readonly FolderStep[]): number {
  return transactionRequest(transactionOf(steps)).body?.length ?? 0;
}

export function countCompares(steps: readonly FolderStep[]): number {
  return steps.reduce((sum, { conditions }) => sum + conditions.length, 0);
}

export function countStepChanges(steps: readonly FolderStep[]): number {
  return steps.reduce((sum, { changes }) => sum + changes.length, 0);
}

/** Divides the steps into those of each transaction, and keeps their order. */
export function splitIntoTransactions(steps: readonly FolderStep[]): FolderStep[][] {
  const batches: FolderStep[][] = [];
  let [compares, bytes] = [0, 0];
  for (const step of steps) {
    const stepBytes = measureBody([step]);
    compares += step.conditions.length;
    bytes += stepBytes;
    const last = batches.at(-1);
    if (last !== undefined && compares <= comparesMax && bytes <= bodyBytesMin) last.push(step);
    else {
      batches.push([step]);
      [compares, bytes] = [step.conditions.length, stepBytes];
    }
  }
  return batches;
}
