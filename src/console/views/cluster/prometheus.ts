/**
 * @module
 * Parses Prometheus' text format, and estimates quantiles from histograms.
 */

export interface ScrapedSample {
  readonly labels: Readonly<Record<string, string>>;
  readonly value: number;
}

/** Samples by name. */
export type Metrics = ReadonlyMap<string, readonly ScrapedSample[]>;

/** Cumulative counts by upper bound. */
export type Buckets = ReadonlyMap<number, number>;

const samplePattern = /^([a-z_:][\w:]*)(?:\{(.*)\})? +(\S+)(?: +-?\d+)?\s*$/i;
const labelPattern = /(\w+)="((?:[^"\\]|\\.)*)"/g;

/** Skips comments, and lines that are not samples. */
export function parseMetrics(text: string): Metrics {
  const metrics = new Map<string, ScrapedSample[]>();
  for (const line of text.split("\n")) {
    const [, name, labelText = "", valueText = ""] = samplePattern.exec(line) ?? [];
    const value = parseNumber(valueText);
    if (name === undefined || Number.isNaN(value)) continue;
    const labels = [...labelText.matchAll(labelPattern)].map(([, label = "", quoted = ""]): [string, string] => [
      label,
      quoted.replaceAll(/\\(.)/g, (_, escaped: string) => (escaped === "n" ? "\n" : escaped)),
    ]);
    const samples = metrics.get(name) ?? [];
    samples.push({ labels: Object.fromEntries(labels), value });
    metrics.set(name, samples);
  }
  return metrics;
}

function parseNumber(text: string): number {
  return Number(text.replace(/Inf$/, "Infinity"));
}

type Filter = (labels: ScrapedSample["labels"]) => boolean;

/** The sum of a metric's samples; null if the node does not have the metric. */
export function sumOf(metrics: Metrics, name: string, filter: Filter = () => true): number | null {
  return metrics.get(name)?.reduce((sum, { labels, value }) => (filter(labels) ? sum + value : sum), 0) ?? null;
}

/** Adds up the histograms of that name which pass the filter. */
export function bucketsOf(metrics: Metrics, name: string, filter: Filter = () => true): Buckets {
  const buckets = new Map<number, number>();
  for (const { labels, value } of metrics.get(`${name}_bucket`) ?? []) {
    const bound = parseNumber(labels["le"] ?? "+Inf");
    if (filter(labels)) buckets.set(bound, (buckets.get(bound) ?? 0) + value);
  }
  return buckets;
}

/** The quantile of what was observed between two scrapes, like `histogram_quantile`; null if nothing was. */
export function quantileBetween(before: Buckets, after: Buckets, quantile: number): number | null {
  const counts = [...after].map(([bound, count]) => ({ bound, count: count - (before.get(bound) ?? 0) }));
  counts.sort((a, b) => a.bound - b.bound);
  const rank = quantile * (counts.at(-1)?.count ?? 0);
  if (rank <= 0) return null;
  let lower = { bound: 0, count: 0 };
  for (const upper of counts) {
    if (upper.count >= rank && Number.isFinite(upper.bound))
      return lower.bound + ((upper.bound - lower.bound) * (rank - lower.count)) / (upper.count - lower.count);
    if (Number.isFinite(upper.bound)) lower = upper;
  }
  return lower.bound;
}
