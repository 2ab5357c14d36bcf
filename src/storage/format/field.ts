/**
 * @module
 * Validators for single fields of decoded untrusted values. Each returns the typed field or throws `CodecError`.
 */

import { isIncarnation, isNodeId } from "../../base/address/node-id.ts";
import { CodecError } from "../../base/cbor/codec-error.ts";
import { isObject } from "../../base/json/object.ts";
import { isBytes } from "../../kv/rows/bytes.ts";
import type { NodeId } from "../../raft/types.ts";

const addressPattern = /^[A-Za-z0-9._:[\]%-]{0,320}$/;

/** An integer from 0 to 2^53 - 1: a term, an index, a count. */
export function parseUint(value: unknown, name: string): number {
  if (typeof value === "number" && Number.isSafeInteger(value) && value >= 0) return value;
  throw fieldError(name, "a whole number from 0 to 2^53 - 1");
}

/** An integer of either sign, for an id that the sender chose and that is only echoed. */
export function parseInteger(value: unknown, name: string): number {
  if (typeof value === "number" && Number.isSafeInteger(value)) return value;
  throw fieldError(name, "a whole number");
}

export function parseBooleanField(value: unknown, name: string): boolean {
  if (typeof value === "boolean") return value;
  throw fieldError(name, "true or false");
}

export function parseByteArray(value: unknown, name: string): Uint8Array {
  if (isBytes(value)) return value;
  throw fieldError(name, "a byte string");
}

export function parseListField(value: unknown, name: string): readonly unknown[] {
  if (Array.isArray(value)) return value as readonly unknown[];
  throw fieldError(name, "a list");
}

/** A list of exactly `length` items. */
export function parseTuple(value: unknown, length: number, name: string): readonly unknown[] {
  const list = parseListField(value, name);
  if (list.length === length) return list;
  throw fieldError(name, `${length} items long`);
}

export function parseNodeId(value: unknown, name: string): NodeId {
  if (isNodeId(value)) return value;
  throw fieldError(name, "a node id");
}

/** `host:port` or empty. Only the characters are checked, not whether it can be dialled. */
export function parseAddressField(value: unknown, name: string): string {
  if (typeof value === "string" && addressPattern.test(value)) return value;
  throw fieldError(name, "an address");
}

/** The id of a data directory; empty if not known yet. */
export function parseIncarnation(value: unknown, name: string): string {
  if (isIncarnation(value)) return value;
  throw fieldError(name, "an incarnation");
}

/** One of the given strings. */
export function parseEnum<Choice extends string>(value: unknown, choices: readonly Choice[], name: string): Choice {
  const choice = choices.find((each) => each === value);
  if (choice !== undefined) return choice;
  throw fieldError(name, `one of ${choices.join(", ")}`);
}

/** A map with exactly these fields. */
export function parseMap<Field extends string>(
  value: unknown,
  fields: readonly Field[],
  name: string,
): Readonly<Record<Field, unknown>> {
  if (!isObject(value) || isBytes(value)) {
    throw fieldError(name, "a map");
  }
  const keys = Object.keys(value);
  if (keys.length !== fields.length || !fields.every((field) => Object.hasOwn(value, field))) {
    throw fieldError(name, `a map of ${fields.join(", ")}`);
  }
  return value;
}

function fieldError(name: string, expected: string): CodecError {
  return new CodecError(`${name} is not ${expected}`, 0);
}
