/**
 * @module
 * Validates transactions strictly: an unknown field may be a misspelt condition or write.
 */

import { BalsaError } from "../../base/errors/balsa-error.ts";
import { formatValue, isPlain } from "../../base/errors/format-value.ts";
import { valueCompareHint } from "../../base/errors/value-compare.ts";
import { badRequest } from "../support/call-error.ts";
import {
  checkNotNarrowed,
  checkOrder,
  checkTtlOrLease,
  narrowingNames,
  operationAliases,
  putOperationAliases,
} from "./call-options.ts";
import { checkOptions } from "./options.ts";
import { checkRange, resultFieldsIn } from "./range.ts";
import { checkBytes, checkFlag, checkKey } from "./value.ts";

type Fields = Readonly<Record<string, unknown>>;

const kinds = ["put", "get", "range", "delete", "txn"] as const;
const putFields = ["key", "value", "ttl", "ttlMs", "lease", "expires", "joinsLine", "track", "clusterVersion"];
const targets = ["value", "version", "createRevision", "modRevision"];
const operators = ["=", "!=", "<", ">"];

/** `where` is the path of a nested transaction; empty for the outermost. */
export function checkTransaction(transaction: unknown, where = ""): void {
  const what = where === "" ? "the transaction" : where;
  const fields = objectOf(what, transaction);
  checkOptions(what, fields, { known: ["if", "then", "else"], rejected: operationAliases });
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
  const fields = objectOf(where, compare);
  if (fields["range"] !== undefined) return checkRangeCompare(fields, where);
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

function checkRangeCompare(fields: Fields, where: string): void {
  checkOptions(where, fields, { known: ["range", "count", "modRevisionMax", "expiredBy"] });
  const { range, count, modRevisionMax, expiredBy = 0 } = fields;
  at(where, () => checkRange("txn", range, { deletes: false }));
  for (const [name, value] of Object.entries({ count, modRevisionMax, expiredBy }))
    checkWholeNumber(`${where}.${name}`, value);
}

function checkOperation(operation: unknown, where: string): void {
  const fields = objectOf(where, operation);
  const [kind, more] = kinds.filter((one) => fields[one] !== undefined);
  if (kind === undefined || more !== undefined) throw badRequest(`${where} takes exactly one of ${kinds.join(", ")}`);
  checkOptions(where, fields, { known: [kind], rejected: operationAliases });
  const inner = fields[kind];
  const path = `${where}.${kind}`;
  switch (kind) {
    case "put":
      return checkPut(fieldsIn(path, inner, putFields, putOperationAliases), path);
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

function checkPut({ key, value, joinsLine, track, clusterVersion, ...ttlOptions }: Fields, where: string): void {
  at(where, () => {
    checkKey(key);
    checkBytes("the value", value);
    checkFlag("joinsLine", joinsLine);
    checkFlag("track", track);
    if (clusterVersion !== undefined) checkWholeNumber("clusterVersion", clusterVersion);
    checkTtlOrLease(ttlOptions);
  });
}

function checkWholeNumber(what: string, value: unknown): void {
  if (typeof value === "number" && Number.isSafeInteger(value) && value >= 0) return;
  throw badRequest(`${what} is ${formatValue(value)}, and has to be a whole number`);
}

function checkRangeOperation(range: unknown, where: string): void {
  at(where, () => {
    checkRange("txn", range, { deletes: false, extraFields: ["order", "limit", "values"] });
    checkOrder(range as Fields);
  });
}

function checkDelete(target: unknown, where: string): void {
  const fields = objectOf(where, target);
  const isRange = fields["key"] === undefined;
  if (isRange) checkNotNarrowed(where, fields);
  const { key, prefix, start, end } = fields;
  const harmless = isRange ? narrowingNames : resultFieldsIn(fields);
  checkOptions(where, fields, { known: ["key", "prefix", "start", "end"], harmless, rejected: operationAliases });
  at(where, () => {
    if (key === undefined) return checkRange("txn", { prefix, start, end }, { deletes: true });
    checkKey(key);
    if ([prefix, start, end].some((bound) => bound !== undefined)) throw badRequest("it names a key beside a range");
  });
}

/** Returns the fields of an object, and rejects unknown ones. A listed item can be passed unchanged. */
function fieldsIn(where: string, value: unknown, known: readonly string[], rejected = operationAliases): Fields {
  const fields = objectOf(where, value);
  checkOptions(where, fields, { known, rejected, harmless: resultFieldsIn(fields) });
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
