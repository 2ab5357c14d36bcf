/**
 * @module
 * The `Date` field, which changes once a second.
 */

let cachedSecond = 0;
let cached = "";

/** The current time in the format of RFC 9110, section 5.6.7. */
export function httpDate(): string {
  const nowMs = Date.now();
  const second = Math.floor(nowMs / 1000);
  if (second !== cachedSecond) {
    cachedSecond = second;
    cached = new Date(nowMs).toUTCString();
  }
  return cached;
}
