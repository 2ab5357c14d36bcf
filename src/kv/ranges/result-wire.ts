/**
 * @module
 * The results of range transactions as positional lists, for the messages from store to ingress.
 */

import { itemFromWire, itemToWire, listOf, numberAt } from "../result-fields.ts";
import type { BranchResults, RangeOperationResult } from "./transaction.ts";

const codes = { put: 1, range: 2, delete: 3, txn: 4 } as const;

export function branchToWire(code: number, { succeeded, results }: BranchResults): unknown[] {
  return [code, succeeded, results.map(operationToWire)];
}

export function branchFromWire(wire: readonly unknown[]): BranchResults {
  return { succeeded: wire[1] === true, results: listOf(wire[2]).map(operationFromWire) };
}

function operationToWire(result: RangeOperationResult): unknown[] {
  const code = codes[result.kind];
  switch (result.kind) {
    case "put":
      return [code, result.previous === null ? null : itemToWire(result.previous)];
    case "range":
      return [code, result.items.map(itemToWire), result.count, result.more];
    case "delete":
      return [code, result.deleted, result.previous.map(itemToWire)];
    case "txn":
      return branchToWire(code, result);
  }
}

function operationFromWire(list: unknown): RangeOperationResult {
  const wire = listOf(list);
  const code = wire[0] as (typeof codes)[RangeOperationResult["kind"]];
  switch (code) {
    case codes.put:
      return { kind: "put", previous: wire[1] === null ? null : itemFromWire(wire[1]) };
    case codes.range:
      return {
        kind: "range",
        items: listOf(wire[1]).map(itemFromWire),
        count: numberAt(wire, 2),
        more: wire[3] === true,
      };
    case codes.delete:
      return { kind: "delete", deleted: numberAt(wire, 1), previous: listOf(wire[2]).map(itemFromWire) };
    case codes.txn:
      return { kind: "txn", ...branchFromWire(wire) };
    default:
      throw new RangeError(`unknown result ${String(code satisfies never)} of an operation`);
  }
}
