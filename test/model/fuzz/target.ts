/**
 * @module
 * What a parser that is fuzzed promises, and one attempt to catch it breaking that.
 */

import { isDeepStrictEqual } from "node:util";
import { Random } from "../../../scripts/stage/random.ts";
import { startTimer } from "./duration.ts";
import { mutated } from "./random.ts";

/** Given by a target for bytes that its parser refused in the way that it declares. */
export const refused: unique symbol = Symbol("refused");

export interface Target {
  readonly name: string;
  /** What it has to take, made by the product's own writer where there is one. */
  readonly valid: readonly Uint8Array[];
  /**
   * What the parser makes of the bytes, or `refused`. Whatever this throws is a fault. The parser may write to the bytes.
   */
  readonly read: (bytes: Uint8Array) => unknown;
  /** Writes what was read: read again, it is the same. */
  readonly write?: (value: never) => Uint8Array;
  /** Checksums cover all that is read: it is only ever what one of `valid` says. */
  readonly isSealed?: true;
  /** It reads files, so that fewer cases fit into a second. */
  readonly isSlow?: true;
}

export const hangMs = 50;

export interface Attempt {
  readonly isRefused: boolean;
}

/** Calls what declares to throw errors of these names. */
export function orRefused<T>(names: readonly string[], parse: () => T): T | typeof refused {
  try {
    return parse();
  } catch (error) {
    if (error instanceof Error && names.includes(error.name)) return refused;
    throw error;
  }
}

/** One changed input, which this seed repeats. Throws an error that names the input when the parser breaks a promise. */
export async function strike(target: Target, seed: number): Promise<Attempt> {
  const random = new Random(seed);
  const bytes = random.below(16) === 0 ? random.bytes(random.below(300)) : mutated(random.pick(target.valid), random);
  try {
    return { isRefused: (await judge(target, bytes)) === refused };
  } catch (cause) {
    const shown = Buffer.from(bytes.subarray(0, 2_000)).toString("hex");
    throw new Error(`${target.name}, seed ${seed}: ${String(cause)}\n${bytes.byteLength} bytes: ${shown}`, { cause });
  }
}

async function judge(target: Target, bytes: Uint8Array): Promise<unknown> {
  const value = await readInTime(target, bytes);
  if (value === refused) return value;
  if (target.write !== undefined) {
    const again = await target.read(target.write(value as never));
    if (!isDeepStrictEqual(again, value)) throw new Error("what it read is something else once it was written");
  }
  if (target.isSealed && !(await saidByValid(target)).some((said) => isDeepStrictEqual(said, value))) {
    throw new Error("it took bytes whose checksum cannot be right");
  }
  return value;
}

/** The least of three times counts. */
async function readInTime({ read }: Target, bytes: Uint8Array): Promise<unknown> {
  let least = Number.POSITIVE_INFINITY;
  for (let attempts = 0; attempts < 3; attempts += 1) {
    const copy = Uint8Array.from(bytes);
    const elapsed = startTimer();
    const value = await read(copy);
    least = Math.min(least, elapsed());
    if (least <= hangMs) return value;
  }
  throw new Error(`it took ${least.toFixed(0)} ms, at most ${hangMs} are allowed`);
}

const said = new Map<Target, readonly unknown[]>();

async function saidByValid(target: Target): Promise<readonly unknown[]> {
  const known =
    said.get(target) ?? (await Promise.all(target.valid.map((bytes) => target.read(Uint8Array.from(bytes)))));
  said.set(target, known);
  return known;
}
