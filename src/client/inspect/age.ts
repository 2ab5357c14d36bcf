/**
 * @module
 * Describes the age of a change, for the command line and the console.
 */

const minuteMs = 60_000;
const hourMs = 60 * minuteMs;
const dayMs = 24 * hourMs;

/**
 * Such as "at least 12 minutes ago". Empty if the age is unknown or below a minute: it is a lower bound, so a small one
 * does not mean that the change is recent. It rounds down, and uses hours and days from two on.
 */
export function describeAge(ageMs: number | undefined): string {
  if (ageMs === undefined || !(ageMs >= minuteMs)) return "";
  if (ageMs >= 2 * dayMs) return `at least ${Math.floor(ageMs / dayMs)} days ago`;
  if (ageMs >= 2 * hourMs) return `at least ${Math.floor(ageMs / hourMs)} hours ago`;
  const minutes = Math.floor(ageMs / minuteMs);
  return `at least ${minutes} ${minutes === 1 ? "minute" : "minutes"} ago`;
}
