/**
 * @module
 * A worker's option `rate`, and BullMQ's `limiter`.
 */

import { isObject } from "../../../call/response.ts";
import { warnOnce } from "../../../support/warn.ts";
import { isCount, millisecondsOf } from "./own-options.ts";

/** All workers together take at most `max` items in a window of `perMs`. */
export interface Rate {
  readonly max: number;
  readonly perMs: number;
}

/** The default step of the cluster's time. */
const stepMs = 100;
const example = '{ max: 10, per: "1s" }';

/** Ignores an unusable value with a warning, since release 0.6 accepts any. */
export function rateOf({ rate, limiter }: { readonly rate?: unknown; readonly limiter?: unknown }): Rate | undefined {
  if (rate !== undefined) {
    if (limiter !== undefined) warnOnce("work ignores limiter, because it has a rate");
    const parsed = isObject(rate) && typeof rate["per"] === "string" ? parse(rate["max"], rate["per"]) : undefined;
    if (parsed === undefined) warnOnce(`work ignores rate, which takes a whole number and a duration, as ${example}`);
    return parsed;
  }
  if (limiter === undefined) return undefined;
  const { max, duration, groupKey } = isObject(limiter) ? limiter : ({} as Record<string, unknown>);
  const parsed = groupKey ? undefined : parse(max, duration);
  if (parsed === undefined)
    warnOnce(`work ignores a limiter that is not { max, duration }; for the whole queue, use rate: ${example}`);
  return parsed;
}

function parse(max: unknown, per: unknown): Rate | undefined {
  const perMs = millisecondsOf(per) ?? 0;
  if (!(isCount(max) && perMs > 0)) return undefined;
  warnIfRounded({ max, perMs });
  return { max, perMs };
}

/** Warns if the rate is over a tenth lower than it would be with a window of a second. */
function warnIfRounded({ max, perMs }: Rate): void {
  const roundedMs = Math.ceil(perMs / stepMs) * stepMs;
  const perSecond = Math.floor((max * 1_000) / perMs);
  if ((max * 1_000) / roundedMs >= 0.9 * perSecond) return;
  warnOnce(
    `work cannot reach a rate of ${max} in ${perMs} ms: by default, a cluster rounds that window up to ` +
      `${roundedMs} ms; use rate: { max: ${perSecond}, per: "1s" }`,
  );
}
