/**
 * @module
 * Rate-limits repeated log lines, so that a peer that is down for an hour is not logged every second.
 */

import type { LogFields, LogLevel } from "../../base/logger.ts";

export type WriteLogLine = (level: LogLevel, message: string, fields: LogFields) => void;

/** Bounds the number of tracked topics, which unidentified connections can create. */
const topicsMax = 256;

export class ThrottledLog {
  readonly #write: WriteLogLine;
  readonly #intervalMs: number;
  /** When each topic was last logged, oldest first. */
  readonly #loggedAtMs = new Map<string, number>();

  constructor(write: WriteLogLine, intervalMs: number) {
    this.#write = write;
    this.#intervalMs = intervalMs;
  }

  /**
   * Writes the line, unless one with the same topic (peer and reason) was written within the interval. Returns whether
   * it did.
   */
  write(level: LogLevel, topic: string, message: string, fields: LogFields): boolean {
    const nowMs = performance.now();
    const loggedAtMs = this.#loggedAtMs.get(topic);
    if (loggedAtMs !== undefined && nowMs - loggedAtMs < this.#intervalMs) return false;
    this.#loggedAtMs.delete(topic);
    this.#loggedAtMs.set(topic, nowMs);
    if (this.#loggedAtMs.size > topicsMax) {
      const oldest = this.#loggedAtMs.keys().next();
      if (oldest.done !== true) this.#loggedAtMs.delete(oldest.value);
    }
    this.#write(level, message, fields);
    return true;
  }

  /** Resets a topic after a recovery, so that its next line is written at once. */
  forget(topic: string): void {
    this.#loggedAtMs.delete(topic);
  }
}
