/**
 * @module
 * How long the upload of a periodic backup may take before it is repeated. On a thin link a repeat only takes bandwidth
 * from the first request, so the limit follows the last upload that has succeeded.
 */

import { silenceMsOf } from "../attempts.ts";
import type { BackupStore } from "../options.ts";

/** A smaller upload counts as this size, because its time shows the link's latency, and not its bandwidth. */
const bytesMin = 128 * 2 ** 10;
/** The limit is at most a minute per started MiB, so that a stall does not disable the repeat of the next upload. */
const stretchMax = 12;

/** Registered, because the store may come from another copy of this module, by `balsa/s3`. */
export const resetPace: unique symbol = Symbol.for("balsa.reset-upload-pace");

export interface PacedStore extends BackupStore {
  /** Makes the next upload repeat as soon as a process's first. Only a bucket's store has it. */
  readonly [resetPace]?: () => void;
}

export class UploadPace {
  #msPerByte = 0;

  /** `ms` is the time of the request that has succeeded, without the wait for an earlier one. */
  record(bytes: number, ms: number): void {
    this.#msPerByte = ms / Math.max(bytes, bytesMin);
  }

  reset(): void {
    this.#msPerByte = 0;
  }

  /** Twice the expected time, but no less than before the first upload. */
  silenceMsOf(bytes: number): number {
    const usualMs = silenceMsOf(bytes);
    const expectedMs = this.#msPerByte * Math.max(bytes, bytesMin);
    return Math.min(Math.max(usualMs, Math.round(2 * expectedMs)), stretchMax * usualMs);
  }
}
