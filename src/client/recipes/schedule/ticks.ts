/**
 * @module
 * The ticks of a cron expression in a time zone, in milliseconds since 1970. croner computes them, and starts no timer.
 */

import { messageOf } from "../../../base/errors/caught.ts";
import { badRequest, formatValue } from "../../support/call-error.ts";
import { Cron } from "./croner.ts";

/** A parsed expression holds a table of 10 000 years, so schedules share a few instead of keeping one each. */
const parsed = new Map<string, Cron>();
const parsedMax = 32;
const knownTimezones = new Set(["UTC"]);

export class Ticks {
  readonly cron: string;
  readonly timezone: string;

  /** Throws `BAD_REQUEST` for an unknown time zone, and for an expression that is wrong or has no tick after `nowMs`. */
  constructor(cron: unknown, timezone: unknown, nowMs: number) {
    this.cron = checkedFields(cron);
    this.timezone = checkedTimezone(timezone);
    let first: number;
    try {
      first = this.after(nowMs);
    } catch (cause) {
      const why = messageOf(cause).replace(/^CronPattern: /, "");
      throw badRequest(`the cron expression ${formatValue(cron)} is wrong: ${why}`);
    }
    if (first === Number.POSITIVE_INFINITY) throw badRequest(`the cron expression ${formatValue(cron)} never fires`);
  }

  /** The first tick later than `ms`; infinity if there is none. */
  after(ms: number): number {
    return parse(this.cron, this.timezone).nextRun(new Date(ms))?.getTime() ?? Number.POSITIVE_INFINITY;
  }

  /** The newest tick later than `afterMs` and not later than `untilMs`. It bisects, however many ticks lie between. */
  newest(afterMs: number, untilMs: number): number | undefined {
    let newest = this.after(afterMs);
    if (newest > untilMs) return undefined;
    // No tick lies between `end` and `untilMs`. The first probe finds the usual case of a single tick.
    for (let end = untilMs, probe = newest; newest < end; probe = Math.floor((newest + end) / 2)) {
      const tick = this.after(probe);
      if (tick <= end) newest = tick;
      else end = probe;
    }
    return newest;
  }
}

function parse(expression: string, timezone: string): Cron {
  const key = `${timezone} ${expression}`;
  const cached = parsed.get(key);
  if (cached !== undefined) return cached;
  const cron = new Cron(expression, {
    // A fixed offset spares the default zone the slow conversions of Intl.
    ...(timezone === "UTC" ? { utcOffset: 0 } : { timezone }),
    // With croner's default, a change of the clocks would skip or repeat the ticks of "0 2,14 * * *".
    fixedTimeRule: "no-wildcard",
  });
  if (parsed.size === parsedMax) parsed.clear();
  parsed.set(key, cron);
  return cron;
}

/** Returns the expression with single spaces. croner also takes nicknames, a seventh field, and a date with a colon. */
function checkedFields(cron: unknown): string {
  const fields = typeof cron === "string" ? cron.trim().split(/\s+/) : [];
  if ((fields.length === 5 || fields.length === 6) && !fields.some((field) => field.includes(":")))
    return fields.join(" ");
  throw badRequest(
    `the cron expression is ${formatValue(cron)}, and takes five fields, or six with seconds, such as "0 6 * * *"`,
  );
}

function checkedTimezone(timezone: unknown): string {
  if (typeof timezone === "string" && (knownTimezones.has(timezone) || isTimezone(timezone))) return timezone;
  throw badRequest(`timezone is ${formatValue(timezone)}, and takes the name of a time zone, such as "Europe/Berlin"`);
}

function isTimezone(timeZone: string): boolean {
  try {
    new Date(0).toLocaleDateString("en-US", { timeZone });
    knownTimezones.add(timeZone);
    return true;
  } catch {
    return false;
  }
}
