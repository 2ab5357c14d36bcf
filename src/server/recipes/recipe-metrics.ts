/**
 * @module
 * The metrics of queues and schedules. A scrape starts a reading, and gets the previous one if it would wait for long.
 *
 * The leader reads the figures only when it is scraped, at most every 10 s, or up to 45 s apart if reading is slow. A
 * scrape gets the previous figures if a reading takes over 250 ms. Times follow the leader's clock.
 *
 * An attempt that has lost its worker counts as failed, and so blocks its line. A schedule stays failing during its
 * next run, and until its stored error expires after 90 days. A run that never stores its end counts as failed. A
 * schedule whose `state` key holds something else is omitted.
 */

import { type ServerClock, systemServerClock } from "../../base/async/server-clock.ts";
import type { Named } from "../../client/inspect/scan.ts";
import type { KeyRange } from "../../kv/rows/keys.ts";
import type { StateView } from "../../kv/state-view.ts";
import { type Family, gauge, type Sample } from "../status/family.ts";
import { waitBriefly } from "../status/scrape-wait.ts";
import { PacedReader, rangeBelow } from "./paced-reader.ts";
import { type QueueReading, type QueueReadings, readQueues } from "./queues.ts";
import { readSchedules, type ScheduleReading, type ScheduleReadings } from "./schedules.ts";

/** For queues and schedules each. */
const namesMax = 200;
const ageMsMax = 120_000;
/** Readings start this many times their duration apart, within the two bounds below. */
const intervalFactor = 10;
const intervalMsMin = 10_000;
/** Leaves time for the next scrape and its reading before the figures are too old. */
const intervalMsMax = 45_000;

interface Reading {
  /** On the monotonic clock. */
  readonly startedMs: number;
  /** The wall time of the read view. Waits end here, since an item or a tick may have been taken afterwards. */
  readonly time: number;
  readonly queues: QueueReadings;
  readonly schedules: ScheduleReadings;
}

function heldBackOf({ name, keys, heldGroups: { items } }: QueueReading): Sample[] {
  const counts = { turn: keys.heldBack - items.pause - items.rate, ...items };
  return Object.entries(counts).map(([reason, value]) => ({ labels: { queue: name, reason }, value }));
}

export class RecipeMetrics {
  readonly #clock: ServerClock;
  #reading: Reading | undefined;
  #nextAtMs = 0;

  constructor(clock: ServerClock = systemServerClock) {
    this.#clock = clock;
  }

  /** Resolves when the figures are current, or have taken too long. `onError` receives a failure to read the state. */
  refresh(state: StateView | undefined, onError: (cause: unknown) => void): Promise<void> {
    if (state === undefined || this.#clock.monotonic() < this.#nextAtMs) return Promise.resolve();
    return waitBriefly(this.#clock, this.#read(state), onError);
  }

  /** Names only the queues and schedules of which the caller may read every key. */
  families(mayRead: (range: KeyRange) => boolean): Family[] {
    const reading = this.#reading;
    const isFresh = reading !== undefined && this.#clock.monotonic() - reading.startedMs <= ageMsMax;
    const isShown = ({ prefix }: Named): boolean => isFresh && mayRead(rangeBelow(prefix));
    const queues = [...(reading?.queues.byPrefix.values() ?? [])].filter(isShown);
    const schedules = reading?.schedules.rows.filter(isShown) ?? [];
    const secondsSince = (dueTime: number): number => Math.max(0, Math.floor((reading?.time ?? 0) - dueTime)) / 1_000;
    const byQueue = (figure: (queue: QueueReading) => number): Sample[] =>
      queues.map((queue) => ({ labels: { queue: queue.name }, value: figure(queue) }));
    const bySchedule = (figure: (schedule: ScheduleReading) => number): Sample[] =>
      schedules.map((schedule) => ({ labels: { schedule: schedule.name }, value: figure(schedule) }));
    const items = queues.flatMap(({ name, counts }) =>
      (["waiting", "running", "dead"] as const).map((state) => ({
        labels: { queue: name, state },
        value: counts[state],
      })),
    );
    const waits = byQueue(({ dueTime }) => secondsSince(dueTime));
    const heldBack = queues.flatMap(heldBackOf);
    const pausedGroups = byQueue(({ heldGroups }) => heldGroups.pausedGroups);
    const endless = byQueue(({ endlessPauses }) => endlessPauses);
    const blocked = byQueue(({ blockedLines }) => blockedLines);
    const workers = byQueue((queue) => queue.workers);
    const paused = byQueue(({ isPaused }) => Number(isPaused));
    const repeats = byQueue(({ repeatTick }) => secondsSince(repeatTick));
    const batches = byQueue(({ batchTime }) => secondsSince(batchTime));
    const overdue = bySchedule(({ dueTime }) => secondsSince(dueTime));
    const failing = bySchedule(({ isFailing }) => Number(isFailing));
    const omitted = reading && reading.queues.total + reading.schedules.total - queues.length - schedules.length;
    return [
      gauge("balsa_queue_items", "Items of the queue in that state; waiting includes delayed items", items),
      gauge("balsa_queue_oldest_wait_seconds", "How long the item that has been due longest has waited", waits),
      gauge(
        "balsa_queue_held_back_items",
        "Waiting items that their line or their group holds back, by reason",
        heldBack,
      ),
      gauge("balsa_queue_blocked_lines", "Lines whose front has failed at least once", blocked),
      gauge("balsa_queue_workers", "Live workers of the queue", workers),
      gauge("balsa_queue_paused", "1 while the queue is paused", paused),
      gauge("balsa_queue_paused_groups", "Paused groups of the queue", pausedGroups),
      gauge("balsa_queue_endless_pauses", "Pauses without an end, of the queue and of its groups", endless),
      gauge("balsa_queue_repeat_overdue_seconds", "How long a repeat has lacked the item of a due tick", repeats),
      gauge("balsa_queue_oldest_batch_seconds", "The age of the oldest unfinished batch", batches),
      gauge("balsa_schedule_overdue_seconds", "How long the next tick has been due without a claim", overdue),
      gauge("balsa_schedule_failing", "1 if the last run failed, timed out, or did not finish", failing),
      gauge(
        "balsa_recipes_omitted",
        `Queues and schedules left out: the caller may not read their keys, they exceed ${namesMax}, or their figures are old`,
        omitted ?? [],
      ),
    ];
  }

  async #read(state: StateView): Promise<void> {
    const reader = new PacedReader(state.readView(), this.#clock);
    const startedMs = this.#clock.monotonic();
    const time = this.#clock.now();
    this.#nextAtMs = Number.POSITIVE_INFINITY;
    try {
      const queues = await readQueues(reader, namesMax, this.#reading?.queues);
      this.#reading = { startedMs, time, queues, schedules: await readSchedules(reader, namesMax) };
    } finally {
      const intervalMs = intervalFactor * (this.#clock.monotonic() - startedMs);
      this.#nextAtMs = startedMs + Math.min(Math.max(intervalMs, intervalMsMin), intervalMsMax);
      await reader.view.close();
    }
  }
}
