/**
 * @module
 * Keeps the keys of an adapter out of its errors, which end up in logs and on error pages. A session's id or an API key
 * is a credential.
 */

import { BalsaError } from "../base/errors/balsa-error.ts";
import { messageOf } from "../base/errors/caught.ts";
import { withoutCall } from "../client/support/call-error.ts";
import { warnOnce } from "../client/support/warn.ts";

/** For an error that no caller receives. It omits a BalsaError's message, which names a key. */
export function warnOfFailure(what: string, cause: unknown): void {
  warnOnce(`${what}: ${cause instanceof BalsaError ? cause.code : messageOf(cause)}`);
}

/** Runs `work`. Its BalsaErrors name the adapter, and show the keys below the prefix as `"<prefix>…"`. */
export async function withPrivateKeys<T>(adapter: string, prefix: string, work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (cause) {
    if (!(cause instanceof BalsaError)) throw cause;
    const start = JSON.stringify(prefix).slice(0, -1);
    const detail = withoutCall(cause).replace(/"(?:[^"\\]|\\.)*"/g, (text) =>
      text.startsWith(start) ? `${start}…"` : text,
    );
    throw new BalsaError(cause.code, `${adapter}: ${detail}`, cause.outcome);
  }
}
