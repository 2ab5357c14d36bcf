/**
 * @module
 * Secrets of tokens: how they are made, and how they are known wherever they get by mistake.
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
