/**
 * @module
 * The sequential model for histories: one key as an atomic register.
 */

import { type Action, isReadOnly, type Value } from "./operation.ts";

/** A value interned as a number, so that states compare quickly. */
export type State = number;

/** An action with interned values. Valid only for the register that compiled it. */
export interface Compiled {
  readonly kind: Action["kind"];
  /** The value that is put, added or read. */
  readonly value: State;
  /** The value that a compareAndSet expects. */
  readonly expected: State;
  /** The result of a delete or compareAndSet; null if unknown. */
  readonly answer: boolean | null;
  /** The action changes nothing, so linearizing it early never blocks another one. */
  readonly isReadOnly: boolean;
}

/** An unknown initial value, which matches whatever is read first. */
export const anyValue: unique symbol = Symbol("any value");

export type Initial = Value | typeof anyValue;

const nothing: State = 0;
const anything: State = 1;
/** Stands for all values that no operation reads or expects, since no result distinguishes them. */
const unseen: State = 2;
/** Not a state: the action could not have had its result here. */
export const impossible: State = -1;

export class Register {
  readonly initial: State;
  readonly #texts: string[] = ["", "", ""];
  readonly #states = new Map<string, State>();
  /** The values that are read or expected. Null if the history has appends, because then all values matter. */
  readonly #seen: ReadonlySet<Value> | null;

  /** The register can compile only these actions. */
  constructor(initial: Initial, actions: readonly Action[]) {
    this.#seen = actions.some(({ kind }) => kind === "append") ? null : new Set(actions.map(seenBy));
    this.initial = initial === anyValue ? anything : this.#stateOf(initial);
  }

  compile(action: Action): Compiled {
    const { kind } = action;
    const value = kind === "delete" ? nothing : this.#stateOf(action.value);
    const expected = kind === "compareAndSet" ? this.#stateOf(action.expected) : nothing;
    const response = resultOf(action);
    return { kind, value, expected, answer: response, isReadOnly: isReadOnly(action) };
  }

  /** The state after the action; `impossible` if the action would have had another result in this state. */
  step(state: State, { kind, value, expected, answer: response }: Compiled): State {
    switch (kind) {
      case "get":
        return state === value || state === anything ? value : impossible;
      case "put":
        return value;
      case "delete":
        if (state === anything || response === null) return nothing;
        return response === (state !== nothing) ? nothing : impossible;
      case "compareAndSet": {
        if (state === anything) return response === true ? value : anything;
        const applies = state === expected;
        if (response !== null && response !== applies) return impossible;
        return applies ? value : state;
      }
      case "append":
        return state === anything ? anything : this.#stateOf(this.#texts[state] + (this.#texts[value] ?? ""));
    }
  }

  #stateOf(value: Value): State {
    if (value === null) return nothing;
    if (this.#seen?.has(value) === false) return unseen;
    const known = this.#states.get(value);
    if (known !== undefined) return known;
    const state = this.#texts.push(value) - 1;
    this.#states.set(value, state);
    return state;
  }
}

/** The value on which the action's result depends. Null (no key) is always distinguished. */
function seenBy(action: Action): Value {
  if (action.kind === "get") return action.value;
  return action.kind === "compareAndSet" ? action.expected : null;
}

function resultOf(action: Action): boolean | null {
  if (action.kind === "delete") return action.deleted;
  return action.kind === "compareAndSet" ? action.applied : null;
}
