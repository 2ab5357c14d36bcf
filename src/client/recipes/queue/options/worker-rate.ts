/**
 * @module
 * A worker's rate in the value of its key. It is only shown: the node goes by the rate of each take.
 */

import { textOf } from "../../../../base/bytes.ts";
import type { Rate } from "./rate.ts";

/** What precedes the holder's tag. */
export function encodeWorkerValue(rate: Rate | undefined): string {
  return rate === undefined ? "busy" : `busy:${rate.max}/${rate.perMs}`;
}

/** Undefined for a worker without a rate. */
export function rateOfWorker(value: Uint8Array): Rate | undefined {
  const [, max, perMs] = /^busy:(\d+)\/(\d+)/.exec(textOf(value)) ?? [];
  return max === undefined ? undefined : { max: Number(max), perMs: Number(perMs) };
}
