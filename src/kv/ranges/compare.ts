/**
 * @module
 * The compares of range transactions.
 */

import { compareBytes, type KeyRange } from "../rows/keys.ts";
import type { LeaseId } from "../rows/lease-id.ts";
import type { KeyItem } from "../rows/record.ts";
import type { CompareOperator, NumberTarget } from "../transaction.ts";

/**
 * A condition that every key in the range must meet. A range without keys counts as one missing key: its version,
 * revisions and lease are 0, and every compare of its value fails, including "!=".
 */
export type RangeCompare = { readonly range: KeyRange; readonly operator: CompareOperator } & (
  | { readonly target: "value"; readonly operand: Uint8Array }
  /** A safe integer of either sign. */
  | { readonly target: NumberTarget; readonly operand: number }
  | { readonly target: "leaseId"; readonly operand: LeaseId }
);

type Comparison = RangeCompare extends infer Each ? (Each extends RangeCompare ? Omit<Each, "range"> : never) : never;

/** Only a compare of the value needs `value`. */
type Compared = Omit<KeyItem, "key" | "value"> & Partial<Pick<KeyItem, "value">>;

/** Whether the compare holds for one key; `record` is undefined for a missing one. */
export function holdsFor(compare: Comparison, record: Compared | undefined): boolean {
  if (compare.target !== "value") return isOrdered(record?.[compare.target] ?? 0, compare.operator, compare.operand);
  const value = record?.value ?? null;
  return value !== null && isOrdered(compareBytes(value, compare.operand), compare.operator, 0);
}

function isOrdered(stored: number | bigint, operator: CompareOperator, operand: number | bigint): boolean {
  switch (operator) {
    case "=":
      return stored === operand;
    case "!=":
      return stored !== operand;
    case "<":
      return stored < operand;
    case ">":
      return stored > operand;
  }
}
