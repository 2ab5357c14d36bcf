/**
 * @module
 * The limits on a parser's run time. Only `npm run fuzz` checks them, because they need a quiet machine.
 */

import { decodeUntrusted } from "../../../src/base/cbor/codec.ts";
import { defaultCodecLimits } from "../../../src/base/cbor/well-formed.ts";
import { inspectNames } from "../../../src/base/json/repeated-name.ts";
import { parseTransaction } from "../../../src/server/http/writes/transaction-body.ts";
import {
  cborList,
  frameFills,
  frameItems,
  largestTransactions,
  listItemsMax,
  pairLimits,
  repeated,
  smallestItems,
} from "./largest.ts";
import { orRejected, type Target } from "./target.ts";

const hangMs = 50;
/** The first three calls can take ten times as long as later calls, until V8 has optimised the parser. */
const attemptsMax = 5;

/** The same target, but `read` throws if it takes longer than `hangMs`. */
export function withTimeLimit(target: Target): Target {
  return { ...target, read: (bytes) => inTime("it", () => target.read(Uint8Array.from(bytes))) };
}

/** Throws if one of the largest inputs takes too long. */
export async function checkLargestInputs(): Promise<void> {
  const decodeList = (length: number, fill: number): Promise<unknown> => {
    const bytes = cborList(length, fill);
    const decode = (): unknown => orRejected(["CodecError"], () => decodeUntrusted(bytes, defaultCodecLimits));
    return inTime(`a CBOR list of ${length} times the byte ${fill}`, decode);
  };
  for (const fill of frameFills) await decodeList(frameItems, fill);
  for (const [byte] of smallestItems) await decodeList(listItemsMax, byte);
  for (const [what, body] of largestTransactions) {
    const bytes = Buffer.from(body);
    const parse = (): unknown => orRejected(["BalsaError"], () => parseTransaction(bytes, pairLimits));
    await inTime(`a transaction of ${what}`, parse, () => timeWithoutBounds() / 3);
  }
}

/** Measures the work that the bounds on a body exist to prevent. */
function timeWithoutBounds(): number {
  const elapsed = startTimer();
  const text = `[${repeated("{},")}{}]`;
  inspectNames(text);
  JSON.parse(text);
  return elapsed();
}

/** Returns the result of the first attempt that meets the limit. */
async function inTime(what: string, call: () => unknown, limitMs = (): number => hangMs): Promise<unknown> {
  for (let attempt = 1; ; attempt += 1) {
    const elapsed = startTimer();
    const value = await call();
    const [tookMs, allowedMs] = [elapsed(), limitMs()];
    if (tookMs <= allowedMs) return value;
    if (attempt === attemptsMax)
      throw new Error(`${what} took ${tookMs.toFixed(0)} ms, at most ${allowedMs.toFixed(0)} are allowed`);
  }
}

/** Returns a function that reports the CPU time since this call, in milliseconds. */
function startTimer(): () => number {
  const [startedAt, before] = [performance.now(), process.cpuUsage()];
  return () => {
    const { user, system } = process.cpuUsage(before);
    // CPU time includes the process's other threads, and wall time includes other processes, so use the smaller.
    return Math.min(performance.now() - startedAt, (user + system) / 1_000);
  };
}
