/**
 * @module
 * Validates the option `timeoutMs` of the rate limit stores.
 */

import { formatValue } from "../../base/errors/format-value.ts";
import { timeoutMsMax } from "../../client/call/caller.ts";
import { numeric } from "../../client/check/value.ts";
import { badRequest } from "../../client/support/call-error.ts";

export function checkTimeout(given: unknown, adapter = "rateLimitStore"): number | undefined {
  const value = numeric(given);
  if (value === undefined || (typeof value === "number" && value >= 1 && value <= timeoutMsMax)) return value;
  throw badRequest(`${adapter}: timeoutMs is ${formatValue(value)}, and takes milliseconds from 1 to ${timeoutMsMax}`);
}
