/**
 * @module
 * Parses a time in the past as people type it: in ISO 8601, or as a duration ago.
 */

import { parseDurationMs } from "../../../base/json/duration.ts";
import { parseTimeMs } from "../../../base/json/time.ts";

const isoPattern = /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d)(:\d\d(?:[.,]\d+)?)? ?(?:(Z)|([+-]\d\d)(?::?(\d\d))?)?)?$/i;

/**
 * Returns milliseconds since 1970, or undefined if the text is no such time. A time without an offset is local, and a
 * date alone is its first instant. A local time that occurs twice, when summer time ends, is the earlier one.
 */
export function parsePastTimeMs(text: string, nowMs: number): number | undefined {
  const agoMs = parseDurationMs(text.replace(/ ago$/, ""));
  if (agoMs !== undefined) return Math.max(0, nowMs - agoMs);
  const [, day, minute = "00:00", seconds = ":00", utc, zoneHours, zoneMinutes = "00"] = isoPattern.exec(text) ?? [];
  if (day === undefined) return undefined;
  const zone = zoneHours === undefined ? "Z" : `${zoneHours}:${zoneMinutes}`;
  const ms = parseTimeMs(`${day}T${minute}${seconds.replace(",", ".")}${zone}`);
  if (ms === undefined || utc !== undefined || zoneHours !== undefined) return ms;
  // Without its Z, JavaScript reads the same fields as local time.
  return Date.parse(new Date(ms).toISOString().slice(0, -1));
}
