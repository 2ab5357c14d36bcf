/**
 * @module
 * The window in which a queue's takes count against its rate, since cluster version 13.
 *
 * It is measured in cluster time, which never decreases within a cluster. A restored key has the time of another
 * cluster. So the value holds the revision that wrote it, and a key with any other `modRevision` is no window.
 *
 * A new window starts if this one has ended, if the take has another `perMs`, or after a restore.
 */

import { rateKey } from "../../base/queue-format.ts";
import type { Execution } from "../machine/execution.ts";
import { bytesOfName, keyName } from "../rows/keys.ts";
import type { KeyRecord } from "../rows/record.ts";
import type { QueueKeys } from "./keys.ts";
import type { TakeRate } from "./take.ts";

const windowPattern = /^\{"start":(\d+),"perMs":(\d+),"taken":(\d+),"revision":(\d+)\}$/;
const windowBytesMax = 128;

export class RateWindow {
  readonly #keys: QueueKeys;
  readonly #rate: TakeRate;
  readonly #time: number;
  readonly #revision: number;
  readonly #start: number;
  #taken: number;

  constructor(keys: QueueKeys, rate: TakeRate, { time, revision }: Execution) {
    const open = openWindowOf(keys.get(rateKey), rate, time);
    this.#keys = keys;
    this.#rate = rate;
    this.#time = time;
    this.#revision = revision;
    this.#start = open?.start ?? time;
    this.#taken = open?.taken ?? 0;
  }

  /** The items that may still be taken. Negative if a worker with a higher `max` has taken more. */
  get allowed(): number {
    return this.#rate.max - this.#taken;
  }

  get remainingMs(): number {
    return this.#rate.perMs - (this.#time - this.#start);
  }

  /** Only a take of at least one item starts a window. */
  count(items: number): void {
    if (items === 0) return;
    this.#taken += items;
    const fields = { start: this.#start, perMs: this.#rate.perMs, taken: this.#taken, revision: this.#revision };
    this.#keys.put(rateKey, bytesOfName(JSON.stringify(fields)));
  }
}

function openWindowOf(
  record: KeyRecord | undefined,
  rate: TakeRate,
  time: number,
): { readonly start: number; readonly taken: number } | undefined {
  if (record === undefined || record.value.length > windowBytesMax) return undefined;
  const [start = 0, perMs, taken = 0, revision] = windowPattern.exec(keyName(record.value))?.slice(1).map(Number) ?? [];
  if (revision !== record.modRevision || perMs !== rate.perMs) return undefined;
  return start <= time && time - start < perMs ? { start, taken } : undefined;
}
