/**
 * @module
 * The options of a schedule, with the names that other cron libraries have for the time zone.
 */

import { formatValue } from "../../../base/errors/format-value.ts";
import type { Duration } from "../../../base/json/duration.ts";
import { isObject } from "../../../base/json/object.ts";
import { numeric, parseDurationOption } from "../../check/value.ts";
import { badRequest } from "../../support/call-error.ts";
import { checkFunction, checkTaskOptions } from "../../tasks/options.ts";
import type { TaskOptions } from "../../tasks/task.ts";

export interface ScheduleOptions extends TaskOptions {
  /**
   * The time zone of the expression, as `"Europe/Berlin"` or `"+05:30"`. Default `"UTC"`.
   *
   * Give schedules and repeats the full name of a zone, such as `"Europe/London"`. Some abbreviations work, such as
   * `PST` for Los Angeles, `CST` for Chicago and `IST` for India. Misleading ones are rejected, such as `BST`, which
   * would be Bangladesh: also `ACT`, `ART`, `AST`, `ECT`, `EST`, `MIT`, `MST`, `NST` and `SST`. A repeat that is
   * already stored with one keeps running in the runtime's zone.
   */
  readonly timezone?: string | undefined;
  /** The age up to which the newest missed tick still runs. `"0s"` runs none. Default `"1m"`. */
  readonly catchUp?: Duration | undefined;
  /** When a run lasts this long, its signal fires, and later ticks run without waiting for it. Default: no limit. */
  readonly timeout?: Duration | undefined;
}

export interface ScheduleSettings {
  /** Not checked yet. */
  readonly timezone: unknown;
  readonly ttlMs: number;
  readonly catchUpMs: number;
  readonly timeoutMs: number | undefined;
}

/** The first that is given counts. `tz` is from BullMQ, pg-boss and node-schedule, the last two from cron and croner. */
const zoneNames = ["timezone", "tz", "timeZone", "utcOffset"];

export function parseScheduleOptions(run: unknown, options: ScheduleOptions): ScheduleSettings {
  const fields: Readonly<Record<string, unknown>> = isObject(options) ? options : {};
  checkFunction("run", run);
  const ttlMs = checkTaskOptions("schedule", options, { more: [zoneNameIn(fields), "catchUp", "timeout"] });
  const { catchUp = "1m", timeout } = fields;
  return {
    timezone: zoneOf(fields),
    ttlMs,
    catchUpMs: parseDurationOption("catchUp", catchUp, 0),
    timeoutMs: timeout === undefined ? undefined : parseDurationOption("timeout", timeout, 1),
  };
}

/** The name under which these options give the time zone. */
export function zoneNameIn(options: Readonly<Record<string, unknown>>): string {
  const [name = "timezone", second] = zoneNames.filter((each) => (options[each] ?? undefined) !== undefined);
  if (second !== undefined) throw badRequest(`${name} and ${second} exclude each other`);
  return name;
}

/** The time zone of these options, not checked yet. */
export function zoneOf(options: Readonly<Record<string, unknown>>): unknown {
  const name = zoneNameIn(options);
  const { [name]: zone = "UTC" } = options;
  return name === "utcOffset" ? formatOffset(numeric(zone)) : zone;
}

/** No zone lies a few minutes from UTC, so a small number is probably meant as hours. */
function formatOffset(minutes: unknown): string {
  const size = Number.isInteger(minutes) ? Math.abs(Number(minutes)) : Number.NaN;
  if (size === 0) return "UTC";
  if (!(size >= 30 && size <= 14 * 60))
    throw badRequest(`utcOffset is ${formatValue(minutes)}, and takes minutes ahead of UTC, such as 120 or -300`);
  const digits = [Math.floor(size / 60), size % 60].map((part) => String(part).padStart(2, "0"));
  return `${Number(minutes) < 0 ? "-" : "+"}${digits.join(":")}`;
}
