/**
 * @module
 * Parses the times of flags and imports, as people type them, or copy them from a log or a backup's name.
 */

import { parseDurationMs } from "../../base/json/duration.ts";
import { parseTimeMs } from "../../base/json/time.ts";

const isoPattern = /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d)(:\d\d(?:[.,]\d+)?)? ?(?:(Z)|([+-]\d\d)(?::?(\d\d))?)?)?$/i;
/** As in the names of backups: `20300131T120000Z`, or `20300131T120000123Z` with milliseconds. */
const compactPattern = /^(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)(?<ms>\d{3})?Z$/i;
/** As in text logs: `12:00:00.123Z`. The Z is required, because a time without it could be local or UTC. */
const timeOfDayPattern = /^\d\d:\d\d[\d:.]*Z$/i;

const dayMs = 86_400_000;
/** A log's clock may be ahead of this one. Its latest lines must not be taken for yesterday's. */
const skewMsMax = 5 * 60_000;

/**
 * Returns milliseconds since 1970, or undefined if the text is no such time. A time without an offset is local, and a
 * date alone is its first instant. A local time that occurs twice, when summer time ends, is the earlier one. A
 * time of day is its latest occurrence.
 */
export function parsePastTimeMs(text: string, nowMs: number): number | undefined {
  const agoMs = parseDurationMs(text.replace(/ ago$/, ""));
  if (agoMs !== undefined) return Math.max(0, nowMs - agoMs);
  if (timeOfDayPattern.test(text)) {
    const sinceMidnightMs = parseInstantMs(`1970-01-01T${text}`);
    if (sinceMidnightMs === undefined) return undefined;
    return Math.floor((nowMs + skewMsMax - sinceMidnightMs) / dayMs) * dayMs + sinceMidnightMs;
  }
  return parseInstantMs(text, "local");
}

/**
 * Returns milliseconds since 1970, or undefined if the text is no ISO time. A zone is required by default: otherwise
 * the machine that runs a script or an import would decide when its keys expire.
 */
export function parseInstantMs(text: string, defaultZone?: "local"): number | undefined {
  // The 0 gives the fraction a digit if there are no milliseconds.
  const iso = text.replace(compactPattern, "$1-$2-$3T$4:$5:$6.$<ms>0Z");
  const [, day, minute = "00:00", seconds = ":00", utc, zoneHours, zoneMinutes = "00"] = isoPattern.exec(iso) ?? [];
  if (day === undefined) return undefined;
  const zone = zoneHours === undefined ? "Z" : `${zoneHours}:${zoneMinutes}`;
  const ms = parseTimeMs(`${day}T${minute}${seconds.replace(",", ".")}${zone}`);
  if (ms === undefined || utc !== undefined || zoneHours !== undefined) return ms;
  // Without its Z, JavaScript reads the same fields as local time.
  return defaultZone && Date.parse(new Date(ms).toISOString().slice(0, -1));
}
