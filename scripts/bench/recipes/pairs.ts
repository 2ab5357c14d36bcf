/**
 * @module
 * Compares variants of a load in many short slices. They take turns, so that changes in the machine's speed affect all.
 */

import type { LogProgress } from "../../stage/progress-log.ts";
import { formatCount, median } from "../../stage/table.ts";
import { markdown } from "../report.ts";
import { processorMsOf } from "../settle.ts";
import { formatSpread, type Spread, spreadOf } from "../spread.ts";

const warmUpsMax = 3;

interface Slice {
  readonly perSecond: number;
  /** Of the nodes and the client. */
  readonly processorMs: number;
  /** The CPU time of the nodes alone. */
  readonly nodesMs: number;
}

type SlicesByLoad = ReadonlyMap<string, readonly Slice[]>;

export interface Row {
  readonly title: string;
  readonly slices: readonly Slice[];
  readonly baseline: readonly Slice[];
}

/** Measures one slice. */
export type Measure = (load: string, operations: number, run: () => Promise<unknown>) => Promise<void>;

export interface Variant {
  readonly pids: readonly number[];
  /** Measures one slice of each load. */
  turn(measure: Measure): Promise<void>;
}

/** Returns the slices of each variant, by load. */
export async function alternate(
  variants: readonly Variant[],
  pairs: number,
  log: LogProgress,
): Promise<SlicesByLoad[]> {
  const sides = variants.map((variant) => ({ variant, slices: new Map<string, Slice[]>() }));
  for (let pair = -Math.min(warmUpsMax, pairs); pair < pairs; pair++) {
    log(pair < 0 ? "warming up" : `pair ${pair + 1} of ${pairs}`);
    for (const { variant, slices } of pair % 2 === 0 ? sides : sides.toReversed()) {
      await variant.turn(async (load, operations, run) => {
        const [clientUsedMs, nodesUsedMs] = [processorMsOf([process.pid]), processorMsOf(variant.pids)];
        const startMs = performance.now();
        await run();
        const ms = performance.now() - startMs;
        const nodesMs = processorMsOf(variant.pids) - nodesUsedMs;
        const processorMs = nodesMs + processorMsOf([process.pid]) - clientUsedMs;
        const slice = { perSecond: (operations * 1_000) / ms, processorMs, nodesMs };
        if (pair >= 0) slices.set(load, [...(slices.get(load) ?? []), slice]);
      });
    }
  }
  return sides.map(({ slices }) => slices);
}

/** One row for each load of a variant. */
export function rowsOf(title: string, one: SlicesByLoad | undefined, baseline: SlicesByLoad | undefined): Row[] {
  return [...(one ?? [])].map(([load, slices]) => ({
    title: `${load}: ${title}`,
    slices,
    baseline: baseline?.get(load) ?? [],
  }));
}

export function ratioOf({ slices, baseline }: Row, figure: keyof Slice): Spread {
  return spreadOf(slices.map((slice, at) => slice[figure] / (baseline[at]?.[figure] ?? Number.NaN)));
}

export function renderRows(baselineName: string, rows: readonly Row[]): string {
  const rateOf = (slices: readonly Slice[]): string => formatCount(median(slices.map(({ perSecond }) => perSecond)));
  const cells = rows.map((row) => [
    row.title,
    rateOf(row.slices),
    rateOf(row.baseline),
    formatSpread(ratioOf(row, "perSecond")),
    formatSpread(ratioOf(row, "processorMs")),
  ]);
  const table = markdown([["", "a second", baselineName, "ratio of rates", "ratio of CPU time"], ...cells]);
  return `${table}\nA ratio is the median of ${rows[0]?.slices.length} pairs, with its 95 % confidence interval.\n`;
}
