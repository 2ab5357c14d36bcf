/**
 * @module
 * Parses environment variables, for the command line and for `auto`.
 */

import { existsSync } from "node:fs";
import { StartError } from "../../base/errors/balsa-error.ts";
import { quoted } from "../../base/errors/secret.ts";
import { unquote } from "./user-path.ts";

export type Variables = Readonly<Record<string, string | undefined>>;

/** Returns undefined for an invalid text. */
export type Parse<T> = (text: string) => T | undefined;

/** A variable without the quotes and the CR that an environment file may leave. Undefined if it is unset or empty. */
export function variableValue(text: string | undefined, type: string): string | undefined {
  if (text === undefined) return undefined;
  if (type === "path" || type === "destination") return unquote(text) === "" && !existsSync(text) ? undefined : text; // `intendedPath` unquotes it.
  const value = type === "list" ? unquote(text).split(",").map(unquote).join(",") : unquote(text);
  return value === "" ? undefined : value;
}

/** Undefined if the variable is unset or empty. Throws a StartError if it is invalid. */
export function parsedIn<T>(env: Variables, name: string, parse: Parse<T>, expected: string): T | undefined {
  const text = variableValue(env[name], "string");
  return text === undefined ? undefined : (parse(text) ?? rejectVariable(name, text, expected));
}

export function switchIn(env: Variables, variable: string): boolean | undefined {
  return parsedIn(env, variable, parseBoolean, "true or false");
}

export function isProduction(env: Variables): boolean {
  return variableValue(env["NODE_ENV"], "string")?.toLowerCase() === "production";
}

export function rejectVariable(variable: string, text: string, expected: string): never {
  throw new StartError(`${variable} is ${quoted(text, 200)}, and has to be ${expected}`);
}

export function isText(input: unknown): input is string {
  return typeof input === "string" && input !== "";
}

export function parseBoolean(input: unknown): boolean | undefined {
  if (input === true || input === "true" || input === "1") return true;
  return input === false || input === "false" || input === "0" ? false : undefined;
}

export function parseCountVariable(input: unknown): number | undefined {
  const count = typeof input === "string" && /^\d{1,15}$/.test(input) ? Number(input) : input;
  return typeof count === "number" && Number.isSafeInteger(count) && count >= 0 ? count : undefined;
}

/** A bare `M` or `G` is missing on purpose: it is decimal in Kubernetes, and binary in Docker. */
const sizePattern = /^(\d+)(?: ?B|(?:\.(\d+))? ?([KMGT])(B|iB?))?$/i;

/**
 * Parses a size such as `1GB` (10⁹ bytes), `256Mi` or `1.5 GiB`, and rounds it down. Undefined if the input is no size.
 * It counts in integers, because floating point would make `4.1MB` a byte less.
 */
export function parseBytes(input: unknown): number | undefined {
  if (typeof input !== "string") return parseCountVariable(input);
  const [, whole, fraction = "", prefix = " ", suffix = ""] = sizePattern.exec(input) ?? [];
  if (whole === undefined) return undefined;
  const unit = (/i/i.test(suffix) ? 1024n : 1000n) ** BigInt(" KMGT".indexOf(prefix.toUpperCase()));
  return parseCountVariable(Number((BigInt(whole + fraction) * unit) / 10n ** BigInt(fraction.length)));
}

/** Splits at commas. Undefined if an entry is empty. */
export function parseList(input: unknown, separator: RegExp = /,/): readonly string[] | undefined {
  const parts: unknown[] = Array.isArray(input) ? input : [input];
  const texts: string[] = [];
  for (const part of parts) {
    if (typeof part !== "string") return undefined;
    texts.push(...part.split(separator).map((text) => text.trim()));
  }
  return texts.every(isText) ? texts : undefined;
}
