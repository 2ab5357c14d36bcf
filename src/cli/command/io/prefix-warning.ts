/**
 * @module
 * Warns of token prefixes that look like patterns or lists. They are valid prefixes, so the token is still created.
 */

import { quoted } from "../../../base/errors/secret.ts";

const charsMax = 100;

/** Undefined for an ordinary prefix. */
export function prefixWarning(flag: "--read" | "--write", prefix: string): string | undefined {
  const literal = `${flag} ${quoted(prefix, charsMax)} is taken literally`;
  const patternAt = prefix.search(/\.?\*|\?|\{.*,.*\}/);
  if (patternAt >= 0) {
    const start = prefix.slice(0, patternAt);
    const keys = start === "" ? "every key" : "every key that starts with it";
    return `${literal}, not as a pattern; ${flag} ${quoted(start, charsMax)} covers ${keys}`;
  }
  return prefix.includes(",") ? `${literal}, as one prefix and not as a list; repeat ${flag} for each` : undefined;
}
