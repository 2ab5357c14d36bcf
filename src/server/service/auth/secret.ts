/**
 * @module
 * Token secrets: creating them, comparing them, and removing them from text.
 */

import { randomBytes } from "node:crypto";

/** The prefix of every secret, so that scanners of code and logs can find leaked ones. */
const secretPrefix = "balsa_";
const secretPattern = /balsa_[\w-]{43}/;

/** The prefix, followed by 256 random bits. */
export function makeSecret(): string {
  return `${secretPrefix}${randomBytes(32).toString("base64url")}`;
}

/** Whether the text contains a token's secret, which users sometimes give in place of its name. */
export function containsTokenSecret(text: string): boolean {
  return secretPattern.test(text);
}

/** Runs in constant time for equal lengths, because a proxy may send several clients' requests on one connection. */
export function isSameSecret(one: string, other: string): boolean {
  if (one.length !== other.length) return false;
  let difference = 0;
  for (let at = 0; at < one.length; at++) difference |= one.charCodeAt(at) ^ other.charCodeAt(at);
  return difference === 0;
}
