/**
 * @module
 * An experiment tests one claim of docs/guarantees.md on real processes.
 */

import type { VerifyResult } from "../stage/load/load-protocol.ts";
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
  /** How long faults are injected. */
  readonly seconds?: number;
  /** How many keys there are. */
  readonly keys?: number;
}

export interface Experiment {
  readonly name: string;
  /** The sentence of docs/guarantees.md that it shows. */
  readonly claim: string;
  /** What it does, in a sentence or two. */
  readonly does: string;
  run(stage: Stage, options: RunOptions): Promise<readonly Check[]>;
}

export function check(what: string, wanted: string, measured: string, holds: boolean): Check {
  return { what, wanted, measured, holds };
}

/** Checks that a duration is at most `msMax`. */
export function withinMs(what: string, msMax: number, measuredMs: number): Check {
  return check(what, `<= ${formatMs(msMax)}`, formatMs(measuredMs), measuredMs <= msMax);
}

/** Nothing acknowledged may be missing, on any node. */
export function lossChecks(verdicts: readonly VerifyResult[], names: readonly string[]): readonly Check[] {
  return verdicts.map((decision, at) => ({
    what: `acknowledged writes wrong or missing on ${names[at] ?? decision.url}`,
    wanted: "0",
    measured: `${decision.wrong} of ${formatCount(decision.checked)}${decision.example === null ? "" : ` (${decision.example})`}`,
    holds: decision.wrong === 0 && decision.checked > 0,
  }));
}
