/**
 * @module
 * The state of a schedule, with its last and next tick.
 */

import { messageOf } from "../../../../base/errors/caught.ts";
import { type Named, type Reader, readKeys } from "../../../../client/inspect/scan.ts";
import { isFailing, unfinishedRunOf } from "../../../../client/recipes/schedule/failing.ts";
import {
  decodeFailedRun,
  decodeScheduleRecord,
  type FailedRun,
  floorOf,
  scheduleKeysOf,
} from "../../../../client/recipes/schedule/record.ts";
import { Ticks } from "../../../../client/recipes/schedule/ticks.ts";
import { type Holder, parseHolder } from "../../../../client/support/holder.ts";

/** Times are in Unix milliseconds. */
export interface Schedule extends Named {
  readonly state: "idle" | "running" | "blocked" | "overdue" | "invalid";
  readonly cron?: string;
  readonly timezone?: string;
  /** The last tick that was claimed. */
  readonly last?: number | undefined;
  /** Undefined while a run blocks the ticks. */
  readonly next?: number | undefined;
  /** The first unclaimed tick, if the state is `overdue` or `blocked`. */
  readonly missed?: number;
  /** The process that runs a tick, and its lease, if the state is `running` or `blocked`. */
  readonly runner?: { readonly holder: Holder | undefined; readonly lease: string | null };
  /** The last run that failed or did not finish. Later runs may have succeeded. */
  readonly failed?: FailedRun | undefined;
  /** Whether the last run that ended was such a run, as in `balsa_schedule_failing`. */
  readonly isFailing?: boolean;
  /** Why the state is `invalid`. */
  readonly problem?: string;
}

/** Allows for the claim's duration, and for the error of the browser's clock. */
export const overdueMs = 10_000;

/** The next tick is computed: the stored one is in the past once a tick has been missed. */
export async function loadSchedule(
  reader: Reader,
  named: Named,
  nowMs: number = Date.now(),
): Promise<Schedule | undefined> {
  const keys = scheduleKeysOf(named.prefix);
  const [state, running, error] = await readKeys(reader, [keys.state, keys.running, keys.error]);
  if (state === undefined) return undefined;
  try {
    const record = decodeScheduleRecord(state);
    const { cron, timezone, last } = record;
    const ticks = new Ticks(cron, timezone, nowMs);
    const unclaimed = ticks.after(floorOf(record));
    const next = unclaimed > nowMs ? unclaimed : ticks.after(nowMs);
    const outcome = {
      failed: unfinishedRunOf(record, error, running !== undefined) ?? (error && decodeFailedRun(error.value)),
      isFailing: isFailing(record, error, running !== undefined),
    };
    const known = { ...named, cron, timezone, last, ...outcome, next: Number.isFinite(next) ? next : undefined };
    const isLate = unclaimed < nowMs - overdueMs;
    if (running === undefined)
      return isLate ? { ...known, state: "overdue", missed: unclaimed } : { ...known, state: "idle" };
    const runner = { holder: parseHolder(running.value), lease: running.lease };
    return isLate
      ? { ...known, state: "blocked", runner, missed: unclaimed, next: undefined }
      : { ...known, state: "running", runner };
  } catch (cause) {
    return { ...named, state: "invalid", problem: messageOf(cause) };
  }
}
