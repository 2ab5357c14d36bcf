/**
 * @module
 * The options and messages between an experiment and its load thread.
 */

/** Times are milliseconds of `now()`, the same clock in every thread of the process. */
export interface LoadOptions {
  readonly urls: readonly string[];
  /** The number of writers. Each writes new keys sequentially on its own connection. */
  readonly writers: number;
  /** The number of readers. Each reads acknowledged keys in a closed loop. Default: 0. */
  readonly readers?: number;
  readonly prefix: string;
  /** A writer's pause after each write. Default: 0. */
  readonly writePauseMs?: number;
}

export interface Progress {
  readonly kind: "progress";
  /** When the newest acknowledged write had been sent. */
  readonly newestSentAt: number;
}

/** The results of the load. Every key is written once, so an acknowledged key has one correct value. */
export interface LoadReport {
  readonly kind: "report";
  readonly prefix: string;
  /** Names of the acknowledged keys: writer and sequence, in two arrays of one length. */
  readonly writer: Uint32Array;
  readonly sequence: Uint32Array;
  /** When each acknowledged write was sent, and when its response arrived. */
  readonly sentAt: Float64Array;
  readonly ackedAt: Float64Array;
  /** Writes that were certainly not applied: the node reported that, or the connection was refused. */
  readonly rejected: number;
  /** Writes that timed out or lost their connection, and may have been applied. */
  readonly unknown: number;
  readonly reads: number;
  readonly readsFailed: number;
}

export type FromLoad = Progress | LoadReport;

const valueBytes = 256;

export function keyOf(prefix: string, writer: number, sequence: number): string {
  return `${prefix}-${writer}-${sequence}`;
}

/** Unique to the key, 256 bytes. */
export function valueOf(key: string): string {
  return `${key}:`.padEnd(valueBytes, key);
}

export function now(): number {
  return performance.timeOrigin + performance.now();
}
