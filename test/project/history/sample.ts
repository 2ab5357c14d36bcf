/**
 * @module
 * Histories for tests: shorthands, random histories, and random linearizable histories.
 */

import * as fc from "fast-check";
import type { Action, History, Operation, Value } from "../../../scripts/history/operation.ts";

export const never: number = Number.POSITIVE_INFINITY;

export function operation(from: number, to: number, action: Action, key = "a"): Operation {
  return { key, process: `p${from}`, action, from, to, line: 0 };
}

export function historyOf(...operations: readonly Operation[]): History {
  return { operations, initial: null };
}

export const get = (value: Value): Action => ({ kind: "get", value });
export const put = (value: string): Action => ({ kind: "put", value });
export const append = (value: string): Action => ({ kind: "append", value });
export const remove = (deleted: boolean | null): Action => ({ kind: "delete", deleted });
export const compareAndSet = (expected: Value, value: string, applied: boolean | null): Action => ({
  kind: "compareAndSet",
  expected,
  value,
  applied,
});

const text = fc.constantFrom("x", "y", "z");
const value = fc.option(text, { nil: null });
const response = fc.constantFrom(true, false, null);

const action: fc.Arbitrary<Action> = fc.oneof(
  value.map(get),
  value.map(get),
  text.map(put),
  text.map(append),
  response.map(remove),
  fc.tuple(value, text, response).map((parts) => compareAndSet(...parts)),
);

/** At most six operations on one key with arbitrary results. Some are linearizable, most are not. */
export const anyTinyHistory: fc.Arbitrary<History> = fc
  .array(fc.tuple(action, fc.nat(8), fc.nat(8), fc.nat(3)), { minLength: 1, maxLength: 6 })
  .map((drawn) =>
    historyOf(...drawn.map(([what, from, lasts, luck]) => operation(from, luck === 0 ? never : from + lasts, what))),
  );

interface RandomOperation {
  readonly action: Action;
  readonly key: string;
  /** The operation's extent before and after its linearization point. */
  readonly before: number;
  readonly after: number;
  readonly fate: "answered" | "lost" | "never done";
}

const drawn: fc.Arbitrary<RandomOperation> = fc.record({
  action,
  key: fc.constantFrom("a", "b"),
  before: fc.nat(12),
  after: fc.nat(12),
  fate: fc.constantFrom("answered", "answered", "answered", "answered", "lost", "never done"),
});

/**
 * What clients of two atomic registers see: each operation takes effect at its own instant, and returns the true
 * result.
 */
export const linearizableHistory: fc.Arbitrary<History> = fc
  .array(drawn, { minLength: 1, maxLength: 80 })
  .map((operations) => {
    const registers = new Map<string, Value>();
    return historyOf(
      ...operations.map(({ action: requested, key, before, after, fate }, view) => {
        const from = view - before;
        if (fate === "never done") return operation(from, never, withoutResponse(requested), key);
        const [responded, next] = run(requested, registers.get(key) ?? null);
        registers.set(key, next);
        return fate === "lost"
          ? operation(from, never, withoutResponse(requested), key)
          : operation(from, view + after, responded, key);
      }),
    );
  });

function withoutResponse(requested: Action): Action {
  if (requested.kind === "delete") return remove(null);
  return requested.kind === "compareAndSet" ? { ...requested, applied: null } : requested;
}

/** Returns the action with its true result, and the value after it. */
function run(requested: Action, held: Value): readonly [Action, Value] {
  switch (requested.kind) {
    case "get":
      return [get(held), held];
    case "put":
      return [requested, requested.value];
    case "append":
      return [requested, (held ?? "") + requested.value];
    case "delete":
      return [remove(held !== null), null];
    case "compareAndSet": {
      const applied = held === requested.expected;
      return [{ ...requested, applied }, applied ? requested.value : held];
    }
  }
}
