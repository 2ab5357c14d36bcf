/**
 * @module
 * The contract of a fuzzed parser, and one attempt to make it violate that contract.
 */

import { isDeepStrictEqual } from "node:util";
import { Random } from "../../../scripts/stage/random.ts";
import { mutated } from "./random.ts";

/** Returned by a target when its parser rejects the bytes in its declared way. */
export const rejected: unique symbol = Symbol("refused");

export interface Target {
  readonly name: string;
  /** Inputs that it must accept, from the product's own encoder where there is one. */
  readonly valid: readonly Uint8Array[];
  /** Returns the parsed value, or `rejected`. Any exception is a bug. The parser may modify the bytes. */
  readonly read: (bytes: Uint8Array) => unknown;
  /** Encodes a parsed value. Parsing the result must return the same value. */
  readonly write?: (value: never) => Uint8Array;
  /** Checksums cover everything that is read, so any accepted input must parse like one of `valid`. */
  readonly isSealed?: true;
  /** It reads files, so that fewer cases fit into a second. */
  readonly isSlow?: true;
}

export interface Attempt {
  readonly isRefused: boolean;
}

/** Calls `parse`, and returns `rejected` for errors with these names. */
export function orRejected<T>(names: readonly string[], parse: () => T): T | typeof rejected {
  try {
    return parse();
  } catch (error) {
    if (error instanceof Error && names.includes(error.name)) return rejected;
    throw error;
  }
}

/**
 * Tries one mutated input, determined by the seed. Throws an error that names the input if the parser violates its
 * contract.
 */
export async function fuzzOnce(target: Target, seed: number): Promise<Attempt> {
  const random = new Random(seed);
  const bytes = random.below(16) === 0 ? random.bytes(random.below(300)) : mutated(random.pick(target.valid), random);
  try {
    return { isRefused: (await check(target, bytes)) === rejected };
  } catch (cause) {
    const shown = Buffer.from(bytes.subarray(0, 2_000)).toString("hex");
    throw new Error(`${target.name}, seed ${seed}: ${String(cause)}\n${bytes.byteLength} bytes: ${shown}`, { cause });
  }
}

async function check(target: Target, bytes: Uint8Array): Promise<unknown> {
  const value = await target.read(Uint8Array.from(bytes));
  if (value === rejected) return value;
  if (target.write !== undefined) {
    const again = await target.read(target.write(value as never));
    if (!isDeepStrictEqual(again, value)) throw new Error("what it read is something else once it was written");
  }
  if (
    target.isSealed &&
    !(await resultsOfValid(target)).some((validResults) => isDeepStrictEqual(validResults, value))
  ) {
    throw new Error("it took bytes whose checksum cannot be right");
  }
  return value;
}

const validResults = new Map<Target, readonly unknown[]>();

async function resultsOfValid(target: Target): Promise<readonly unknown[]> {
  const known =
    validResults.get(target) ?? (await Promise.all(target.valid.map((bytes) => target.read(Uint8Array.from(bytes)))));
  validResults.set(target, known);
  return known;
}
