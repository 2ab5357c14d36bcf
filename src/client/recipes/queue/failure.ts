/**
 * @module
 * Failed attempts: the error with which `run` ends an item at once, and what `onError` learns about the attempt.
 */

import { failuresIn, isError } from "../../../base/errors/caught.ts";
import { decodeJson } from "../../support/json-value.ts";
import { isRestored } from "../../support/thrown.ts";
import type { FailedAttempt } from "./options.ts";

/** A process may load several copies of this class, so it is not recognized by `instanceof`. */
const permanent = Symbol.for("balsa.PermanentError");

/**
 * Thrown by a queue's `run`, it makes the item dead without further attempts.
 *
 * @example
 * mails.work(async ({ to }) => {
 *   if (!to.includes("@")) throw new PermanentError(`${to} is not an address`);
 * });
 */
export class PermanentError extends Error {
  constructor(message?: string, options?: { readonly cause?: unknown }) {
    super(message, options);
    this.name = "PermanentError";
    Object.defineProperty(this, permanent, { value: true });
  }
}

/** BullMQ also knows its `UnrecoverableError` by the name. */
export function isPermanent(cause: unknown): boolean {
  try {
    return failuresIn(cause).some(
      (each) => isError(each) && (permanent in each || (each.name === "UnrecoverableError" && !isRestored(each))),
    );
  } catch {
    // The name may be a getter that throws.
    return false;
  }
}

/** `value` is not enumerable, so that a program which logs or spreads the result reveals no payload. */
export function failedAttemptOf(fields: Omit<FailedAttempt, "value">, json: Uint8Array | undefined): FailedAttempt {
  let parsed: { readonly value: unknown } | undefined;
  return Object.defineProperty(fields as FailedAttempt, "value", {
    configurable: true,
    get: () => (parsed ??= { value: json && parseOrUndefined(json) }).value,
    // A program may have added a property of this name.
    set(value: unknown) {
      Object.defineProperty(fields, "value", { value, enumerable: true, writable: true });
    },
  });
}

function parseOrUndefined(json: Uint8Array): unknown {
  try {
    return decodeJson(json);
  } catch {
    return undefined;
  }
}
