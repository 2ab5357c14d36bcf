/**
 * @module
 * The options of BullMQ, pg-boss and graphile-worker that give wrong results if they are ignored.
 */

import { parseDurationMs } from "../../../../base/json/duration.ts";
import { timeMsMax } from "../../../../base/json/time.ts";
import { isObject } from "../../../call/response.ts";
import { checkOptions } from "../../../check/options.ts";
import { badRequest, classOf, formatValue } from "../../../support/call-error.ts";
import { warnOnce } from "../../../support/warn.ts";

export type GivenOptions = Readonly<Record<string, unknown>>;

/** Other libraries take null for none. */
export function isGiven(value: unknown): boolean {
  return value !== undefined && value !== null;
}

/** A Map has no fields, so each of its options would be ignored. */
export function rejectMap(call: string, options: unknown, names: readonly string[]): void {
  if (classOf(options) === "Map" && names.some((name) => (options as ReadonlyMap<unknown, unknown>).has(name)))
    throw badRequest(`the options of ${call} are a Map; use Object.fromEntries(map)`);
}

/** Rejects what would otherwise run only once, or too early. */
export function checkTiming({ repeat, opts }: GivenOptions, hasTime: boolean): void {
  if (isObject(repeat) && ["pattern", "cron", "every"].some((name) => isGiven(repeat[name])))
    throw badRequest("an item does not repeat; use the queue's repeat(id, cron, value), with a cron expression");
  const delay = isObject(opts) && !hasTime ? opts["delay"] : undefined;
  const delayMs = typeof delay === "string" ? parseDurationMs(delay) : delay;
  if (typeof delayMs === "number" && delayMs > 0)
    throw badRequest('opts.delay is not supported; use add(value, { delay: "10m" }) or addMany([{ value, delay }])');
}

/** The time that `delayMs` sets. Release 0.6 accepts any value, so an unusable one only warns. */
export function timeByDelayMs(call: string, delayMs: unknown, now: number, hasTime: boolean): number | undefined {
  if (delayMs === undefined) return undefined;
  if (!hasTime && typeof delayMs === "number" && delayMs >= 0 && now + delayMs <= timeMsMax)
    return now + Math.ceil(delayMs);
  warnOnce(`${call} ignores delayMs, ${hasTime ? "because the item has another time" : "which takes a number from 0"}`);
  return undefined;
}

/** BullMQ Pro's and graphile-worker's options for jobs that run one at a time. */
export const groupNames: readonly string[] = ["group", "queueName"];

export function warnOfGroups(call: string, options: GivenOptions): void {
  for (const name of groupNames)
    if (options[name] !== undefined)
      warnOnce(`${call} does not take ${name}; use orderingKey to run the items of one key one at a time, in order`);
}

/** Whether a dead item leaves its id free. With `removeOnFail: true`, BullMQ would have deleted that item. */
export function freesDeadId(call: string, options: GivenOptions, id: string | undefined): boolean {
  const { removeOnFail, deduplication, singletonKey } = options;
  if (removeOnFail === true && id !== undefined) return true;
  if (removeOnFail !== undefined)
    warnOnce(`${call} ignores removeOnFail, unless it is true and the item has an id; a worker takes keepDead`);
  return isGiven(deduplication) || isGiven(singletonKey);
}

/** graphile-worker replaces a job of the same key by default. Its `unsafe_dedupe` is what a plain id does. */
export function replacesByJobKey(options: GivenOptions, id: string | undefined): boolean {
  const { jobKey, jobKeyMode: mode, replace } = options;
  if (!isGiven(mode)) return isGiven(jobKey);
  if (mode !== "replace" && mode !== "unsafe_dedupe" && mode !== "preserve_run_at")
    throw badRequest(`jobKeyMode is ${formatValue(mode)}, and takes "replace" or "unsafe_dedupe"`);
  if (id === undefined) return false;
  if (mode === "preserve_run_at")
    throw badRequest(
      'jobKeyMode "preserve_run_at" is not supported; use { id, delay } to keep the first time and value, ' +
        "or { id, replace: true, at } with a fixed time to run the newest value",
    );
  const replaces = replace ?? (isGiven(jobKey) && mode === "replace");
  if (replaces === (mode === "replace")) return mode === "replace";
  throw badRequest(`jobKeyMode "${mode}" does not fit the other options; use { id, replace: ${mode === "replace"} }`);
}

/** What to use in place of each field of BullMQ's `deduplication`, other than its id. */
const deduplicationAdvice = {
  ttl: "to run one item for each period, use { id, delay }; to debounce, use { id, replace: true, delay }",
  extend: "to debounce, use { id, replace: true, delay }",
  replace: "use { id, replace: true }",
  keepLastIfActive: "use { id, replace: true }",
};

export function checkDeduplication(fields: unknown): void {
  if (!isObject(fields)) return;
  for (const [name, advice] of Object.entries(deduplicationAdvice))
    if (fields[name]) throw badRequest(`deduplication.${name} is not supported; ${advice}`);
  const others = Object.entries(fields).filter(([name]) => !Object.hasOwn(deduplicationAdvice, name));
  checkOptions("deduplication", Object.fromEntries(others), { known: ["id"] });
}
