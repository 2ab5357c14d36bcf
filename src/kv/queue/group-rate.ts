/**
 * @module
 * A group's rate, and the window in which its starts count. Every rule here is part of a cluster version.
 *
 * As for a queue's rate, the window is in cluster time, and counts only in the revision of the key that stored it.
 *
 * The time in a parked item's key is an estimate, so a take goes by the window's end in the key's name, and returns the
 * wait as `nextTime` on the worker's own clock.
 *
 * A take parks the item again if its estimate has passed too early, as after an outage. So does a transaction that
 * moves its key, as `retry` does. A restore or an import ends the window, but a parked item may still wait for its
 * estimate. The key of an idle group has a lease, because an expiry would follow a worker's clock.
 */

import { groupControlClusterVersion, groupRateClusterVersion } from "../../base/queue-format.ts";
import { leaseTtlMsMax } from "../limits.ts";
import { type ItemRecord, isCount, type QueueKeys } from "./keys.ts";

/** A rate, as tickets and the records of groups store it. */
export interface RateFields {
  readonly rateMax: number;
  readonly ratePerMs: number;
}

type WindowField = "windowEnd" | "windowMs" | "started" | "revision";
type Fields = ItemRecord | Readonly<Partial<Record<keyof RateFields | WindowField, unknown>>>;

/** Undefined unless the fields have a valid rate. */
export function parseRateFields({ rateMax, ratePerMs }: Fields): RateFields | undefined {
  if (typeof rateMax !== "number" || !Number.isSafeInteger(rateMax) || rateMax < 1) return undefined;
  return isCount(ratePerMs) && ratePerMs >= 1 && ratePerMs <= leaseTtlMsMax ? { rateMax, ratePerMs } : undefined;
}

export class GroupRate {
  readonly #keys: QueueKeys;
  #limit: RateFields;
  #windowEnd = 0;
  /** The length of the open window. A longer `ratePerMs` applies from the next one on. */
  #windowMs = 0;
  /** 0 while no window is open. */
  #started = 0;

  private constructor(keys: QueueKeys, limit: RateFields) {
    this.#keys = keys;
    this.#limit = limit;
  }

  /** The rate of a ticket, or with `modRevision` that of a group's record. Undefined if it has none. */
  static of(keys: QueueKeys, fields: Fields, modRevision?: number): GroupRate | undefined {
    const limit = keys.clusterVersion >= groupRateClusterVersion ? parseRateFields(fields) : undefined;
    if (limit === undefined) return undefined;
    const rate = new GroupRate(keys, limit);
    const { windowEnd, windowMs, started, revision } = fields;
    if (modRevision === undefined || revision !== modRevision || !isCount(windowEnd) || !isCount(started)) return rate;
    if (windowEnd <= keys.time || windowEnd - keys.time > leaseTtlMsMax) return rate;
    rate.#windowEnd = windowEnd;
    // Below version 19, a window stored no length, and outlasted a shorter `ratePerMs`.
    rate.#windowMs = Math.max(isCount(windowMs) ? windowMs : limit.ratePerMs, windowEnd - keys.time);
    rate.#started = started;
    return rate;
  }

  get limit(): RateFields {
    return this.#limit;
  }

  /** Since cluster version 19, a shorter `ratePerMs` ends the open window that long after its start. */
  setLimit(limit: RateFields): void {
    this.#limit = limit;
    if (!this.#canShorten || this.#started === 0 || limit.ratePerMs >= this.#windowMs) return;
    this.#windowEnd -= this.#windowMs - limit.ratePerMs;
    this.#windowMs = limit.ratePerMs;
    if (this.#windowEnd <= this.#keys.time) this.#started = 0;
  }

  get #canShorten(): boolean {
    return this.#keys.clusterVersion >= groupControlClusterVersion;
  }

  get isFull(): boolean {
    return this.allowed <= 0;
  }

  /** The items that may still start. Negative after `max` was lowered. */
  get allowed(): number {
    return this.limit.rateMax - this.#started;
  }

  /** 0 while no window is open. */
  get remainingMs(): number {
    return this.#started === 0 ? 0 : this.#windowEnd - this.#keys.time;
  }

  /** What the group's record stores. */
  get fields(): Fields {
    if (this.#started === 0) return this.limit;
    const windowMs = this.#canShorten && this.#windowMs !== this.limit.ratePerMs ? this.#windowMs : undefined;
    const { revision } = this.#keys;
    return { ...this.limit, windowEnd: this.#windowEnd, windowMs, started: this.#started, revision };
  }

  countStart(): void {
    if (this.#started++ > 0) return;
    this.#windowMs = this.limit.ratePerMs;
    this.#windowEnd = this.#keys.time + this.#windowMs;
  }
}
