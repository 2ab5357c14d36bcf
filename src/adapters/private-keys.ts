/**
 * @module
 * Keeps the keys of an adapter out of its errors, which end up in logs and on error pages. A session's id or an API key
 * is a credential.
 */

import { BalsaError } from "../base/errors/balsa-error.ts";
import { isError, messageOf } from "../base/errors/caught.ts";
import { warnOnce } from "../base/warn.ts";
import { withoutCall } from "../client/support/call-error.ts";

/** For an error that no caller receives. It omits a BalsaError's message, which names a key. */
export function warnOfFailure(what: string, cause: unknown): void {
  warnOnce(`${what}: ${cause instanceof BalsaError ? cause.code : messageOf(cause)}`);
}

/** Runs `work`. Its errors name the adapter, and show the keys below the prefix as `"<prefix>…"`. */
export async function withPrivateKeys<T>(adapter: string, prefix: string, work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (cause) {
    if (cause instanceof BalsaError)
      throw new BalsaError(cause.code, `${adapter}: ${withoutKeys(withoutCall(cause), prefix)}`, cause.outcome);
    // The only other error that names a key: a counter's value is not UTF-8.
    if (isError(cause) && cause.message.startsWith("getText("))
      throw new TypeError(`${adapter}: ${withoutKeys(cause.message, prefix)}`, { cause: cause.cause });
    throw cause;
  }
}

/**
 * Any quoted text but a token's name may be a key: messages hide the part of a prefix that looks like a secret. The
 * `fetch` of some runtimes names the URL in its errors.
 */
function withoutKeys(message: string, prefix: string): string {
  const start = JSON.stringify(prefix).slice(0, -1);
  return message
    .replace(/(the token )?"(?:[^"\\]|\\.)*"/g, (text, token: unknown) => {
      if (token !== undefined) return text;
      return text.startsWith(start) ? `${start}…"` : '"…"';
    })
    .replace(/(:\/\/\S*?\/(?:key|increment)\/)[^\s)]+/g, "$1…");
}
