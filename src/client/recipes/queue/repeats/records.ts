/**
 * @module
 * The keys and records of a queue's repeats. Times are in milliseconds since 1970. Below `balsa/queue/<name>/`:
 *
 * - `repeat/data/<id>`: the JSON that each item gets.
 * - `repeat/last/<id>`: a `RepeatProgress`. It stays for a day after `unrepeat`, so that a new repeat of this id adds no tick
 *   again.
 * - `repeat/rule/<id>`: a `Rule`. The repeat exists while this key does.
 * - `repeat/time/<time>/<id>`: empty; the index. It has the time, in 15 digits, at which workers next look at the repeat.
 *   Only the three keys above decide what happens then, so workers can correct a stale or missing entry.
 * - `index/repeats`: empty; written with each rule, to wake idle workers. A restore has to put it even if it exists.
 *
 * In the order of keys, as a restore writes them, a rule follows its value and its progress, and precedes its entry.
 */

import { parseJson } from "../../../../base/json/lenient.ts";
import { isObject } from "../../../../base/json/object.ts";
import { timeMsMax } from "../../../../base/json/time.ts";
import {
  repeatEntryFolder,
  repeatProgressFolder,
  repeatRuleFolder,
  repeatSignalKey,
  repeatValueFolder,
  timeDigits,
} from "../../../../base/queue-format.ts";
import type { OwnOptions } from "../layout.ts";

/** What `repeat` was given, except the value. */
export interface Rule {
  readonly cron: string;
  readonly timezone: string;
  /** The age up to which a missed tick still adds its item. Default: no limit. */
  readonly catchUpMs?: number | undefined;
  readonly priority?: number | undefined;
  readonly own?: OwnOptions | undefined;
  /** The size of the value, by which workers form batches. */
  readonly bytes: number;
}

export interface RepeatProgress {
  /** When the expression was stored. Earlier ticks do not count as missed. */
  readonly since: number;
  /** The last tick that was added, dropped or too old. It never decreases. */
  readonly last?: number | undefined;
  /** The last tick that has added an item. See `itemIdOf`. */
  readonly added?: number | undefined;
  /** Equals `added` if the item before that one was dead. Workers of 0.15 copy it, so a flag would outlast its item. */
  readonly afterDead?: number | undefined;
  /** The time of the repeat's index entry: usually the next tick. `never` if there is none. */
  readonly due: number;
  /** When to report the last added item, if it has blocked a tick. `never` once it has been reported. */
  readonly reportAt?: number | undefined;
}

export const never: number = 10 ** timeDigits - 1;

export class RepeatKeys {
  readonly values: string;
  readonly progress: string;
  readonly rules: string;
  readonly entries: string;
  readonly changed: string;

  /** `prefix` is that of the queue. */
  constructor(prefix: string) {
    this.values = prefix + repeatValueFolder;
    this.progress = prefix + repeatProgressFolder;
    this.rules = prefix + repeatRuleFolder;
    this.entries = prefix + repeatEntryFolder;
    this.changed = prefix + repeatSignalKey;
  }

  entry(time: number, id: string): string {
    return `${this.entries}${String(time).padStart(timeDigits, "0")}/${id}`;
  }

  parseEntry(key: string): { readonly time: number; readonly id: string } {
    const name = key.slice(this.entries.length);
    return { time: Number(name.slice(0, timeDigits)) || 0, id: name.slice(timeDigits + 1) };
  }
}

/** The id of the item that a tick adds. */
export function itemIdOf(id: string, tick: number): string {
  return `repeat:${id}:${new Date(tick).toISOString()}`;
}

/** Parses a rule. Undefined for a value that no queue wrote. */
export function parseRule(value: Uint8Array): Rule | undefined {
  const fields = parseJson(value);
  if (!isObject(fields)) return undefined;
  const { cron, timezone, bytes } = fields;
  const isRule = typeof cron === "string" && typeof timezone === "string" && typeof bytes === "number";
  return isRule ? { ...fields, cron, timezone, bytes } : undefined;
}

/** Parses a repeat's progress. Undefined for a value that no queue wrote. */
export function parseRepeatProgress(value: Uint8Array): RepeatProgress | undefined {
  const fields = parseJson(value);
  if (!isObject(fields)) return undefined;
  const { since, due, last = 0, added = 0, reportAt = 0 } = fields;
  if (![since, due, last, added, reportAt].every(Number.isSafeInteger)) return undefined;
  if (Math.abs(Number(added)) > timeMsMax) return undefined;
  return { ...fields, since: Number(since), due: Number(due) };
}

/** For a restore: the existing progress with the later last tick of a backup. Undefined if the backup has none. */
export function mergeProgress(existing: Uint8Array, saved: Uint8Array): string | undefined {
  const [current, other] = [parseRepeatProgress(existing), parseRepeatProgress(saved)];
  if (other?.last === undefined || other.last <= (current?.last ?? Number.NEGATIVE_INFINITY)) return undefined;
  const { since, due } = current ?? other;
  return JSON.stringify({
    since,
    last: other.last,
    added: other.added ?? current?.added,
    due,
  } satisfies RepeatProgress);
}
