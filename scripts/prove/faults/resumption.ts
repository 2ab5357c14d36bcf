/**
 * @module
 * How long clients could not write, fault by fault.
 */

import type { Recorded } from "../../history/json-lines.ts";
import type { Injected } from "./faults.ts";

export interface Resumption {
  readonly fault: Injected;
  readonly ms: number;
  /** The next fault began before a write was acknowledged. `ms` ends there: the rest of the wait is that fault's. */
  readonly isCutShort: boolean;
}

/**
 * The times until a write is acknowledged that was sent after a moment. That is the beginning of a fault that leaves a
 * majority, and the end of any other fault. `faults` are all that were injected, in order.
 */
export function resumptionsOf(recorded: readonly Recorded[], faults: readonly Injected[]): readonly Resumption[] {
  const writes = recorded.filter((operation) => operation.do !== "get" && operation.outcome === "ok");
  return faults.map((fault, at) => {
    const since = fault.leavesMajority ? fault.beganAt : fault.endedAt;
    const acknowledged = writes.flatMap(({ from, to }) => (from > since && to !== undefined ? [to] : []));
    const first = acknowledged.reduce((a, b) => Math.min(a, b), Number.POSITIVE_INFINITY);
    const next = faults[at + 1]?.beganAt ?? Number.POSITIVE_INFINITY;
    return { fault, ms: Math.min(first, next) - since, isCutShort: next < first };
  });
}
