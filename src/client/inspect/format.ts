/**
 * @module
 * Formats numbers, sizes and times for display.
 */

const counts = new Intl.NumberFormat("en-US", { maximumFractionDigits: 0 });
const threeDigits = new Intl.NumberFormat("en-US", { maximumSignificantDigits: 3 });
const sizeUnits = ["B", "KiB", "MiB", "GiB", "TiB"];

/** `1,234,567` */
export function formatCount(count: number): string {
  return counts.format(count);
}

/** `1 key`, `2 keys` */
export function plural(count: number, one: string, many = `${one}s`): string {
  return `${formatCount(count)} ${count === 1 ? one : many}`;
}

/** `512 B`, `1.5 MiB` */
export function formatBytes(bytes: number): string {
  const power = Math.min(Math.floor(Math.log2(Math.max(bytes, 1)) / 10), sizeUnits.length - 1);
  const size = bytes / 1024 ** power;
  return `${size >= 100 ? formatCount(size) : threeDigits.format(size)} ${sizeUnits[power]}`;
}

/** `0.42 ms`, `12 s`, `3 min 5 s`, `2 d 4 h` */
export function formatDuration(ms: number): string {
  if (ms < 999.5) return `${threeDigits.format(Math.max(ms, 0))} ms`;
  if (ms < 10_000) return `${Math.round(ms / 100) / 10} s`;
  const seconds = Math.round(ms / 1_000);
  if (seconds < 60) return `${seconds} s`;
  if (seconds < 3_600) return twoUnits(seconds, 60, "min", "s");
  if (seconds < 86_400) return twoUnits(Math.floor(seconds / 60), 60, "h", "min");
  return twoUnits(Math.floor(seconds / 3_600), 24, "d", "h");
}

function twoUnits(amount: number, ratio: number, large: string, small: string): string {
  const rest = amount % ratio;
  return `${formatCount(Math.floor(amount / ratio))} ${large}${rest === 0 ? "" : ` ${rest} ${small}`}`;
}

/** `in 5 s`, `3 min ago`, `now` */
export function formatRelative(atMs: number, nowMs: number): string {
  const seconds = Math.round((atMs - nowMs) / 1_000);
  if (seconds === 0) return "now";
  const duration = formatDuration(Math.abs(seconds) * 1_000);
  return seconds > 0 ? `in ${duration}` : `${duration} ago`;
}

/** `2030-01-31 12:00:00`, in the local time zone. */
export function formatTime(atMs: number): string {
  const local = new Date(atMs - new Date(atMs).getTimezoneOffset() * 60_000);
  return Number.isNaN(local.getTime()) ? "invalid time" : local.toISOString().slice(0, -5).replace("T", " ");
}
