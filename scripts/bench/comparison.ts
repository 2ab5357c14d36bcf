/**
 * @module
 * Compares two builds from pairs of short measurements (slices).
 */

import type { Measurement } from "../stage/load/scenario.ts";
import { formatCount, median, renderTable } from "../stage/table.ts";
import { formatSpread, spreadOf } from "./spread.ts";

export interface Slice extends Measurement {
  /** CPU time of each node during the slice, leader first. NaN if the system does not report it. */
  readonly processorMs: readonly number[];
}

/** Each pair is a slice of this build and one of the other, measured one after the other. */
export interface ComparedSlices {
  readonly name: string;
  readonly pairs: readonly (readonly [Slice, Slice])[];
}

export interface Comparison {
  readonly text: string;
  /** True if no request failed and each median throughput ratio reaches the required minimum. */
  readonly holds: boolean;
}

export function renderComparison(compared: readonly ComparedSlices[], atLeast: number | undefined): Comparison {
  const rates = [["", "this, a second", "the other", "ratio", "half of the pairs", "p99 ms", "", "failed", ""]];
  const times = [["CPU time per response, µs", "leader", "followers", "all", "ratio"]];
  const tooLow: string[] = [];
  let failed = 0;
  for (const { name, pairs } of compared) {
    const [ours, theirs] = [pairs.map(([one]) => one), pairs.map(([, other]) => other)];
    const ratio = spreadOf(pairs.map(([one, other]) => one.perSecond / other.perSecond));
    if (atLeast !== undefined && !(ratio.median >= atLeast)) tooLow.push(name);
    const sides = [ours, theirs].map((slices) => ({
      perSecond: formatCount(median(slices.map((slice) => slice.perSecond))),
      p99Ms: median(slices.map((slice) => slice.p99Ms)).toFixed(2),
      failed: slices.reduce((sum, slice) => sum + slice.failed, 0),
    }));
    const { from, to } = ratio.middleHalf;
    failed += sides.reduce((sum, side) => sum + side.failed, 0);
    rates.push([
      name,
      ...sides.map((side) => side.perSecond),
      formatSpread(ratio),
      `${from.toFixed(2)}–${to.toFixed(2)}`,
      ...sides.map((side) => side.p99Ms),
      ...sides.map((side) => String(side.failed)),
    ]);
    const timeRatio = spreadOf(pairs.map(([one, other]) => microseconds([one]).all / microseconds([other]).all));
    times.push([`${name}: this`, ...timeCells(ours), formatSpread(timeRatio)]);
    times.push([`${" ".repeat(name.length)}  the other`, ...timeCells(theirs), ""]);
  }
  const explained =
    "  a ratio is this build to the other: median of the pairs (where it surely lies)\n" +
    "  good: a ratio of rates from 1.00, one of times up to 1.00; an interval that holds 1.00 shows no difference\n";
  const decision = atLeast === undefined ? "" : `  ${decisionOf(tooLow, atLeast)}\n`;
  const warning = failed === 0 ? "" : `  ${failed} requests failed: the figures say nothing\n`;
  const text = `${renderTable(rates)}\n${renderTable(times)}\n${explained}${warning}${decision}`;
  return { text, holds: tooLow.length === 0 && failed === 0 };
}

export function decisionOf(tooLow: readonly string[], atLeast: number): string {
  return tooLow.length === 0
    ? `each is at least ${atLeast} times as fast`
    : `less than ${atLeast} times as fast: ${tooLow.join("; ")}`;
}

function timeCells(slices: readonly Slice[]): readonly string[] {
  const { nodes, all } = microseconds(slices);
  const [leader = Number.NaN, ...followers] = nodes;
  const written = (value: number): string => (Number.isFinite(value) ? value.toFixed(0) : "?");
  return [written(leader), followers.map(written).join(", "), written(all)];
}

/** CPU time per response, for each node and in total. */
function microseconds(slices: readonly Slice[]): { readonly nodes: readonly number[]; readonly all: number } {
  const succeeded = slices.reduce((sum, slice) => sum + slice.succeeded, 0);
  const nodes = (slices[0]?.processorMs ?? []).map(
    (_, at) => (slices.reduce((sum, slice) => sum + (slice.processorMs[at] ?? Number.NaN), 0) * 1_000) / succeeded,
  );
  return { nodes, all: nodes.reduce((sum, node) => sum + node, 0) };
}
