/**
 * @module
 * Derives the error and outcome of a call from the failures of its attempts.
 */

import { BalsaError } from "../../base/errors/balsa-error.ts";
import { isError, messageOf } from "../../base/errors/caught.ts";
import { baseOf } from "../transport/endpoints.ts";
import { type Call, isConclusive } from "./call.ts";
import type { KnownCluster } from "./known-cluster.ts";
import type { RetryPolicy } from "./request-ids.ts";

export const unsentDetail = "timed out before the request was sent";

/** The result of one attempt. `error` is that of an error response, or the reason why there is no response. */
export type AttemptResult<A> =
  | { readonly kind: "responded"; readonly response: A; readonly error: BalsaError | undefined }
  | { readonly kind: "failed"; readonly response: undefined; readonly error: BalsaError };

/** The error of a call whose cluster was replaced. Throws the reason of the call's signal, which the change may have fired. */
export function replacedError(
  call: Call,
  cluster: KnownCluster,
  uncertainError?: BalsaError,
  mayBeApplied = false,
): BalsaError {
  call.signal?.throwIfAborted();
  const why = messageOf(cluster.replaced.reason);
  if (uncertainError !== undefined)
    return new BalsaError(uncertainError.code, `${uncertainError.message}; then ${why}`, "unknown");
  return new BalsaError("COMPACTED", why, mayBeApplied ? "unknown" : "not-applied");
}

/**
 * Returns or throws the result of the last attempt. `uncertainError` is from an earlier one that may have been applied.
 */
export function finalResponse<A>(
  result: AttemptResult<A>,
  retryPolicy: RetryPolicy,
  uncertainError: BalsaError | undefined,
): A {
  const { error } = result;
  if (error !== undefined && uncertainError !== undefined && !isConclusive(retryPolicy, error)) {
    throw new BalsaError(error.code, `${error.message}; before that: ${uncertainError.message}`, "unknown");
  }
  if (result.kind === "failed") throw result.error;
  return result.response;
}

/** The errors of a call's attempts so far. */
export class Failures {
  /** The first error after which the write may have been applied. */
  uncertainError: BalsaError | undefined;
  #responseError: BalsaError | undefined;
  #connectionError: BalsaError | undefined;
  readonly #unreachable = new Set<string>();

  add(error: BalsaError, { responded, isWrite }: { readonly responded: boolean; readonly isWrite: boolean }): void {
    if (isWrite && error.outcome === "unknown") this.uncertainError ??= error;
    if (responded) this.#responseError = error;
    else if (error.code === "UNREACHABLE") this.#unreachable.add(error.message);
    else this.#connectionError = error;
  }

  /** The error for the whole call. In order of preference: an unknown outcome, a node's error, a connection error. */
  finalError(isClosed: boolean): BalsaError {
    const error = this.uncertainError ?? this.#responseError ?? this.#connectionError;
    if (error !== undefined) return error;
    if (this.#unreachable.size > 0) return new BalsaError("UNREACHABLE", [...this.#unreachable].join("; "));
    if (isClosed) return new BalsaError("UNREACHABLE", "this client is closed");
    return new BalsaError("TIMEOUT", unsentDetail, "not-applied");
  }
}

/** The failure of an attempt at a member's address that now belongs to another cluster. `error` is its response's. */
export function foreignError(endpoint: URL, error: BalsaError | undefined): BalsaError {
  const code = error?.outcome === "not-applied" ? "UNREACHABLE" : "CONNECTION_LOST";
  return new BalsaError(code, `${baseOf(endpoint)}: this address now belongs to another cluster`);
}

/** The error for a stream that broke. `what` names the stream, as "the listing". */
export function interruptedError(what: string, cause: unknown): unknown {
  if (cause instanceof BalsaError || !isError(cause)) return cause;
  return new BalsaError("CONNECTION_LOST", `${what} was interrupted: ${cause.message}`);
}
