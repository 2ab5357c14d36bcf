/**
 * @module
 * A naive model of the rule that a transaction changes no key twice.
 */

import type { KeyRange } from "../../../src/kv/rows/keys.ts";
import type { Transaction, TransactionOperation } from "../../../src/kv/transaction.ts";

/** Tries every path through the transaction. */
export function changesTwice(transaction: Transaction): boolean {
  return pathsThrough(transaction).some((path) =>
    path.some((one, at) => path.slice(at + 1).some((other) => overlap(one, other))),
  );
}

function overlap(...ranges: readonly KeyRange[]): boolean {
  return ranges.every(({ from }) => ranges.every(({ to }) => to === null || Buffer.compare(from, to) < 0));
}

function pathsThrough({ success, failure }: Transaction): KeyRange[][] {
  return [success, failure].flatMap((branch) => {
    let paths: KeyRange[][] = [[]];
    for (const operation of branch) {
      const further = pathsOf(operation);
      paths = paths.flatMap((path) => further.map((more) => [...path, ...more]));
    }
    return paths;
  });
}

function pathsOf(operation: TransactionOperation): KeyRange[][] {
  switch (operation.kind) {
    case "put":
    case "delete":
      return [[{ from: operation.key, to: Uint8Array.of(...operation.key, 0) }]];
    case "deleteRange":
      return [[operation.range]];
    case "txn":
      return pathsThrough(operation.transaction);
    case "get":
    case "range":
      return [[]];
  }
}
