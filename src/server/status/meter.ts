/**
 * @module
 * Request counters and latencies, cheap enough for every request: numbers in arrays, no labels.
 */

import { type Family, histogramSamples } from "./family.ts";

const requestKinds = [
  "staleRead",
  "read",
  "list",
  "write",
  "watch",
  "cluster",
  "observe",
  "backup",
  "cache",
  "other",
] as const;
export type RequestKind = (typeof requestKinds)[number];

export const countedMethods = ["GET", "HEAD", "PUT", "POST", "PATCH", "DELETE", "other"] as const;

/** Upper bounds in milliseconds, inclusive. */
const durationBoundsMs: readonly number[] = [
  0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 25, 50, 100, 250, 500, 1000, 2500, 5000, 10_000, 30_000, 60_000,
];

const statusClasses = 5;

/** Counts by bucket (the last: above all bounds) and their sum. */
export class Durations {
  readonly counts: number[] = zeroes(durationBoundsMs.length + 1);
  sumMs = 0;

  add(milliseconds: number): void {
    let bucket = 0;
    while (bucket < durationBoundsMs.length && (durationBoundsMs[bucket] ?? 0) < milliseconds) bucket++;
    this.counts[bucket] = (this.counts[bucket] ?? 0) + 1;
    this.sumMs += milliseconds;
  }
}

/** A histogram in seconds, with one series for each value of `label`. */
export function durationFamily(
  name: string,
  help: string,
  label: string,
  series: Iterable<[string, Durations]>,
): Family {
  const bounds = durationBoundsMs.map((bound) => bound / 1000);
  const samples = [...series].flatMap(([value, { counts, sumMs }]) =>
    histogramSamples(name, { [label]: value }, bounds, counts, sumMs / 1000),
  );
  return { name, help, type: "histogram", samples };
}

export class Meter {
  /** Response counts by method and status class (1xx to 5xx), in rows of five. */
  readonly responses: number[] = zeroes(countedMethods.length * statusClasses);
  readonly durations: ReadonlyMap<RequestKind, Durations> = new Map(
    requestKinds.map((kind) => [kind, new Durations()]),
  );

  count(method: string, status: number): void {
    const row = methodRow(method) * statusClasses;
    const cell = row + Math.floor(status / 100) - 1;
    this.responses[cell] = (this.responses[cell] ?? 0) + 1;
  }

  record(kind: RequestKind, milliseconds: number): void {
    this.durations.get(kind)?.add(milliseconds);
  }

  responsesOf(method: (typeof countedMethods)[number], statusClass: 1 | 2 | 3 | 4 | 5): number {
    return this.responses[countedMethods.indexOf(method) * statusClasses + statusClass - 1] ?? 0;
  }
}

function methodRow(method: string): number {
  const row = (countedMethods as readonly string[]).indexOf(method);
  return row === -1 ? countedMethods.indexOf("other") : row;
}

function zeroes(length: number): number[] {
  return Array.from({ length }, () => 0);
}
