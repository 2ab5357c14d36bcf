/**
 * @module
 * Classifies any value, and formats it for a message.
 */

import { quoted } from "./secret.ts";

const lengthMax = 100;
const fieldsMax = 4;

/** Formats a value for a message: as in source code, shortened, and without possible secrets. */
export function formatValue(value: unknown): string {
  if (typeof value === "string") return quoted(value, lengthMax);
  if (typeof value === "function") return "a function";
  if (typeof value === "bigint") return `${value}n`;
  if (typeof value !== "object" || value === null) return String(value);
  if (isBytes(value)) return formatBytes(value);
  if (Array.isArray(value)) return "an array";
  const tag = classOf(value);
  if (tag.startsWith("Temporal.")) return `the ${tag} ${JSON.stringify(value)}`;
  if (tag !== "Object") return `${/^[AEIOU]/.test(tag) ? "an" : "a"} ${tag}`;
  const fields = Object.entries(value).filter(([, field]) => field !== undefined);
  const texts = fields
    .slice(0, fieldsMax)
    .map(([name, field]) => `${name}: ${isPlain(field) ? "{…}" : formatValue(field)}`);
  return texts.length === 0 ? "{}" : `{ ${texts.join(", ")}${fields.length > fieldsMax ? ", …" : ""} }`;
}

/** The name of a value's built-in class. Unlike `instanceof`, it works across realms: Jest gives tests their own. */
export function classOf(value: unknown): string {
  return Object.prototype.toString.call(value).slice(8, -1);
}

export function isBytes(value: unknown): value is Uint8Array {
  return classOf(value) === "Uint8Array";
}

export function isPlain(value: unknown): value is Readonly<Record<string, unknown>> {
  return classOf(value) === "Object";
}

function formatBytes(bytes: Uint8Array): string {
  try {
    return formatValue(new TextDecoder("utf-8", { fatal: true }).decode(bytes));
  } catch {
    const head = [...bytes.subarray(0, 16)].map((byte) => byte.toString(16).padStart(2, "0")).join("");
    return `<${head}${bytes.length > 16 ? "…" : ""}>`;
  }
}
