/**
 * @module
 * Reads the next tick of all schedules.
 */

import type { Named } from "../../client/inspect/scan.ts";
import { scheduleKeysOf, unclaimedTickOf } from "../../client/recipes/schedule/record.ts";
import type { PacedReader } from "./paced-reader.ts";

interface ScheduleReading extends Named {
  /** The first tick without a claim; Infinity if there is none. */
  readonly dueTime: number;
}

export interface ScheduleReadings {
  readonly rows: readonly ScheduleReading[];
  /** The number of schedules, including those beyond the limit and those with an invalid state. */
  readonly total: number;
}

export async function readSchedules(reader: PacedReader, limit: number): Promise<ScheduleReadings> {
  const rows: ScheduleReading[] = [];
  let total = 0;
  for await (const named of reader.names("schedule")) {
    const state = await reader.get(scheduleKeysOf(named.prefix).state);
    // The last error of a removed schedule outlives its state.
    if (state === undefined) continue;
    total += 1;
    const dueTime = rows.length < limit ? unclaimedTickOf(state) : undefined;
    if (dueTime !== undefined) rows.push({ ...named, dueTime });
  }
  return { rows, total };
}
