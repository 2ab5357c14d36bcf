/**
 * @module
 * Searches for a linearization of one key's operations (Wing & Gong 1993, with the memoization of Lowe 2017).
 *
 * A configuration is the set of operations linearized so far, and the resulting state. Five rules prune the search
 * without changing its result:
 *
 * 1. A read-only operation is linearized as soon as its result matches.
 * 2. An operation of unknown outcome is not linearized where it would change nothing.
 * 3. Nor is it linearized before an equal operation that started earlier.
 * 4. The search ends when all completed operations are linearized.
 * 5. A configuration is dropped if another has the same completed operations and state, and a subset of its unknown
 *    ones.
 */

import { DoneSet } from "./done-set.ts";
import { isUnknown, type Operation } from "./operation.ts";
import { type Compiled, type Initial, impossible, Register, type State } from "./register.ts";

export type Finding = "order" | "no order" | "not yet";

interface Step {
  readonly operation: Operation;
  readonly compiled: Compiled;
}

/** A configuration, the path to it, and the candidates that are still to be tried. */
interface Frame {
  /** Positions of the completed operations that are linearized. */
  readonly done: DoneSet;
  readonly doneCount: number;
  /** One bit for each linearized operation of unknown outcome. */
  readonly used: bigint;
  readonly state: State;
  readonly before: Frame | undefined;
  /** The operations linearized since the previous frame. */
  readonly linearized: readonly Operation[];
  /** Positions of completed operations. Those of unknown outcome are numbered after them. */
  readonly candidates: readonly number[];
  next: number;
}

/** A resumable search: `advance` continues where the last call stopped. */
export class Search {
  readonly #register: Register;
  /** Completed operations. Sorted by start time, like `#unknown`. */
  readonly #completed: readonly Step[];
  readonly #unknown: readonly Step[];
  /** For each unknown operation, the position of the latest equal one that started before it; -1 if there is none. */
  readonly #equalBefore: readonly number[];
  /** By state and completed operations: the sets of unknown operations used. No set is a subset of another. */
  readonly #seen = new Map<string, bigint[]>();
  readonly #path: Frame[] = [];
  #finding: Finding = "not yet";
  #configurations = 0;
  #deepest: Frame | undefined;

  constructor(operations: readonly Operation[], initial: Initial) {
    const register = new Register(
      initial,
      operations.map(({ action }) => action),
    );
    this.#register = register;
    const steps = operations.map((operation) => ({ operation, compiled: register.compile(operation.action) }));
    steps.sort((a, b) => a.operation.from - b.operation.from);
    this.#completed = steps.filter(({ operation }) => !isUnknown(operation));
    // A read-only operation of unknown outcome constrains nothing.
    this.#unknown = steps.filter(({ operation, compiled }) => isUnknown(operation) && !compiled.isReadOnly);
    const names = this.#unknown.map(({ compiled }) => `${compiled.kind} ${compiled.expected} ${compiled.value}`);
    this.#equalBefore = names.map((name, at) => names.slice(0, at).lastIndexOf(name));
    this.#enter(undefined, { done: DoneSet.empty, used: 0n, state: register.initial, linearized: [] });
  }

  get finding(): Finding {
    return this.#finding;
  }

  /** The number of distinct configurations explored so far. */
  get configurations(): number {
    return this.#configurations;
  }

  /** The longest partial linearization, counted in completed operations. It is complete once the search succeeds. */
  get longestOrder(): readonly Operation[] {
    const segments: (readonly Operation[])[] = [];
    for (let frame = this.#deepest; frame !== undefined; frame = frame.before) segments.push(frame.linearized);
    return segments.reverse().flat();
  }

  /** Continues until there is a result, or until `configurationsMax` configurations have been explored in total. */
  advance(configurationsMax: number): Finding {
    while (this.#finding === "not yet" && this.#configurations < configurationsMax) {
      const frame = this.#path[this.#path.length - 1];
      if (frame === undefined) this.#finding = "no order";
      else this.#tryNext(frame);
    }
    return this.#finding;
  }

  #tryNext(frame: Frame): void {
    const candidate = frame.candidates[frame.next];
    if (candidate === undefined) {
      this.#path.pop();
      return;
    }
    frame.next += 1;
    const step = this.#completed[candidate] ?? this.#unknown[candidate - this.#completed.length];
    if (step === undefined) return;
    const state = this.#register.step(frame.state, step.compiled);
    if (state === impossible) return;
    const linearized = [step.operation];
    if (candidate < this.#completed.length) {
      this.#enter(frame, { done: frame.done.with([candidate]), used: frame.used, state, linearized });
    } else if (state !== frame.state) {
      const used = frame.used | (1n << BigInt(candidate - this.#completed.length));
      this.#enter(frame, { done: frame.done, used, state, linearized });
    }
  }

  /** Linearizes all reads that match, then pushes the configuration unless it or a better one was already seen. */
  #enter(before: Frame | undefined, reached: Pick<Frame, "done" | "used" | "state" | "linearized">): void {
    const { used, state } = reached;
    const linearized = [...reached.linearized];
    let done = reached.done;
    for (;;) {
      const reads = this.#window(done).filter((at) => this.#isMatchingRead(at, state));
      if (reads.length === 0) break;
      done = done.with(reads);
      linearized.push(...reads.map((at) => this.#stepAt(at).operation));
    }
    if (!this.#isNew(`${state} ${done.key}`, used)) return;
    this.#configurations += 1;
    const doneCount = (before?.doneCount ?? 0) + linearized.filter((operation) => !isUnknown(operation)).length;
    const candidates = this.#candidates(done, used);
    const frame: Frame = { done, doneCount, used, state, before, linearized, candidates, next: 0 };
    this.#path.push(frame);
    if (this.#deepest === undefined || doneCount > this.#deepest.doneCount) this.#deepest = frame;
    if (doneCount === this.#completed.length) this.#finding = "order";
  }

  /** The completed operations that may come next: not linearized, and started before any other such operation ended. */
  #window(done: DoneSet): readonly number[] {
    const window: number[] = [];
    let endsFirst = Number.POSITIVE_INFINITY;
    for (let at = done.first; at < this.#completed.length; at++) {
      if (done.has(at)) continue;
      const { operation } = this.#stepAt(at);
      if (operation.from > endsFirst) break;
      window.push(at);
      endsFirst = Math.min(endsFirst, operation.to);
    }
    return window;
  }

  /** Sorted by end time, with unknown operations last, so that the likeliest order is tried first. */
  #candidates(done: DoneSet, used: bigint): readonly number[] {
    const window = [...this.#window(done)];
    const endsFirst = Math.min(...window.map((at) => this.#stepAt(at).operation.to));
    window.sort((a, b) => this.#stepAt(a).operation.to - this.#stepAt(b).operation.to);
    for (const [at, { operation }] of this.#unknown.entries()) {
      if (operation.from > endsFirst) break;
      if (!isUsed(used, at) && this.#isNextOfEquals(at, used)) window.push(this.#completed.length + at);
    }
    return window;
  }

  #isNextOfEquals(at: number, used: bigint): boolean {
    const before = this.#equalBefore[at] ?? -1;
    return before === -1 || isUsed(used, before);
  }

  #isMatchingRead(at: number, state: State): boolean {
    const { compiled } = this.#stepAt(at);
    return compiled.isReadOnly && this.#register.step(state, compiled) === state;
  }

  #isNew(key: string, used: bigint): boolean {
    const sets = this.#seen.get(key);
    if (sets === undefined) {
      this.#seen.set(key, [used]);
      return true;
    }
    if (sets.some((set) => (set & used) === set)) return false;
    const kept = sets.filter((set) => (set & used) !== used);
    kept.push(used);
    this.#seen.set(key, kept);
    return true;
  }

  #stepAt(at: number): Step {
    const step = this.#completed[at];
    if (step === undefined) throw new RangeError(`there is no operation ${at} of ${this.#completed.length}`);
    return step;
  }
}

function isUsed(used: bigint, at: number): boolean {
  return (used & (1n << BigInt(at))) !== 0n;
}
