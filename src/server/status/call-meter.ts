/**
 * @module
 * The metrics of the port for etcd's clients. Labels come from fixed lists, never from a request.
 */

import { counter, type Family } from "./family.ts";
import { Durations, durationFamily } from "./meter.ts";

export class CallMeter {
  readonly #counts = new Map<string, Map<string, number>>();
  readonly #durations = new Map<string, Durations>();

  get families(): readonly Family[] {
    const calls = [...this.#counts].flatMap(([method, counts]) =>
      [...counts].map(([code, value]) => ({ labels: { method, code }, value })),
    );
    const durationHelp = "From request headers to response, for calls of etcd's API that are not streams";
    return [
      counter("balsa_etcd_requests_total", "Calls of etcd's API that have ended, by gRPC status", calls),
      durationFamily("balsa_etcd_request_seconds", durationHelp, "method", this.#durations),
    ];
  }

  count(method: string, code: string): void {
    const counts = this.#counts.getOrInsertComputed(method, () => new Map());
    counts.set(code, (counts.get(code) ?? 0) + 1);
  }

  record(method: string, milliseconds: number): void {
    const durations = this.#durations.getOrInsertComputed(method, () => new Durations());
    durations.add(milliseconds);
  }
}
