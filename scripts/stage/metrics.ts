/**
 * @module
 * Reads values and histograms from a node's Prometheus text, and computes quantiles between two scrapes.
 */

/** Cumulative counts by upper bound, in the unit of the metric, ascending; the last bound is Infinity. */
export type Histogram = ReadonlyMap<number, number>;

/** The value of a metric without labels; NaN if it is missing. Throws unless the status is 200. */
export async function readNumber(url: string, name: string): Promise<number> {
  const line = (await metricsOf(url)).split("\n").find((each) => each.startsWith(`${name} `));
  return Number(line?.slice(name.length + 1) ?? Number.NaN);
}

async function metricsOf(url: string): Promise<string> {
  const response = await fetch(`${url}/metrics`);
  if (response.status !== 200) throw new Error(`${url}/metrics returned ${response.status}`);
  return await response.text();
}

/** Sums over the label sets whose text matches `labels`. Throws unless the status is 200. */
export async function readHistogram(url: string, name: string, labels: RegExp = /(?:)/): Promise<Histogram> {
  const counts = new Map<number, number>();
  for (const line of (await metricsOf(url)).split("\n")) {
    if (!line.startsWith(`${name}_bucket{`) || !labels.test(line)) continue;
    const [, bound, count] = /le="([^"]+)"[^}]*\} (\S+)/.exec(line) ?? [];
    if (bound === undefined || count === undefined) continue;
    const upper = bound === "+Inf" ? Number.POSITIVE_INFINITY : Number(bound);
    counts.set(upper, (counts.get(upper) ?? 0) + Number(count));
  }
  return new Map([...counts].sort(([a], [b]) => a - b));
}

export interface Quantile {
  /** The number of observations between the two scrapes. */
  readonly count: number;
  /** The upper bound of the bucket that holds the quantile; NaN when nothing was added. */
  readonly upperBound: number;
}

export function quantileBetween(before: Histogram, after: Histogram, quantile: number): Quantile {
  const added = [...after].map(([bound, count]) => [bound, count - (before.get(bound) ?? 0)] as const);
  const count = added.at(-1)?.[1] ?? 0;
  if (count === 0) return { count, upperBound: Number.NaN };
  const found = added.find(([, cumulative]) => cumulative >= count * quantile);
  return { count, upperBound: found?.[0] ?? Number.POSITIVE_INFINITY };
}
