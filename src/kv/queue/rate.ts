/**
 * @module
 * The window in which a queue's takes count against its rate, since cluster version 13.
 *
 * It is measured in cluster time, which never decreases within a cluster. A restored key has the time of another
 * cluster. So the value holds the revision that wrote it, and a key with any other `modRevision` is no window.
 *
 * A new window starts if this one has ended, or after a restore. Workers with different rates share it: it has the
 * `perMs` of the last take that got an item, and ends sooner only for a take whose own rate would have allowed its items
 * by then. So each window obeys one of the rates, and a corrected rate does not wait for a mistaken window.
 */

import { rateKey } from "../../base/queue-format.ts";
import type { Execution } from "../machine/execution.ts";
import { bytesOfName, keyName } from "../rows/keys.ts";
import type { KeyRecord } from "../rows/record.ts";
import type { QueueKeys } from "./keys.ts";
import type { TakeRate } from "./take.ts";

/** Below this version, a take with another `perMs` starts a new window, so workers that differ have no limit. */
const sharedWindowClusterVersion = 20;

const windowPattern = /^\{"start":(\d+),"perMs":(\d+),"taken":(\d+),"revision":(\d+)\}$/;
const windowBytesMax = 128;

interface OpenWindow {
  readonly start: number;
  readonly lengthMs: number;
  readonly taken: number;
}

export class RateWindow {
  readonly #keys: QueueKeys;
  readonly #rate: TakeRate;
  readonly #time: number;
  readonly #revision: number;
  readonly #start: number;
  #lengthMs: number;
  #taken: number;

  constructor(keys: QueueKeys, rate: TakeRate, execution: Execution) {
    const { time, revision } = execution;
    const open = openWindowOf(keys.get(rateKey), rate, execution);
    this.#keys = keys;
    this.#rate = rate;
    this.#time = time;
    this.#revision = revision;
    this.#start = open?.start ?? time;
    this.#lengthMs = open?.lengthMs ?? rate.perMs;
    this.#taken = open?.taken ?? 0;
  }

  /** The items that may still be taken. Negative if a worker with a higher `max` has taken more. */
  get allowed(): number {
    return this.#rate.max - this.#taken;
  }

  get remainingMs(): number {
    return this.#lengthMs - (this.#time - this.#start);
  }

  /** Only a take of at least one item starts a window. */
  count(items: number): void {
    if (items === 0) return;
    this.#taken += items;
    this.#lengthMs = this.#rate.perMs;
    const fields = { start: this.#start, perMs: this.#lengthMs, taken: this.#taken, revision: this.#revision };
    this.#keys.put(rateKey, bytesOfName(JSON.stringify(fields)));
  }
}

function openWindowOf(
  record: KeyRecord | undefined,
  rate: TakeRate,
  { time, clusterVersion }: Execution,
): OpenWindow | undefined {
  if (record === undefined || record.value.length > windowBytesMax) return undefined;
  const fields = windowPattern.exec(keyName(record.value))?.slice(1).map(Number);
  const [start = 0, storedMs = 0, taken = 0, revision] = fields ?? [];
  if (revision !== record.modRevision) return undefined;
  if (clusterVersion < sharedWindowClusterVersion && storedMs !== rate.perMs) return undefined;
  const lengthMs = Math.min(storedMs, Math.max(1, Math.ceil(taken / rate.max)) * rate.perMs);
  return start <= time && time - start < lengthMs ? { start, lengthMs, taken } : undefined;
}
