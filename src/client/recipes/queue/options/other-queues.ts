/**
 * @module
 * The options of BullMQ, pg-boss and graphile-worker: which are obeyed, which rejected, and which do no harm.
 */

import { formatValue } from "../../../../base/errors/format-value.ts";
import { isObject } from "../../../../base/json/object.ts";
import { checkOptions } from "../../../check/options.ts";
import { badRequest } from "../../../support/call-error.ts";

export type GivenOptions = Readonly<Record<string, unknown>>;

/** Other libraries take null for none. */
export function isGiven(value: unknown): boolean {
  return value !== undefined && value !== null;
}

/** BullMQ's options for what it retains of a job. They do not change whether, when or how often an item runs. */
export const harmlessNames: readonly string[] = ["removeOnComplete", "removeOnFail", "keepLogs", "stackTraceLimit"];

/** What to use in place of an option of `add`, by its name in lower case. */
export const addAdvice: Readonly<Record<string, string>> = {
  queuename: "use orderingKey to run the items of one key one at a time, in order",
  groupconcurrency: "use group: { id, concurrency }",
  singletonseconds: 'use { id, uniqueFor: "60s" }',
  repeat: "an item does not repeat; use the queue's repeat(id, cron, value), with a cron expression",
  opts: 'use add(value, { delay: "10m" }) or addMany([{ value, delay }])',
  maxattempts: "use attempts",
  retrylimit: "use attempts, which includes the first one",
};

/** Whether a dead item leaves its id free. With `removeOnFail: true`, BullMQ would have deleted that item. */
export function freesDeadId(options: GivenOptions, id: string | undefined): boolean {
  const { removeOnFail, deduplication, singletonKey } = options;
  return (removeOnFail === true && id !== undefined) || isGiven(deduplication) || isGiven(singletonKey);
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
  ttl: "to run one item for each period, use { id, uniqueFor }; to debounce, use { id, replace: true, delay }",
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
