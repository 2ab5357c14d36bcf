/**
 * @module
 * What a client is told whose request is not carried out.
 */

import type { ErrorCode } from "../../base/errors/codes.ts";

export interface Refusal {
  readonly kind: "refused";
  readonly code: ErrorCode;
  readonly detail: string;
}

export function refusal(code: ErrorCode, detail: string): Refusal {
  return { kind: "refused", code, detail };
}

export const shuttingDown: Refusal = refusal("SHUTTING_DOWN", "this node is shutting down");
