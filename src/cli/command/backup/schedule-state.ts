/**
 * @module
 * Recognizes and merges the keys that hold a schedule's last tick: those of `schedule`, and those of `balsa/node-cron`
 * at its default prefix.
 */

import { parseJson } from "../../../client/call/response.ts";
import { decodeRecord, floorOf, type Times } from "../../../client/recipes/schedule/record.ts";

interface KeyValue {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

const scheduleKey = /^balsa\/schedule\/[^/]+\/state$/;
const nodeCronKey = /^cron\/[^/]*$/;
const nodeCronTick = /^\d{4}-\d\d-\d\dT[\d:.]+Z$/;

/** Whether the key's name is that of a schedule's state. `isScheduleState` also checks its value. */
export function mayBeScheduleState(key: Uint8Array): boolean {
  return scheduleKey.test(latin1(key)) || nodeCronKey.test(latin1(key));
}

export function isScheduleState(item: KeyValue): boolean {
  return timesOf(item) !== undefined;
}

/**
 * The value that adds a backup's last tick to the state of a running schedule. Undefined if the backup has no later
 * tick. It never lowers the time up to which ticks are excluded.
 */
export function mergeScheduleStates(current: KeyValue, saved: KeyValue): Uint8Array | undefined {
  const [times, last] = [timesOf(current), timesOf(saved)?.last];
  if (times === undefined || last === undefined || last <= (times.last ?? Number.NEGATIVE_INFINITY)) return undefined;
  if (last > floorOf(times)) return saved.value;
  return Buffer.from(JSON.stringify({ ...(parseJson(current.value) as object), last: new Date(last) }));
}

function timesOf(item: KeyValue): Times | undefined {
  if (nodeCronKey.test(latin1(item.key))) {
    const last = nodeCronTick.test(latin1(item.value)) ? Date.parse(latin1(item.value)) : Number.NaN;
    return Number.isNaN(last) ? undefined : { since: last, last };
  }
  try {
    return scheduleKey.test(latin1(item.key)) ? decodeRecord(item) : undefined;
  } catch {
    return undefined; // Another value under that name is an ordinary key.
  }
}

function latin1(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString("latin1");
}
