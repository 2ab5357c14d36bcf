/**
 * @module
 * Reads the next tick and the last outcome of all schedules.
 */

import type { Named } from "../../client/inspect/scan.ts";
import { isFailing } from "../../client/recipes/schedule/failing.ts";
import { parseScheduleRecord, parseUnclaimedTick, scheduleKeysOf } from "../../client/recipes/schedule/record.ts";
import type { PacedReader } from "./paced-reader.ts";

export interface ScheduleReading extends Named {
  /** The first tick without a claim; Infinity if there is none. */
  readonly dueTime: number;
  readonly isFailing: boolean;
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
    const dueTime = rows.length < limit ? parseUnclaimedTick(state) : undefined;
    if (dueTime !== undefined) rows.push({ ...named, dueTime, isFailing: await readFailing(reader, named, state) });
  }
  return { rows, total };
}

async function readFailing(reader: PacedReader, { prefix }: Named, state: Uint8Array): Promise<boolean> {
  const keys = scheduleKeysOf(prefix);
  const record = parseScheduleRecord(state);
  const stored = await reader.record(keys.error);
  if (record === undefined) return false;
  const expiry = stored?.expiresAt === undefined ? {} : { expires: new Date(stored.expiresAt) };
  const error = stored && { value: stored.value, ...expiry };
  return isFailing(record, error, (await reader.get(keys.running)) !== undefined);
}
