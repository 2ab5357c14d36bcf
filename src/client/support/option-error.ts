/**
 * @module
 * What a client, a time limit or a lock is refused with that cannot be: a RangeError, with the code of a bad request.
 */

import type { ErrorCode, Outcome } from "../../base/errors/codes.ts";

export class OptionError extends RangeError {
  readonly code: ErrorCode = "BAD_REQUEST";
  readonly outcome: Outcome = "not-applied";
}
