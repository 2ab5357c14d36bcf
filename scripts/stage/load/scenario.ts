/**
 * @module
 * Describes one measurement, independent of the load tool.
 */

/** `new`: a new key for each request. `cycle`: 10 000 keys in rotation. `none`: always the same path. */
export type KeyPattern = "new" | "cycle" | "none";

export interface Scenario {
  /** `http://host:port`. */
  readonly origin: string;
  readonly method: "GET" | "PUT";
  /** The part of the URL before the key's number. */
  readonly path: string;
  /** The part of the URL after the key's number. */
  readonly query: string;
  readonly keys: KeyPattern;
  /** Default `connections`. */
  readonly connections?: number;
  /** Empty for none. */
  readonly body: string;
}

export const cycleKeys = 10_000;

export interface Measurement {
  /** Responses with a status below 400. */
  readonly succeeded: number;
  readonly perSecond: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  /** Responses with a status of 400 or more, and failed connections. Any failure invalidates the measurement. */
  readonly failed: number;
}

/** Runs a scenario. `run` makes the keys of `new` differ between calls. */
export interface LoadTool {
  readonly name: string;
  measure(scenario: Scenario, run: number, seconds: number): Promise<Measurement>;
}

export const connections = 64;

/** The first key number of a run. The ranges of different runs do not overlap. */
export function firstKey(run: number): number {
  return run * 100_000_000;
}
