/**
 * @module
 * A planted bug replaces methods of the shipped code while one test runs.
 */

import type { Guarantee } from "../guarantees.ts";
import type { Run } from "../run.ts";

export interface PlantedBug {
  readonly name: string;
  /** The check that must find it first. */
  readonly guarantee: Guarantee;
  /** Checks that come first with some seeds. */
  readonly orElse?: readonly Guarantee[];
  /** The settings under which it shows. */
  readonly run?: Partial<Run>;
  /** The bug lasts until the result is disposed of. */
  readonly plant: () => Disposable;
}

export function replace<T extends object, Name extends keyof T>(
  prototype: T,
  name: Name,
  faulty: (
    shipped: T[Name],
  ) => (this: T, ...given: Parameters<Extract<T[Name], (...given: never) => unknown>>) => unknown,
): Disposable {
  const shipped = prototype[name];
  Reflect.set(prototype, name, faulty(shipped));
  return { [Symbol.dispose]: () => void Reflect.set(prototype, name, shipped) };
}

export function together(...parts: Disposable[]): Disposable {
  const stack = new DisposableStack();
  for (const part of parts) stack.use(part);
  return stack;
}

/** A stored JSON record, with other fields. */
export function changed(record: Uint8Array, change: (fields: Record<string, unknown>) => object): Uint8Array {
  const fields = JSON.parse(Buffer.from(record).toString("latin1")) as Record<string, unknown>;
  return Buffer.from(JSON.stringify({ ...fields, ...change(fields) }), "latin1");
}
