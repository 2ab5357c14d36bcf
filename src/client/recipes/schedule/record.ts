/**
 * @module
 * The stored state of a schedule: JSON with times in RFC 3339.
 */

import { textOf } from "../../../base/bytes.ts";
import { parseJson } from "../../../base/json/lenient.ts";
import { isObject, type JsonObject } from "../../../base/json/object.ts";
import type { Item } from "../../api/item.ts";
import { badRequest } from "../../support/call-error.ts";
import { describeFailure, describeStack } from "../../support/thrown.ts";
import type { Ticks } from "./ticks.ts";

/** Times are in milliseconds since 1970. */
export interface Times {
  /** When the expression was first scheduled. Earlier ticks do not count as missed. */
  readonly since: number;
  /** The last tick that was claimed. */
  readonly last?: number | undefined;
}

export interface Expression {
  readonly cron: string;
  readonly timezone: string;
}

export interface ScheduleRecord extends Times, Expression {
  /** The expression that was started last, if an older process has claimed a tick of another one since. */
  readonly started?: Expression | undefined;
  /** Set by a claim that follows a failed run, and kept until a run succeeds. */
  readonly failing?: boolean | undefined;
  /** Set by a claim, and removed when its run has ended. Without the key `running`, the run has lost its process. */
  readonly unfinished?: boolean | undefined;
}

/** The last run that failed. */
export interface FailedRun {
  readonly tick: number;
  readonly error: string;
  readonly stack: string;
}

/** The last error expires, so that a removed schedule leaves none behind. */
export const errorKeptMs: number = 90 * 86_400_000;
const errorLengthMax = 4_096;
const shortErrorLengthMax = 512;

export function isSameExpression(one: Expression, other: Expression | undefined): boolean {
  return one.cron === other?.cron && one.timezone === other.timezone;
}

/** `state` holds the record. `running` exists, under a lease, while a tick runs. `error` holds a FailedRun. */
export function scheduleKeysOf(prefix: string): Readonly<Record<"state" | "running" | "error", string>> {
  return { state: `${prefix}state`, running: `${prefix}running`, error: `${prefix}error` };
}

/** The time up to which no tick can be claimed any more. */
export function floorOf({ since, last = since }: Times): number {
  return Math.max(since, last);
}

/** Adds `next`, which is only for operators and tools. `newest` is the expression that was started last. */
export function encodeRecord(
  ticks: Ticks,
  times: Times & Pick<ScheduleRecord, "failing" | "unfinished">,
  newest: Expression = ticks,
): string {
  const { cron, timezone } = ticks;
  const next = ticks.after(floorOf(times));
  const started = isSameExpression(ticks, newest) ? undefined : { cron: newest.cron, timezone: newest.timezone };
  const dates = { since: dateOf(times.since), last: dateOf(times.last), next: dateOf(next) };
  const marks = { failing: times.failing || undefined, unfinished: times.unfinished || undefined };
  return JSON.stringify({ cron, timezone, ...dates, started, ...marks });
}

/** A stored record after a run has succeeded. */
export function withoutFailing(value: Uint8Array): string {
  const marks = ["failing", "unfinished"];
  return JSON.stringify(parseJson(value), (name, field: unknown) => (marks.includes(name) ? undefined : field));
}

/** Throws `BAD_REQUEST` if the key holds something else. Replacing it could repeat a tick. */
export function decodeScheduleRecord({ key, value }: Pick<Item, "key" | "value">): ScheduleRecord {
  const record = parseScheduleRecord(value);
  if (record !== undefined) return record;
  throw badRequest(`the key ${textOf(key)} does not hold the state of a schedule; delete it to start again`);
}

/** Undefined for a value that no schedule wrote. */
export function parseScheduleRecord(value: Uint8Array): ScheduleRecord | undefined {
  const fields = parseJson(value);
  if (!isExpression(fields)) return undefined;
  const { cron, timezone, started, failing, unfinished } = fields;
  const since = timeOf(fields["since"]);
  const last = fields["last"] === null ? undefined : timeOf(fields["last"]);
  if (Number.isNaN(floorOf({ since, last }))) return undefined;
  const marks = { failing: failing === true, unfinished: unfinished === true };
  return { cron, timezone, since, last, ...marks, ...(isExpression(started) ? { started } : {}) };
}

/** The stored `next`: the first tick without a claim, or Infinity. Undefined for a value that no schedule wrote. */
export function parseUnclaimedTick(value: Uint8Array): number | undefined {
  const fields = parseJson(value);
  if (!isExpression(fields)) return undefined;
  const tick = fields["next"] === null ? Number.POSITIVE_INFINITY : timeOf(fields["next"]);
  return Number.isNaN(tick) ? undefined : tick;
}

/** `isShort`: as a nearly full disk takes it. */
export function encodeFailedRun(tick: number, cause: unknown, isShort = false): string {
  const error = describeFailure(cause).slice(0, isShort ? shortErrorLengthMax : errorLengthMax);
  return JSON.stringify({ tick: dateOf(tick), error, stack: isShort ? "" : describeStack(cause) });
}

/** Undefined for a value that no schedule wrote. */
export function decodeFailedRun(value: Uint8Array): FailedRun | undefined {
  const fields = parseJson(value);
  if (!isObject(fields)) return undefined;
  const { error, stack } = fields;
  const tick = timeOf(fields["tick"]);
  return typeof error === "string" && typeof stack === "string" && !Number.isNaN(tick)
    ? { tick, error, stack }
    : undefined;
}

function isExpression(value: unknown): value is JsonObject & Expression {
  return isObject(value) && typeof value["cron"] === "string" && typeof value["timezone"] === "string";
}

function timeOf(field: unknown): number {
  return typeof field === "string" ? Date.parse(field) : Number.NaN;
}

function dateOf(ms: number | undefined): Date | null {
  return ms === undefined ? null : new Date(ms);
}
