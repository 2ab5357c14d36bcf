/**
 * @module
 * Tells the errors that only report a fired signal from real failures.
 */

import { failuresIn } from "../../base/errors/caught.ts";

/** The names, class names and codes with which Node, undici, axios, got, the OpenAI SDK and others report an abort. */
const abortPattern = /^(\w*(Abort|Aborted|Cancel|Cancell?ed)Error|ABORT_ERR|ABORTED|(UND_)?ERR_(ABORTED|CANCELL?ED))$/;
/** Bounds the search, since causes can form a cycle. */
const errorsMax = 1_000;

export function abortError(message: string): Error {
  return Object.assign(new Error(message), { name: "AbortError" });
}

/**
 * Whether the signal has fired, and the error only says so. Libraries throw their own error instead of the signal's
 * reason, and programs wrap it as a `cause`. An AggregateError or a SuppressedError counts if all of its errors do.
 * Never throws.
 */
export function isAbortOf(signal: AbortSignal, thrown: unknown): boolean {
  if (!signal.aborted) return false;
  const open = failuresIn(thrown);
  try {
    for (const error of open) {
      if (error === signal.reason) continue;
      if (typeof error !== "object" || error === null || open.length > errorsMax) return false;
      const { name, code, isCanceled, cause, errors } = error as Record<string, unknown>;
      const labels = [name, code, error.constructor?.name];
      // execa sets `isCanceled`.
      if (isCanceled === true || labels.some((label) => typeof label === "string" && abortPattern.test(label)))
        continue;
      open.push(...(Array.isArray(errors) && errors.length > 0 ? (errors as unknown[]) : [cause]).flatMap(failuresIn));
    }
    return true;
  } catch {
    return false;
  }
}
