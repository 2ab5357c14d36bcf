/**
 * @module
 * The `Date` field, which changes once a second.
 */

let shownSecond = 0;
let shown = "";

/** The current time in the format of RFC 9110, section 5.6.7. */
export function httpDate(): string {
  const nowMs = Date.now();
  const second = Math.floor(nowMs / 1000);
  if (second !== shownSecond) {
    shownSecond = second;
    shown = new Date(nowMs).toUTCString();
  }
  return shown;
}
