/**
 * @module
 * Nonparametric statistics for repeated measurements of one ratio.
 */

import { median } from "../stage/table.ts";

/** Both ends inclusive. */
export interface Interval {
  readonly from: number;
  readonly to: number;
}

export interface Spread {
  readonly median: number;
  /**
   * The 95 % confidence interval of the median. For five values or fewer it is their range, which has less confidence.
   */
  readonly confidenceInterval: Interval;
  /** The interquartile range. */
  readonly middleHalf: Interval;
}

const significanceLevel = 0.05;

/** All NaN for an empty list. Accepts at most 1 000 values; with more, the probabilities underflow. */
export function spreadOf(values: readonly number[]): Spread {
  const sorted = [...values].sort((a, b) => a - b);
  const left = trimCount(sorted.length);
  return {
    median: median(sorted),
    confidenceInterval: { from: sorted[left] ?? Number.NaN, to: sorted[sorted.length - 1 - left] ?? Number.NaN },
    middleHalf: { from: quantile(sorted, 0.25), to: quantile(sorted, 0.75) },
  };
}

/** `1.02 (0.98–1.05)`: the median and its confidence interval. */
export function formatSpread({ median: middle, confidenceInterval: { from, to } }: Spread): string {
  return `${middle.toFixed(2)} (${from.toFixed(2)}–${to.toFixed(2)})`;
}

/**
 * How many of `count` sorted values can be trimmed from each end so that the rest is a confidence interval of the
 * median. Each value is below the median with probability 1/2, so this follows from the binomial distribution.
 */
function trimCount(count: number): number {
  let exactly = 0.5 ** count;
  let atMost = exactly;
  for (let left = 0; ; left++) {
    exactly *= (count - left) / (left + 1);
    atMost += exactly;
    if (2 * atMost > significanceLevel) return left;
  }
}

/** Interpolates linearly between two values. */
function quantile(sorted: readonly number[], share: number): number {
  const position = (sorted.length - 1) * share;
  const [below, above] = [sorted[Math.floor(position)] ?? Number.NaN, sorted[Math.ceil(position)] ?? Number.NaN];
  return below + (above - below) * (position - Math.floor(position));
}
