/**
 * @module
 * The state of a schedule, with its last and next tick.
 */

import { messageOf } from "../../../../base/errors/caught.ts";
import { type Named, type Reader, readKeys } from "../../../../client/inspect/scan.ts";
import { isFailing } from "../../../../client/recipes/schedule/failing.ts";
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
  readonly state: "idle" | "running" | "overdue" | "invalid";
  readonly cron?: string;
  readonly timezone?: string;
  /** The last tick that was claimed. */
  readonly last?: number | undefined;
  readonly next?: number | undefined;
  /** The first unclaimed tick, if the state is `overdue`. */
  readonly missed?: number;
  /** The process that runs a tick, and its lease, if the state is `running`. */
  readonly runner?: { readonly holder: Holder | undefined; readonly lease: string | null };
  /** The last run that failed. Later runs may have succeeded. */
  readonly failed?: FailedRun | undefined;
  /** Whether the last finished run failed, as in `balsa_schedule_failing`. */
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
      failed: error && decodeFailedRun(error.value),
      isFailing: isFailing(record, error, running !== undefined),
    };
    const known = { ...named, cron, timezone, last, ...outcome, next: Number.isFinite(next) ? next : undefined };
    if (running !== undefined)
      return { ...known, state: "running", runner: { holder: parseHolder(running.value), lease: running.lease } };
    return unclaimed < nowMs - overdueMs
      ? { ...known, state: "overdue", missed: unclaimed }
      : { ...known, state: "idle" };
  } catch (cause) {
    return { ...named, state: "invalid", problem: messageOf(cause) };
  }
}
