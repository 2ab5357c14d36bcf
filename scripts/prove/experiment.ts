/**
 * @module
 * An experiment tests one claim of docs/reference/guarantees.md on real processes.
 */

import type { Stage } from "../stage/stage.ts";
import { formatCount, formatMs } from "../stage/table.ts";

/** One part of a claim, with its expected and measured result. */
export interface Check {
  readonly what: string;
  readonly wanted: string;
  readonly measured: string;
  readonly holds: boolean;
}

/** Command-line options. An experiment ignores those that it does not use. */
export interface RunOptions {
  /** How long faults are injected, memory is observed, or a long step takes. */
  readonly seconds?: number;
  /** How many keys there are. */
  readonly keys?: number;
  /** How often every instance is replaced, or every key is written. */
  readonly rounds?: number;
  /** The memory of a container. */
  readonly mebibytes?: number;
}

export interface Experiment {
  readonly name: string;
  /** The sentence of docs/reference/guarantees.md that it shows. */
  readonly claim: string;
  /** What it does, in a sentence or two. */
  readonly does: string;
  run(stage: Stage, options: RunOptions): Promise<readonly Check[]>;
  /** The parts of `run` that can also run alone, as `NAME:PART`. */
  readonly parts?: readonly Experiment[];
}

export function check(what: string, wanted: string, measured: string, holds: boolean): Check {
  return { what, wanted, measured, holds };
}

/** Checks that a duration is at most `msMax`. */
export function withinMs(what: string, msMax: number, measuredMs: number): Check {
  return check(what, `<= ${formatMs(msMax)}`, formatMs(measuredMs), measuredMs <= msMax);
}

/** Reports a figure that has no limit. */
export function note(what: string, measured: string): Check {
  return check(what, "", measured, true);
}

export function same(what: string, wanted: string, measured: string): Check {
  return check(what, wanted, measured, wanted === measured);
}

/** Checks that `count` is 0. */
export function none(what: string, count: number, example: string | null = null): Check {
  return check(what, "0", example === null ? String(count) : `${count} (${example})`, count === 0);
}

/** Checks that `count` is 0, and that `total` is not. */
export function noneOf(what: string, count: number, total: number, example: string | null = null): Check {
  const measured = `${count} of ${formatCount(total)}${example === null ? "" : ` (${example})`}`;
  return check(what, "0", measured, count === 0 && total > 0);
}

export function atMost(what: string, limit: number, measured: number, unit = ""): Check {
  return check(what, `<= ${formatCount(limit)}${unit}`, `${formatCount(measured)}${unit}`, measured <= limit);
}

export function atLeast(what: string, limit: number, measured: number): Check {
  return check(what, `>= ${formatCount(limit)}`, formatCount(measured), measured >= limit);
}
