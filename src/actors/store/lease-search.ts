/**
 * @module
 * Decides which leases the leader reads next, in one term.
 *
 * The index orders leases by their due time, ignoring that a new term may extend them. The search reads each row once, when
 * its time has come, and postpones a lease that turns out to be extended. Three sources take turns, so that a long
 * backlog in one does not delay the others.
 */

import type { LeaseClock } from "../../kv/machine/lease-time.ts";
import { compareBytes, dueKey, dueOfKey, rangeOf, rowPrefixes, successorOf } from "../../kv/rows/keys.ts";
import type { LeaseId } from "../../kv/rows/lease-id.ts";
import type { Row } from "../../kv/rows/row.ts";
import type { RowRange } from "../../storage/state/state-storage.ts";

/**
 * - `ahead`: the index from the start of the term on, in order.
 * - `postponed`: leases that were read before.
 * - `behind`: the index before the start of the term, backwards. These leases outlasted their time in earlier terms.
 */
const sources = ["ahead", "postponed", "behind"] as const;

/** Names leases by a range of the index, or else by their ids. Rows after `time` do not count. */
export interface LeaseRead {
  readonly range: RowRange | null;
  readonly leaseIds: readonly LeaseId[];
  readonly time: number;
}

export interface FoundLease {
  readonly leaseId: LeaseId;
  /** Whether the search has moved back, and had found this lease before. */
  readonly isRepeated: boolean;
}

/**
 * The size of a read while no leases are granted. Writers wait while the leases of one read expire. During a backlog, a
 * read grows by the number of new leases, up to 4 096.
 */
const rowsPerRead = 512;

const index = rangeOf(rowPrefixes.due);

export class LeaseSearch {
  readonly clock: LeaseClock;
  readonly #rowsMax: number;
  readonly #postponed = new LeaseQueue();
  /** The key at which `ahead` continues. Null at the end of the index. */
  #ahead: Uint8Array | null;
  /** The key after the furthest row that `ahead` has passed. */
  #furthest: Uint8Array;
  /** The key below which `behind` continues. Null when it is done. */
  #behind: Uint8Array | null;
  /** The earliest time that was added to the index since the last read started. */
  #earliestAdded = Number.POSITIVE_INFINITY;
  /** The number of leases that the reads so far have allowed for. Any further leases were granted during a backlog. */
  #leasesCounted = Number.POSITIVE_INFINITY;
  #turn = 0;

  constructor(clock: LeaseClock, rowsMax: number) {
    const { termStartTime } = clock;
    const start = dueKey(termStartTime, 0);
    this.clock = clock;
    this.#rowsMax = rowsMax;
    this.#ahead = start;
    this.#furthest = start;
    this.#behind = termStartTime === 0 ? null : start;
  }

  /** There is nothing to read before this time. */
  get nextTime(): number {
    return Math.min(this.#earliestAdded, ...sources.map((source) => this.#timeOf(source)));
  }

  onAdded(earliestDue: number): void {
    this.#earliestAdded = Math.min(this.#earliestAdded, earliestDue);
  }

  /** Has the lease read again at `time`. */
  postpone(time: number, leaseId: LeaseId): void {
    this.#postponed.add(time, leaseId);
  }

  /** A lease that a read has named is gone. */
  onEnded(): void {
    this.#leasesCounted--;
  }

  /** `leases` is the number that exist. Null if none can be due. Pass the result to `onRead` before the next call. */
  nextRead(now: number, leases: number): LeaseRead | null {
    // A read grows by the number of new leases, so that expiry gains on the writers.
    const rowsMax = Math.min(this.#rowsMax, rowsPerRead + Math.max(0, leases - this.#leasesCounted));
    const read = now < this.nextTime ? null : this.#readOf(now, rowsMax);
    this.#leasesCounted = read === null ? leases : Math.min(leases, this.#leasesCounted + rowsMax - rowsPerRead);
    return read;
  }

  #readOf(now: number, rowsMax: number): LeaseRead | null {
    if (this.#earliestAdded < Number.POSITIVE_INFINITY && this.#earliestAdded <= this.#timeOf("ahead"))
      this.#ahead = dueKey(this.#earliestAdded, 0);
    this.#earliestAdded = Number.POSITIVE_INFINITY;
    const time = Math.max(now, this.clock.termStartTime);
    const inTurn = [...sources.slice(this.#turn), ...sources.slice(0, this.#turn)];
    const source = inTurn.find((each) => this.#timeOf(each) <= time);
    if (source === undefined) return null;
    this.#turn = sources.indexOf(source) + 1;
    if (source === "postponed") return { range: null, leaseIds: this.#postponed.take(time, rowsMax), time };
    const limits = { rowsMax, bytesMax: Number.POSITIVE_INFINITY };
    const range: RowRange =
      source === "ahead"
        ? { from: this.#ahead ?? index.to, to: index.to, ...limits }
        : { from: index.from, to: this.#behind ?? index.from, order: "desc", ...limits };
    return { range, leaseIds: [], time };
  }

  /** Moves past the index rows that the read returned, and returns the leases that it named. */
  onRead({ range, leaseIds, time }: LeaseRead, rows: readonly Row[]): readonly FoundLease[] {
    if (range === null) return leaseIds.map((leaseId) => ({ leaseId, isRepeated: false }));
    const last = rows.length < range.rowsMax ? undefined : rows.at(-1);
    if (range.order === "desc") {
      this.#behind = last?.key ?? null;
      return rows.map(({ key }) => ({ leaseId: dueOfKey(key).leaseId, isRepeated: false }));
    }
    const passed = rows.filter(({ key }) => dueOfKey(key).time <= time);
    this.#ahead = rows[passed.length]?.key ?? (last === undefined ? null : successorOf(last.key));
    const isRepeated = ({ key }: Row): boolean => compareBytes(key, this.#furthest) < 0;
    const found = passed.map((row) => ({ leaseId: dueOfKey(row.key).leaseId, isRepeated: isRepeated(row) }));
    const lastPassed = passed.at(-1);
    if (lastPassed !== undefined && !isRepeated(lastPassed)) this.#furthest = successorOf(lastPassed.key);
    return found;
  }

  #timeOf(source: (typeof sources)[number]): number {
    switch (source) {
      case "ahead":
        return this.#ahead === null ? Number.POSITIVE_INFINITY : dueOfKey(this.#ahead).time;
      case "postponed":
        return this.#postponed.firstTime;
      case "behind":
        return this.#behind === null ? Number.POSITIVE_INFINITY : 0;
    }
  }
}

/** Lease ids in the order of a time: a binary heap in two arrays, so that an item needs no object. */
class LeaseQueue {
  readonly #times: number[] = [];
  readonly #ids: LeaseId[] = [];

  /** Infinity if the queue is empty. */
  get firstTime(): number {
    return this.#times[0] ?? Number.POSITIVE_INFINITY;
  }

  add(time: number, leaseId: LeaseId): void {
    this.#times.push(time);
    let at = this.#ids.push(leaseId) - 1;
    for (let parent = (at - 1) >> 1; at > 0 && this.#precedes(at, parent); parent = (at - 1) >> 1) {
      this.#swap(at, parent);
      at = parent;
    }
  }

  /** Removes and returns the first leases, up to `time`. */
  take(time: number, countMax: number): readonly LeaseId[] {
    const taken: LeaseId[] = [];
    while (taken.length < countMax && this.firstTime <= time) {
      this.#swap(0, this.#ids.length - 1);
      this.#times.pop();
      taken.push(this.#ids.pop() ?? 0);
      this.#sinkFirst();
    }
    return taken;
  }

  #sinkFirst(): void {
    const { length } = this.#ids;
    for (let at = 0, child = 1; child < length; at = child, child = 2 * at + 1) {
      if (child + 1 < length && this.#precedes(child + 1, child)) child += 1;
      if (!this.#precedes(child, at)) return;
      this.#swap(at, child);
    }
  }

  /** Leases of one time are ordered by id, so that those taken together are close to each other on disk. */
  #precedes(one: number, other: number): boolean {
    const difference = (this.#times[one] ?? 0) - (this.#times[other] ?? 0);
    return difference === 0 ? (this.#ids[one] ?? 0) < (this.#ids[other] ?? 0) : difference < 0;
  }

  #swap(one: number, other: number): void {
    const times = this.#times;
    const ids = this.#ids;
    [times[one], times[other]] = [times[other] ?? 0, times[one] ?? 0];
    [ids[one], ids[other]] = [ids[other] ?? 0, ids[one] ?? 0];
  }
}
