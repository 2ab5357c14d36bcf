/**
 * @module
 * Errors for invalid arguments, and the prefix that names the failed call in an error's message.
 */

import { BalsaError } from "../../base/errors/balsa-error.ts";
import type { ErrorCode, Outcome } from "../../base/errors/codes.ts";
import { formatValue } from "../../base/errors/format-value.ts";

export function badRequest(why: string): BalsaError {
  return new BalsaError("BAD_REQUEST", why);
}

export function isTimeout(cause: unknown): cause is BalsaError & { readonly code: "TIMEOUT" } {
  return cause instanceof BalsaError && cause.code === "TIMEOUT";
}

/** The error for an invalid option of a client, a timeout or a lock: a RangeError with the code `BAD_REQUEST`. */
export class OptionError extends RangeError {
  readonly code: ErrorCode = "BAD_REQUEST";
  readonly outcome: Outcome = "not-applied";
}

/** Each error's message without the call prefix. */
const bareMessages = new WeakMap<BalsaError | OptionError, string>();

/**
 * Prefixes the error's message with the call and its argument: `put("visits"): …`. For nested calls only the outermost
 * is named, since that is the one in the user's code.
 */
export function withCallName(cause: unknown, call: string, given?: unknown): unknown {
  if (!(cause instanceof BalsaError || cause instanceof OptionError)) return cause;
  const name = given === undefined ? call : `${call}(${formatValue(given)})`;
  if (cause.message.startsWith(name)) return cause;
  const bareMessage = bareMessages.get(cause) ?? cause.message;
  const message = `${name}: ${bareMessage}`;
  const error =
    cause instanceof OptionError ? new OptionError(message) : new BalsaError(cause.code, message, cause.outcome);
  bareMessages.set(error, bareMessage);
  return error;
}

/** The error's message without the call prefix, for users of the command line. */
export function withoutCall(error: BalsaError): string {
  return bareMessages.get(error) ?? error.message;
}

/** Runs `work`, and prefixes its errors with the call. */
export async function runCall<T>(call: string, given: unknown, work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (cause) {
    throw withCallName(cause, call, given);
  }
}

/** Like `runCall`, for synchronous work. */
export function runCallSync<T>(call: string, given: unknown, work: () => T): T {
  try {
    return work();
  } catch (cause) {
    throw withCallName(cause, call, given);
  }
}
