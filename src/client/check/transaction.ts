/**
 * @module
 * Validates transactions strictly: an unknown field may be a misspelt condition or write.
 */

import { BalsaError } from "../../base/errors/balsa-error.ts";
import { valueCompareHint } from "../../base/errors/value-compare.ts";
import { badRequest, formatValue, isPlain } from "../support/call-error.ts";
import { checkNotNarrowed, checkOrder, checkTtlOrLease, putOperationNames } from "./call-options.ts";
import { checkOptions, type OptionNames } from "./options.ts";
import { checkRange } from "./range.ts";
import { checkBytes, checkKey } from "./value.ts";

const itemFields = ["value", "createRevision", "modRevision", "version", "lease", "expires"];

type Fields = Readonly<Record<string, unknown>>;

const kinds = ["put", "get", "range", "delete", "txn"] as const;
const targets = ["value", "version", "createRevision", "modRevision"];
const operators = ["=", "!=", "<", ">"];

/** `where` is the path of a nested transaction; empty for the outermost. */
export function checkTransaction(transaction: unknown, where = ""): void {
  const fields = fieldsIn(where === "" ? "the transaction" : where, transaction, ["if", "then", "else"]);
  for (const [name, value] of Object.entries(fields)) {
    // Probably operations or conditions in another store's syntax. Ignoring them would look like success.
    if (!["if", "then", "else"].includes(name) && Array.isArray(value))
      throw badRequest(`${where === "" ? "the transaction" : where} does not take ${name}; it has if, then and else`);
  }
  const path = where === "" ? "" : `${where}.`;
  each(`${path}if`, fields["if"], checkCompare);
  each(`${path}then`, fields["then"], checkOperation);
  each(`${path}else`, fields["else"], checkOperation);
}

function each(where: string, list: unknown, check: (one: unknown, where: string) => void): void {
  if (list === undefined) return;
  if (!Array.isArray(list)) throw badRequest(`${where} is ${formatValue(list)}, and has to be an array`);
  // Not forEach, which skips holes.
  for (const [at, one] of list.entries()) check(one, `${where}[${at}]`);
}

function checkCompare(compare: unknown, where: string): void {
  const { key, target, op, operand } = fieldsIn(where, compare, ["key", "target", "op", "operand"]);
  at(where, () => checkKey(key));
  if (!targets.includes(String(target)))
    throw badRequest(`${where}.target is ${formatValue(target)}, and takes ${targets.join(", ")}`);
  if (!operators.includes(String(op)))
    throw badRequest(`${where}.op is ${formatValue(op)}, and takes ${operators.join(" ")}`);
  if (target === "value" && (typeof operand === "number" || typeof operand === "bigint"))
    throw badRequest(
      `${where}.operand is ${formatValue(operand)}, and has to be a string or a Uint8Array: ${valueCompareHint}`,
    );
  if (target === "value") return checkBytes(`${where}.operand`, operand);
  if (typeof operand === "number" && Number.isSafeInteger(operand) && operand >= 0) return;
  throw badRequest(
    `${where}.operand is ${formatValue(operand)}, and has to be a whole number, since the target is ${String(target)}`,
  );
}

function checkOperation(operation: unknown, where: string): void {
  const fields = objectOf(where, operation);
  const [kind, more] = kinds.filter((one) => fields[one] !== undefined);
  if (kind === undefined || more !== undefined) throw badRequest(`${where} takes exactly one of ${kinds.join(", ")}`);
  const inner = fields[kind];
  const path = `${where}.${kind}`;
  switch (kind) {
    case "put":
      return checkPut(fieldsIn(path, inner, putOperationNames), path);
    case "get":
      return at(path, () => checkKey(fieldsIn(path, inner, ["key"])["key"]));
    case "range":
      return checkRangeOperation(inner, path);
    case "delete":
      return checkDelete(inner, path);
    case "txn":
      return checkTransaction(inner, path);
  }
}

function checkPut({ key, value, ...ttlOptions }: Fields, where: string): void {
  at(where, () => {
    checkKey(key);
    checkBytes("the value", value);
    checkTtlOrLease(ttlOptions);
  });
}

function checkRangeOperation(range: unknown, where: string): void {
  at(where, () => {
    checkRange("txn", range, { deletes: false, extraFields: ["order", "limit", "values"] });
    checkOrder(range as Fields);
  });
}

function checkDelete(target: unknown, where: string): void {
  const fields = objectOf(where, target);
  if (fields["key"] === undefined) checkNotNarrowed(where, fields);
  const { key, prefix, start, end } = fieldsIn(where, fields, ["key", "prefix", "start", "end"]);
  at(where, () => {
    if (key === undefined) return checkRange("txn", { prefix, start, end }, { deletes: true });
    checkKey(key);
    if ([prefix, start, end].some((bound) => bound !== undefined)) throw badRequest("it names a key beside a range");
  });
}

/**
 * Returns the fields of an object, and rejects misspelt ones. Other fields are allowed, so that a listed item can be
 * passed unchanged.
 */
function fieldsIn(where: string, value: unknown, names: readonly string[] | OptionNames): Fields {
  const fields = objectOf(where, value);
  checkOptions(where, fields, "known" in names ? names : { known: [...names, ...itemFields], critical: names });
  return fields;
}

function objectOf(where: string, value: unknown): Fields {
  if (isPlain(value)) return value;
  throw badRequest(`${where} is ${formatValue(value)}, and has to be an object`);
}

/** Runs the check, and prefixes its error with `where`. */
function at(where: string, check: () => void): void {
  try {
    check();
  } catch (cause) {
    if (!(cause instanceof BalsaError) || cause.message.startsWith(where)) throw cause;
    throw badRequest(`${where}: ${cause.message}`);
  }
}
