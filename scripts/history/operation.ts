/**
 * @module
 * The types of a history: client operations on single keys, with their times and outcomes.
 */

/** A value, or null where the key does not exist. */
export type Value = string | null;

/** A request, with its result if a response arrived. */
export type Action =
  | { readonly kind: "get"; readonly value: Value }
  | { readonly kind: "put"; readonly value: string }
  /** `deleted`: whether the key existed; null if unknown. */
  | { readonly kind: "delete"; readonly deleted: boolean | null }
  /** Puts `value` if the key has `expected`. `applied`: whether it did; null if unknown. */
  | {
      readonly kind: "compareAndSet";
      readonly expected: Value;
      readonly value: string;
      readonly applied: boolean | null;
    }
  /** Adds to the end of the value; a key that does not exist counts as empty. */
  | { readonly kind: "append"; readonly value: string };

/**
 * An operation that took effect at one instant between `from` and `to`, inclusive.
 *
 * If its outcome is unknown, `to` is Infinity: it may take effect at any time after `from`, or never.
 */
export interface Operation {
  readonly key: string;
  readonly process: string;
  readonly action: Action;
  /** In any unit; only the order matters. */
  readonly from: number;
  readonly to: number;
  /** The line in the file, from 1; 0 if it is not from a file. */
  readonly line: number;
}

export interface History {
  readonly operations: readonly Operation[];
  /** The value of every key before the first operation. */
  readonly initial: Value;
}

export function isUnknown({ to }: Operation): boolean {
  return to === Number.POSITIVE_INFINITY;
}

/** Whether the action certainly changed nothing. */
export function isReadOnly(action: Action): boolean {
  if (action.kind === "delete") return action.deleted === false;
  if (action.kind === "compareAndSet") return action.applied === false;
  return action.kind === "get";
}

/** The operations of each key, keys in the order of their first operation. */
export function byKey(operations: readonly Operation[]): ReadonlyMap<string, readonly Operation[]> {
  const groups = new Map<string, Operation[]>();
  for (const operation of operations) {
    const group = groups.get(operation.key);
    if (group === undefined) groups.set(operation.key, [operation]);
    else group.push(operation);
  }
  return groups;
}

/** As a sentence of a report: `put "x"`, `get -> "y"`, `compareAndSet "x" to "y" -> refused`. */
export function describeAction(action: Action): string {
  switch (action.kind) {
    case "get":
      return `get -> ${describeValue(action.value)}`;
    case "put":
    case "append":
      return `${action.kind} ${describeValue(action.value)}`;
    case "delete":
      return `delete${describeResult(action.deleted, "was there", "was not there")}`;
    case "compareAndSet": {
      const change = `${describeValue(action.expected)} to ${describeValue(action.value)}`;
      return `compareAndSet ${change}${describeResult(action.applied, "applied", "refused")}`;
    }
  }
}

export function describeValue(value: Value): string {
  if (value === null) return "nothing";
  const text = JSON.stringify(value);
  return text.length <= 64 ? text : `${text.slice(0, 30)}…${text.slice(-30)}`;
}

function describeResult(result: boolean | null, yes: string, no: string): string {
  if (result === null) return "";
  return ` -> ${result ? yes : no}`;
}
