/**
 * @module
 * The ticks of a cron expression in a time zone, in milliseconds since 1970. croner computes them, and starts no timer.
 */

import type { Cron } from "croner";
import { messageOf } from "../../../base/errors/caught.ts";
import { formatValue } from "../../../base/errors/format-value.ts";
import { badRequest } from "../../support/call-error.ts";
import { checkExpression, checkTimezone, parseExpression } from "./expression.ts";

/** A parsed expression holds a table of 10 000 years, so schedules share a few instead of keeping one each. */
const parsed = new Map<string, Cron>();
const parsedMax = 32;

export class Ticks {
  readonly cron: string;
  readonly timezone: string;

  /** Throws `BAD_REQUEST` for an unknown time zone, and for an expression that is wrong or has no tick after `nowMs`. */
  constructor(cron: unknown, timezone: unknown, nowMs: number) {
    this.cron = checkExpression(cron);
    this.timezone = checkTimezone(timezone);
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

  /**
   * The time after which ticks count, if this expression replaces at `nowMs` one whose ticks were handled up to
   * `floorMs`. It has missed its newest tick only if the former expression has missed that tick too.
   */
  startAfter(former: Pick<Ticks, "cron" | "timezone">, floorMs: number, nowMs: number): number {
    const tick = this.newest(floorMs, nowMs);
    if (tick === undefined) return nowMs;
    try {
      return new Ticks(former.cron, former.timezone, tick - 1).after(tick - 1) === tick ? tick - 1 : nowMs;
    } catch {
      return nowMs; // The former expression has no more ticks, or is one of a later release.
    }
  }
}

/** The first tick of a stored expression after `ms`. Infinity if there is none, or if it cannot be evaluated. */
export function storedTickAfter({ cron, timezone }: Pick<Ticks, "cron" | "timezone">, ms: number): number {
  try {
    return (
      parse(checkExpression(cron), checkTimezone(timezone)).nextRun(new Date(ms))?.getTime() ?? Number.POSITIVE_INFINITY
    );
  } catch {
    return Number.POSITIVE_INFINITY; // The processes that run it report the cause.
  }
}

function parse(expression: string, timezone: string): Cron {
  const key = `${timezone} ${expression}`;
  const cached = parsed.get(key);
  if (cached !== undefined) return cached;
  const cron = parseExpression(expression, timezone);
  if (parsed.size === parsedMax) parsed.clear();
  parsed.set(key, cron);
  return cron;
}
