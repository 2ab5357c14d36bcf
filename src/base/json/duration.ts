/**
 * @module
 * Parses durations: what people type, such as `1h30m` or `30 seconds`, the plain form that requests carry, and
 * `Temporal.Duration`.
 */

/** What Balsa reads of a `Temporal.Duration`. This needs neither that global nor its declarations. */
interface TemporalDuration extends Readonly<Record<"years" | "months" | TemporalUnit, number>> {
  readonly [Symbol.toStringTag]: "Temporal.Duration";
}

type TemporalUnit =
  "weeks" | "days" | "hours" | "minutes" | "seconds" | "milliseconds" | "microseconds" | "nanoseconds";

/** Text such as `"30s"` or `"1h30m"`, or a `Temporal.Duration` without months and years. A day has 24 hours. */
export type Duration = string | TemporalDuration;

const nsPerMs = 1_000_000n;
/** Largest first. `M` is missing on purpose: it may mean months. */
const units: readonly (readonly [names: RegExp, ns: bigint, field: TemporalUnit])[] = [
  [/^(w|weeks?)$/, 604_800_000n * nsPerMs, "weeks"],
  [/^(d|days?)$/, 86_400_000n * nsPerMs, "days"],
  [/^(h|hrs?|hours?)$/, 3_600_000n * nsPerMs, "hours"],
  [/^(m|mins?|minutes?)$/, 60_000n * nsPerMs, "minutes"],
  [/^(s|secs?|seconds?)$/, 1_000n * nsPerMs, "seconds"],
  [/^(ms|msecs?|milliseconds?)$/, nsPerMs, "milliseconds"],
  [/^[u\u00b5\u03bc]s$/, 1_000n, "microseconds"],
  [/^ns$/, 1n, "nanoseconds"],
];
const partPattern = /(\d{1,12})(?:\.(\d{1,24}))? ?([A-Za-z\u00b5\u03bc]+)(?:(?:,? and |, | )(?=\d))?/gy;
const plainPattern = /^(?:[\d.]+(?:[mu\u00b5\u03bcn]s|[smhd]))+$/;
const wholeMsPattern = /^\d{1,12}ms$/;
/** Nodes of every version read this form. */
const oneUnitPattern = /^\d{1,12}(ms|s|m|h|d)$/;

/**
 * Returns milliseconds, rounded up, or undefined if the text is not a duration. The units of its parts have to fall.
 * It counts in integers, because floating point would round `1.1h` up to a millisecond more.
 */
export function parseDurationMs(text: string): number | undefined {
  let totalNs = 0n;
  let length = 0;
  let lastUnitNs: bigint | undefined;
  for (const [part, whole = "", fraction = "", name = ""] of text.matchAll(partPattern)) {
    const unitNs = units.find(([names]) => names.test(name.length > 2 ? name.toLowerCase() : name))?.[1];
    if (unitNs === undefined || (lastUnitNs !== undefined && unitNs >= lastUnitNs)) return undefined;
    totalNs += divideUp(BigInt(whole + fraction) * unitNs, 10n ** BigInt(fraction.length));
    length += part.length;
    lastUnitNs = unitNs;
  }
  const totalMs = Number(divideUp(totalNs, nsPerMs));
  return length > 0 && length === text.length && Number.isSafeInteger(totalMs) ? totalMs : undefined;
}

/** Whether the value has the type of a duration. It may still be invalid. */
export function isDuration(value: unknown): value is Duration {
  return typeof value === "string" || Object.prototype.toString.call(value) === "[object Temporal.Duration]";
}

/** Like `parseDurationMs`, for any value. Months and years have no fixed length, so they give undefined. */
export function toDurationMs(value: unknown): number | undefined {
  if (!isDuration(value)) return undefined;
  if (typeof value === "string") return parseDurationMs(value);
  if (value.years !== 0 || value.months !== 0) return undefined;
  const totalNs = units.reduce((sum, [, unitNs, field]) => sum + BigInt(value[field]) * unitNs, 0n);
  const totalMs = Number(divideUp(totalNs, nsPerMs));
  return totalNs >= 0n && Number.isSafeInteger(totalMs) ? totalMs : undefined;
}

function divideUp(dividend: bigint, divisor: bigint): bigint {
  return (dividend + divisor - 1n) / divisor;
}

/** Accepts only units from `ns` to `d`, without spaces: `30s`, or as Go prints durations, `1m0s` and `1.5s`. */
export function parsePlainDurationMs(text: string): number | undefined {
  // Each request of Balsa's client has its timeout in this form.
  if (wholeMsPattern.test(text)) return Number.parseInt(text, 10);
  return plainPattern.test(text) ? parseDurationMs(text) : undefined;
}

/** Rewrites a duration as a whole number with one unit. Returns anything else unchanged, for the node to reject. */
export function toPlainDuration<Given extends Duration | undefined>(duration: Given): Given | string {
  const ms = typeof duration === "string" && oneUnitPattern.test(duration) ? undefined : toDurationMs(duration);
  if (ms === undefined) return duration;
  return ms % 1_000 === 0 ? `${ms / 1_000}s` : `${ms}ms`;
}
