/**
 * @module
 * Turns successive scrapes of `/metrics` into the points of the charts.
 */

import { bucketsOf, type Metrics, quantileBetween, type ScrapedSample, sumOf } from "./prometheus.ts";

export interface Scrape {
  readonly atMs: number;
  readonly metrics: Metrics;
}

export type SeriesField =
  | `${"reads" | "writes" | "errors"}PerSecond`
  | `${"latency" | "sync"}${"P50" | "P99"}Ms`
  | `${"state" | "log" | "available"}Bytes`;

/** A missing or null field is a gap in its chart. */
export type ChartPoint = { readonly atMs: number } & Readonly<Partial<Record<SeriesField, number | null>>>;

export const windowMs = 300_000;
/** Scrapes that are further apart than this are not joined: the tab was hidden, or the node was away. */
const gapMs = 10_000;

/** Probes, watches and the console's own polls are left out. */
const isRead = ({ kind = "" }: ScrapedSample["labels"]): boolean =>
  ["staleRead", "read", "list", "cache"].includes(kind);
const isWrite = ({ kind }: ScrapedSample["labels"]): boolean => kind === "write";

/** Appends the point of a scrape, and drops those that have left the window. */
export function withScrape(points: readonly ChartPoint[], before: Scrape | undefined, after: Scrape): ChartPoint[] {
  const { atMs, metrics } = after;
  const kept = points.filter((point) => point.atMs >= atMs - windowMs && point.atMs < atMs);
  const gauges = {
    atMs,
    stateBytes: sumOf(metrics, "balsa_state_bytes"),
    logBytes: sumOf(metrics, "balsa_log_bytes"),
    availableBytes: sumOf(metrics, "balsa_disk_available_bytes"),
  };
  if (before !== undefined && isContinuous(before, after)) return [...kept, { ...gauges, ...changesOf(before, after) }];
  return kept.length === 0 ? [gauges] : [...kept, { atMs: atMs - 1 }, gauges];
}

/** A restart resets all counters. The console's own requests are counted, so their number only grows otherwise. */
function isContinuous(before: Scrape, after: Scrape): boolean {
  const passedMs = after.atMs - before.atMs;
  const hasShrunk = (name: string): boolean => (sumOf(after.metrics, name) ?? 0) < (sumOf(before.metrics, name) ?? 0);
  return passedMs > 0 && passedMs <= gapMs && !["balsa_http_requests_total", "balsa_log_syncs_total"].some(hasShrunk);
}

function changesOf(before: Scrape, after: Scrape): Omit<ChartPoint, "atMs"> {
  const rate = (name: string, filter: (labels: ScrapedSample["labels"]) => boolean): number => {
    const increase = (sumOf(after.metrics, name, filter) ?? 0) - (sumOf(before.metrics, name, filter) ?? 0);
    return (Math.max(0, increase) * 1_000) / (after.atMs - before.atMs);
  };
  const quantilesMs = (name: string, filter?: (labels: ScrapedSample["labels"]) => boolean): (number | null)[] => {
    const from = bucketsOf(before.metrics, name, filter);
    const to = bucketsOf(after.metrics, name, filter);
    return [0.5, 0.99].map((quantile) => {
      const seconds = quantileBetween(from, to, quantile);
      return seconds === null ? null : seconds * 1_000;
    });
  };
  const requests = "balsa_http_request_seconds";
  const [latencyP50Ms = null, latencyP99Ms = null] = quantilesMs(requests, (it) => isRead(it) || isWrite(it));
  const [syncP50Ms = null, syncP99Ms = null] = quantilesMs("balsa_log_sync_seconds");
  return {
    readsPerSecond: rate(`${requests}_count`, isRead) + rate("balsa_memory_reads_total", () => true),
    writesPerSecond: rate(`${requests}_count`, isWrite),
    errorsPerSecond: rate("balsa_http_requests_total", ({ status }) => status === "5xx"),
    latencyP50Ms,
    latencyP99Ms,
    syncP50Ms,
    syncP99Ms,
  };
}
