/**
 * @module
 * What the lease handlers share: their write options, and the translation of results.
 */

import type { Result } from "../../../kv/result.ts";
import type { WriteOptions } from "../../service/dispatcher.ts";
import { errorOfResult } from "../../service/errors.ts";
import { type EtcdError, etcdError, fromServiceError } from "../errors.ts";

export const plainWrite: WriteOptions = { redirect: false, idempotency: undefined };

/** Rounds down, so that a client never relies on more time than a lease has. */
export function secondsOf(ms: number): number {
  return Math.floor(ms / 1000);
}

/** The error for a lease command that changed nothing. */
export function errorOf(result: Result): EtcdError {
  return result.kind === "leaseExists" ? etcdError("leaseExists") : fromServiceError(...errorOfResult(result, false));
}
