/**
 * @module
 * What all parts of one simulated run share: time, randomness, the trace, coverage and the first violation.
 */

import type { Coverage } from "./coverage.ts";
import { Random } from "./random.ts";
import type { Schedule } from "./schedule.ts";
import type { FaultClass, Swarm } from "./swarm.ts";
import type { Trace } from "./trace.ts";

/** A violated invariant. */
export class Violation extends Error {
  readonly invariant: string;

  constructor(invariant: string, message: string) {
    super(`${invariant}: ${message}`);
    this.name = "Violation";
    this.invariant = invariant;
  }
}

export class World {
  readonly schedule: Schedule;
  readonly swarm: Swarm;
  readonly trace: Trace;
  readonly coverage: Coverage;
  /** The numbers of the faults to skip. */
  readonly #skipped: ReadonlySet<number>;
  /** Whether faults are being injected. */
  isFaultPhase = false;
  /** All pauses, stalls and delays end by this time. */
  disruptedUntil = 0;
  /** Whether promises may need to run before the next event. */
  needsDrain = false;
  readonly #streams = new Map<string, Random>();
  #faults = 0;
  /** The number of append rejections that leaders have received, by `machine>member`. */
  readonly rejections: Map<string, number> = new Map();
  violation: Violation | null = null;
  readonly faultLines: { readonly number: number; readonly line: string }[] = [];

  constructor(
    swarm: Swarm,
    parts: { readonly schedule: Schedule; readonly trace: Trace; readonly coverage: Coverage },
    skipped: ReadonlySet<number>,
  ) {
    this.swarm = swarm;
    this.schedule = parts.schedule;
    this.trace = parts.trace;
    this.coverage = parts.coverage;
    this.#skipped = skipped;
  }

  get now(): number {
    return this.schedule.now;
  }

  random(stream: string): Random {
    const known = this.#streams.get(stream);
    if (known !== undefined) return known;
    const created = new Random(this.swarm.seed, stream);
    this.#streams.set(stream, created);
    return created;
  }

  /** The rate of an enabled class during the fault phase; otherwise 0. */
  rate(name: FaultClass): number {
    return this.isFaultPhase ? (this.swarm.faults.get(name) ?? 0) : 0;
  }

  /** Draws whether the class hits one operation, using its rate as a probability. */
  hits(name: FaultClass): boolean {
    const rate = this.rate(name);
    return rate > 0 && this.random(name).chance(rate);
  }

  /** Numbers, records and injects one fault, unless it is skipped. */
  fault(name: FaultClass, node: string, names: string, numbers: readonly number[], inject: () => void): void {
    this.#faults += 1;
    if (this.#skipped.has(this.#faults)) return;
    this.coverage.fault(name);
    const [one = 0, two = 0] = numbers;
    this.trace.note(`fault ${name}`, node, `number ${names}`.trim(), this.#faults, one, two);
    const time = (this.now / 1e6).toFixed(3);
    const details =
      names === ""
        ? ""
        : ` ${names
            .split(" ")
            .map((word, at) => `${word} ${numbers[at] ?? 0}`)
            .join(", ")}`;
    this.faultLines.push({ number: this.#faults, line: `${time} s ${name} ${node}${details}` });
    inject();
  }

  check(holds: boolean, invariant: string, message: () => string): void {
    if (!holds) throw new Violation(invariant, message());
  }

  /** Ends the run before its next event. */
  report(violation: Violation): void {
    this.violation ??= violation;
  }

  requestDrain(): void {
    this.needsDrain = true;
  }
}
