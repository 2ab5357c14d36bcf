/**
 * @module
 * Validates the arguments that all tasks share.
 */

import { formatValue } from "../../base/errors/format-value.ts";
import { reservedPrefix } from "../../base/recipe-keys.ts";
import { checkOptions } from "../check/options.ts";
import { checkBytes, checkName, parseDurationOption } from "../check/value.ts";
import { badRequest } from "../support/call-error.ts";
import type { TaskOptions } from "./task.ts";

/** The size limit of an escaped name: half of the key limit, so that a recipe can add its own parts. */
const nameBytesMax = 2_048;

/** The prefix of a recipe's keys. The name is escaped, so that no name's prefix contains another's. */
export function recipePrefixOf(kind: string, name: unknown): string {
  checkName(`the name of the ${kind}`, name);
  checkBytes("the name", String(name));
  const escaped = encodeURIComponent(String(name));
  if (escaped.length > nameBytesMax)
    throw badRequest(`the name has ${escaped.length} bytes when percent-encoded, at most ${nameBytesMax} are allowed`);
  return `${kindPrefixOf(kind)}${escaped}/`;
}

/** The prefix below which all names of one recipe are stored. */
export function kindPrefixOf(kind: string): string {
  return `${reservedPrefix}${kind}/`;
}

export interface TaskDefaults {
  readonly ttl?: string;
  /** The names of the recipe's own options. */
  readonly more?: readonly string[];
}

/** Returns the time to live in milliseconds. */
export function checkTaskOptions(call: string, options: unknown, defaults: TaskDefaults = {}): number {
  const { ttl: ttlDefault = "10s", more = [] } = defaults;
  const known = ["ttl", "onError", ...more];
  checkOptions(call, options, { known, rejected: { ttlms: 'it takes ttl, such as "10s"' } });
  const { ttl = ttlDefault, onError } = (options ?? {}) as TaskOptions;
  if (onError !== undefined) checkFunction("onError", onError);
  return parseDurationOption("ttl", ttl);
}

export function checkFunction(name: string, value: unknown): void {
  if (typeof value !== "function") throw badRequest(`${name} is ${formatValue(value)}, and has to be a function`);
}
