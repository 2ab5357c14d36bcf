/**
 * @module
 * The options of a work queue, and their validation.
 */

import { checkOptions } from "../../check/options.ts";
import { checkBytes } from "../../check/value.ts";
import { badRequest, formatValue } from "../../support/call-error.ts";
import { checkTask } from "../../tasks/options.ts";
import type { TaskOptions } from "../../tasks/task.ts";

export interface AddOptions {
  /** Adding an id that the queue still holds changes nothing. Default: a random id. */
  readonly id?: string | undefined;
  /** How long the item waits before its first attempt, as `"10m"`. */
  readonly delay?: string | undefined;
}

export interface WorkOptions extends TaskOptions {
  /** How many items run at a time: 1 to 1000. Default 1. */
  readonly concurrency?: number | undefined;
  /** An attempt fails if its process is silent this long. Default `"30s"`. */
  readonly ttl?: string | undefined;
  /** An attempt fails if it runs longer. Default `"15m"`. */
  readonly timeout?: string | undefined;
  /** An item is dead after this many failed attempts. Default 5. */
  readonly attempts?: number | undefined;
  /** The pause after the first failed attempt. It doubles after each further one, up to a day. Default `"1s"`. */
  readonly backoff?: string | undefined;
}

export interface WorkSettings {
  readonly concurrency: number;
  readonly ttlMs: number;
  readonly timeoutMs: number;
  readonly attemptsMax: number;
  readonly backoffMs: number;
}

/** Each running item has a key under the client's lease, which holds 10 000 at most. */
const concurrencyMax = 1_000;
const unitMs: Readonly<Record<string, number>> = { ms: 1, s: 1000, m: 60_000, h: 3_600_000, d: 86_400_000 };
const durationMsMax = 365 * 86_400_000;

/** Returns the delay in milliseconds. */
export function checkAddOptions(options: AddOptions): number {
  checkOptions("add", options, { known: ["id", "delay"], critical: ["id", "delay"] });
  if (options.id !== undefined) checkId(options.id);
  return options.delay === undefined ? 0 : durationMsOf("delay", options.delay, 0);
}

export function checkId(id: unknown): void {
  if (typeof id !== "string" || id === "")
    throw badRequest(`the id is ${formatValue(id)}, and has to be a string that is not empty`);
  checkBytes("the id", id);
}

export function workSettingsOf(run: unknown, options: WorkOptions): WorkSettings {
  const ttlMs = checkTask("work", run, options, {
    ttl: "30s",
    more: ["concurrency", "timeout", "attempts", "backoff"],
  });
  const { concurrency = 1, timeout = "15m", attempts = 5, backoff = "1s" } = options;
  return {
    ttlMs,
    concurrency: countOf("concurrency", concurrency, concurrencyMax),
    timeoutMs: durationMsOf("timeout", timeout, 1),
    attemptsMax: countOf("attempts", attempts, Number.MAX_SAFE_INTEGER),
    backoffMs: durationMsOf("backoff", backoff, 0),
  };
}

function countOf(name: string, value: unknown, max: number): number {
  if (typeof value === "number" && Number.isInteger(value) && value >= 1 && value <= max) return value;
  const range = max === Number.MAX_SAFE_INTEGER ? "from 1" : `from 1 to ${max}`;
  throw badRequest(`${name} is ${formatValue(value)}, and takes a whole number ${range}`);
}

function durationMsOf(name: string, value: unknown, msMin: number): number {
  const [, count, unit = ""] = (typeof value === "string" && /^(\d{1,12})(ms|s|m|h|d)$/.exec(value)) || [];
  const ms = Number(count) * (unitMs[unit] ?? Number.NaN);
  if (ms >= msMin && ms <= durationMsMax) return ms;
  throw badRequest(
    `${name} is ${formatValue(value)}, and takes a duration from "${msMin}ms" to "365d", such as "30s" or "5m"`,
  );
}
