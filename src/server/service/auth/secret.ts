/**
 * @module
 * Token secrets: creating them, comparing them, and removing them from text.
 */

import { randomBytes } from "node:crypto";
import type { LogFields } from "../../../actors/runtime/context.ts";

/** What every secret begins with, so that scanners of code and logs find one that got there. */
const start = "balsa_";
const form = /balsa_[\w-]{43}/g;

/** 256 random bits behind `start`. */
export function makeSecret(): string {
  return `${start}${randomBytes(32).toString("base64url")}`;
}

/** The text with what may be a secret left out: people also put one where the name of a token belongs. */
export function withoutSecrets(text: string): string {
  return text.includes(start) ? text.replace(form, `${start}…`) : text;
}

export function fieldsWithoutSecrets(fields: LogFields): LogFields {
  const safe = Object.entries(fields).map(([name, field]) => [
    name,
    typeof field === "string" ? withoutSecrets(field) : field,
  ]);
  return Object.fromEntries(safe);
}

/** In a time that does not tell how much of it is the same: a proxy may send several clients' requests on one connection. */
export function isSameSecret(one: string, other: string): boolean {
  if (one.length !== other.length) return false;
  let difference = 0;
  for (let at = 0; at < one.length; at++) difference |= one.charCodeAt(at) ^ other.charCodeAt(at);
  return difference === 0;
}
