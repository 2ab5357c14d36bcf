/**
 * @module
 * Rate-limits repeated log lines, so that a peer that is down for an hour is not logged every second.
 */

export type LogLevel = "debug" | "info" | "warn" | "error";

export interface LinkLogFields {
  readonly [name: string]: string | number | boolean | null;
}

export type WriteLogLine = (level: LogLevel, message: string, fields: LinkLogFields) => void;

/** Bounds the number of tracked topics, which unidentified connections can create. */
const topicsMax = 256;

export class QuietLog {
  readonly #write: WriteLogLine;
  readonly #intervalMs: number;
  /** When each topic was last logged, oldest first. */
  readonly #spokenAtMs = new Map<string, number>();

  constructor(write: WriteLogLine, intervalMs: number) {
    this.#write = write;
    this.#intervalMs = intervalMs;
  }

  /**
   * Writes the line, unless one with the same topic (peer and reason) was written within the interval. Returns whether
   * it did.
   */
  say(level: LogLevel, topic: string, message: string, fields: LinkLogFields): boolean {
    const nowMs = performance.now();
    const spokenAtMs = this.#spokenAtMs.get(topic);
    if (spokenAtMs !== undefined && nowMs - spokenAtMs < this.#intervalMs) return false;
    this.#spokenAtMs.delete(topic);
    this.#spokenAtMs.set(topic, nowMs);
    if (this.#spokenAtMs.size > topicsMax) {
      const oldest = this.#spokenAtMs.keys().next();
      if (oldest.done !== true) this.#spokenAtMs.delete(oldest.value);
    }
    this.#write(level, message, fields);
    return true;
  }

  /** Resets a topic after a recovery, so that its next line is written at once. */
  forget(topic: string): void {
    this.#spokenAtMs.delete(topic);
  }
}
