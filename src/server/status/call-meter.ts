/**
 * @module
 * The metrics of the port for etcd's clients. Labels come from fixed lists, never from a request.
 */

import { type Family, histogramSamples, type Sample } from "./family.ts";
import { addDuration, type Durations, durationBoundsMs, noDurations } from "./meter.ts";

const boundsSeconds = durationBoundsMs.map((bound) => bound / 1000);

export class CallMeter {
  readonly #counts = new Map<string, Map<string, number>>();
  readonly #durations = new Map<string, Durations>();

  readonly families: readonly Family[] = [
    {
      name: "balsa_etcd_requests_total",
      help: "Calls of etcd's API that have ended, by gRPC status",
      type: "counter",
      collect: (): Sample[] =>
        [...this.#counts].flatMap(([method, counts]) =>
          [...counts].map(([code, value]) => ({ labels: { method, code }, value })),
        ),
    },
    {
      name: "balsa_etcd_request_seconds",
      help: "From request headers to response, for calls of etcd's API that are not streams",
      type: "histogram",
      collect: (): Sample[] =>
        [...this.#durations].flatMap(([method, { counts, sumMs }]) =>
          histogramSamples("balsa_etcd_request_seconds", { method }, boundsSeconds, counts, sumMs / 1000),
        ),
    },
  ];

  count(method: string, code: string): void {
    const counts = this.#counts.get(method) ?? new Map<string, number>();
    this.#counts.set(method, counts.set(code, (counts.get(code) ?? 0) + 1));
  }

  record(method: string, milliseconds: number): void {
    const durations = this.#durations.get(method) ?? noDurations();
    this.#durations.set(method, durations);
    addDuration(durations, milliseconds);
  }
}
