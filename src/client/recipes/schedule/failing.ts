/**
 * @module
 * Decides whether a schedule's last run failed or did not finish, for its claims, `/metrics` and the console.
 */

import type { Item } from "../../api/item.ts";
import { decodeFailedRun, errorKeptMs, type FailedRun, type ScheduleRecord } from "./record.ts";
import { storedTickAfter } from "./ticks.ts";

/** The last run, if it has ended without storing its outcome. */
export function unfinishedRunOf(
  { last, unfinished }: ScheduleRecord,
  error: Pick<Item, "value"> | undefined,
  isRunning: boolean,
): FailedRun | undefined {
  if (unfinished !== true || isRunning || last === undefined) return undefined;
  if (error !== undefined && decodeFailedRun(error.value)?.tick === last) return undefined;
  return { tick: last, error: "the run did not finish: its process ended, or was silent for its ttl", stack: "" };
}

/** Takes the schedule's three keys from one revision. The key `error` alone does not decide: it outlasts a success. */
export function isFailing(
  record: ScheduleRecord,
  error: Pick<Item, "value" | "expires"> | undefined,
  isRunning: boolean,
): boolean {
  if (unfinishedRunOf(record, error, isRunning) !== undefined) return true;
  const { since, last } = record;
  const failed = error && decodeFailedRun(error.value);
  if (failed === undefined || last === undefined || failed.tick > last) return false;
  if (failed.tick === last || record.failing === true) return true;
  if (!isRunning) return false;
  // Releases up to 0.9 write no `failing`. Their run directly follows the failed one if its tick was already due when
  // that one ended, or is the next tick of the same expression.
  if (error?.expires !== undefined && last <= error.expires.getTime() - errorKeptMs) return true;
  return since < failed.tick && record.started === undefined && storedTickAfter(record, failed.tick) === last;
}
