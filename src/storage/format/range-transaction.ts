/**
 * @module
 * Range transactions as positional lists: `[compares, success, failure]`. A compare is
 * `[from, to, target, operator, operand…]`; an operation begins with its code.
 */

import type { CborWriter } from "../../base/cbor/cbor-writer.ts";
import { operationsMax, rangeTransactionPartsMax } from "../../kv/limits.ts";
import type { RangeCompare } from "../../kv/ranges/compare.ts";
import { sortTargets } from "../../kv/ranges/selection.ts";
import {
  countParts,
  measureWidth,
  type RangeOperation,
  type RangePut,
  type RangeRead,
  type RangeTransaction,
} from "../../kv/ranges/transaction.ts";
import { compareOperators, numberTargets } from "../../kv/transaction.ts";
import { CommandFormatError, type CommandReader, expectLength, writeLeaseId } from "./command-reader.ts";
import { readRange, writeRange } from "./transaction.ts";

const opcodes = { put: 1, range: 2, delete: 3, txn: 4, putKeepingLease: 5 } as const;
/** The length of each operation's list, including the opcode. Indexed by opcode. */
const lengths = [undefined, 5, 13, 4, 2, 4] as const;
const targets = ["value", "leaseId", ...numberTargets] as const;
const returned = ["count", "keys", "values"] as const;

export function writeRangeTransaction(writer: CborWriter, { compares, success, failure }: RangeTransaction): void {
  writer.writeArrayLength(3);
  writer.writeArrayLength(compares.length);
  for (const compare of compares) writeCompare(writer, compare);
  for (const branch of [success, failure]) {
    writer.writeArrayLength(branch.length);
    for (const operation of branch) writeOperation(writer, operation);
  }
}

/** The inverse of `writeRangeTransaction`. Checks the limits of limits.ts, too. */
export function readRangeTransaction(items: CommandReader): RangeTransaction {
  const transaction = readNested(items, 0);
  items.checkLimit(
    "operations or compares in a list and the lists around it",
    measureWidth(transaction),
    operationsMax,
  );
  items.checkLimit("operations and compares in the transaction", countParts(transaction), rangeTransactionPartsMax);
  return transaction;
}

function readNested(items: CommandReader, depth: number): RangeTransaction {
  if (depth > operationsMax) {
    // Each level adds to the width, so the caller finds it too large. Skipping the rest bounds the stack.
    items.skipItem();
    return { compares: [], success: [], failure: [] };
  }
  expectLength(items.list("its transaction is not an array"), 3);
  const compares: RangeCompare[] = [];
  for (let remaining = items.list("its compares is not an array"); remaining > 0; remaining -= 1)
    compares.push(readCompare(items));
  return { compares, success: readBranch(items, depth), failure: readBranch(items, depth) };
}

function readBranch(items: CommandReader, depth: number): RangeOperation[] {
  const operations: RangeOperation[] = [];
  for (let remaining = items.list("a branch is not an array"); remaining > 0; remaining -= 1)
    operations.push(readOperation(items, depth));
  return operations;
}

/** A signed number takes two items: whether it is negative, and its magnitude. */
function writeSigned(writer: CborWriter, value: number): void {
  writer.writeBoolean(value < 0);
  writer.writeUint(Math.abs(value));
}

function readSigned(items: CommandReader): number {
  const isNegative = items.boolean();
  const magnitude = items.uint();
  if (isNegative && magnitude === 0) throw new CommandFormatError("a negative 0 in its transaction");
  return isNegative ? -magnitude : magnitude;
}

function lengthOfCompare(target: RangeCompare["target"]): number {
  return target === "value" || target === "leaseId" ? 5 : 6;
}

function writeCompare(writer: CborWriter, compare: RangeCompare): void {
  writer.writeArrayLength(lengthOfCompare(compare.target));
  writeRange(writer, compare.range);
  writer.writeUint(targets.indexOf(compare.target));
  writer.writeUint(compareOperators.indexOf(compare.operator));
  if (compare.target === "value") return writer.writeBytes(compare.operand);
  if (compare.target === "leaseId") return writeLeaseId(writer, compare.operand);
  writeSigned(writer, compare.operand);
}

function readCompare(items: CommandReader): RangeCompare {
  const length = items.list("a compare is not an array");
  const range = readRange(items);
  const target = readChoice(items, targets);
  const operator = readChoice(items, compareOperators);
  expectLength(length, lengthOfCompare(target));
  if (target === "value") return { range, target, operator, operand: items.content() };
  if (target === "leaseId") return { range, target, operator, operand: items.leaseId() };
  return { range, target, operator, operand: readSigned(items) };
}

function writeOperation(writer: CborWriter, operation: RangeOperation): void {
  const keepsLease = operation.kind === "put" && operation.leaseId === null;
  const opcode = keepsLease ? opcodes.putKeepingLease : opcodes[operation.kind];
  writer.writeArrayLength(lengths[opcode]);
  writer.writeUint(opcode);
  switch (operation.kind) {
    case "put":
      return writePut(writer, operation);
    case "range":
      return writeRead(writer, operation);
    case "delete":
      writeRange(writer, operation.range);
      return writer.writeBoolean(operation.previous);
    case "txn":
      return writeRangeTransaction(writer, operation.transaction);
  }
}

function readOperation(items: CommandReader, depth: number): RangeOperation {
  const length = items.list("an operation is not an array");
  const opcode = items.uint() as (typeof opcodes)[keyof typeof opcodes];
  const expected: number | undefined = lengths[opcode];
  if (expected !== undefined) expectLength(length, expected);
  switch (opcode) {
    case opcodes.put:
    case opcodes.putKeepingLease: {
      const key = items.key();
      const value = items.contentOrNull();
      const previous = items.boolean();
      return { kind: "put", key, value, previous, leaseId: opcode === opcodes.put ? items.leaseId() : null };
    }
    case opcodes.range:
      return readRead(items);
    case opcodes.delete:
      return { kind: "delete", range: readRange(items), previous: items.boolean() };
    case opcodes.txn:
      return { kind: "txn", transaction: readNested(items, depth + 1) };
    default:
      throw new CommandFormatError(`an operation ${String(opcode satisfies never)} in its transaction`);
  }
}

function writePut(writer: CborWriter, { key, value, previous, leaseId }: RangePut): void {
  writer.writeBytes(key);
  if (value === null) writer.writeNull();
  else writer.writeBytes(value);
  writer.writeBoolean(previous);
  if (leaseId !== null) writeLeaseId(writer, leaseId);
}

function writeRead(writer: CborWriter, read: RangeRead): void {
  writeRange(writer, read.range);
  writeSigned(writer, read.revision);
  writer.writeUint(sortTargets.indexOf(read.sortBy));
  writer.writeBoolean(read.order === "desc");
  writer.writeUint(read.limit);
  writer.writeUint(returned.indexOf(read.returns));
  for (const { min, max } of [read.createRevision, read.modRevision]) {
    writer.writeUint(min);
    writer.writeUint(max);
  }
}

function readRead(items: CommandReader): RangeRead {
  return {
    kind: "range",
    range: readRange(items),
    revision: readSigned(items),
    sortBy: readChoice(items, sortTargets),
    order: items.boolean() ? "desc" : "asc",
    limit: items.uint(),
    returns: readChoice(items, returned),
    createRevision: { min: items.uint(), max: items.uint() },
    modRevision: { min: items.uint(), max: items.uint() },
  };
}

/** Reads an index into `choices`. */
function readChoice<Choice extends string>(items: CommandReader, choices: readonly Choice[]): Choice {
  const index = items.uint();
  const choice = choices[index];
  if (choice === undefined) throw new CommandFormatError(`${index} is none of ${choices.join(", ")}`);
  return choice;
}
