/**
 * @module
 * Parses times in the format of RFC 3339, as they appear in requests, exports and arguments, and `Temporal.Instant`.
 */

/** What Balsa reads of a `Temporal.Instant`. This needs neither that global nor its declarations. */
interface TemporalInstant {
  readonly [Symbol.toStringTag]: "Temporal.Instant";
  readonly epochMilliseconds: number;
}

/** A `Date` or a `Temporal.Instant`. */
export type Instant = Date | TemporalInstant;

const pattern = /^(\d{4}-\d\d-\d\d)T(\d\d:\d\d):(\d\d)(?:\.(\d+))?(?:Z|([+-])([01]\d|2[0-3]):([0-5]\d))$/i;

/** The end of the year 9999 in UTC. RFC 3339 cannot write a later time. */
export const timeMsMax = 253_402_300_799_999;

export const timeHint = "a time with a zone, such as 2030-01-31T12:00:00Z";

/** The milliseconds since 1970 of an `Instant` from any realm. NaN for an invalid Date, and undefined for other types. */
export function toInstantMs(value: unknown): number | undefined {
  const tag = Object.prototype.toString.call(value);
  if (tag === "[object Date]") return (value as Date).getTime();
  return tag === "[object Temporal.Instant]" ? (value as TemporalInstant).epochMilliseconds : undefined;
}

/**
 * Returns milliseconds since 1970, or undefined if the text is no such time. `Date.parse` would accept 30 February, and
 * guess a missing zone. Digits below a millisecond are dropped, and a leap second is the second after it.
 */
export function parseTimeMs(text: string): number | undefined {
  const match = pattern.exec(text);
  if (match === null) return undefined;
  const [, day, minute, seconds, fraction = "", sign, zoneHours = "0", zoneMinutes = "0"] = match;
  const start = `${day}T${minute}:00.000Z`;
  const startMs = Date.parse(start);
  if (Number.isNaN(startMs) || new Date(startMs).toISOString() !== start || Number(seconds) > 60) return undefined;
  const zoneMs = (sign === "-" ? -1 : 1) * (Number(zoneHours) * 60 + Number(zoneMinutes)) * 60_000;
  const ms = startMs + Number(seconds) * 1000 + Number(fraction.padEnd(3, "0").slice(0, 3)) - zoneMs;
  return ms <= timeMsMax ? ms : undefined;
}
