/**
 * @module
 * `Range`: a part of a value, so that a download goes on where it broke off (RFC 9110, section 14).
 */

/** [from, to) */
export interface ByteRange {
  readonly from: number;
  readonly to: number;
}

/** One range. Several are answered with the whole value, which the RFC allows. */
const rangeForm = /^bytes\s*=\s*(?:(\d{1,15})\s*-\s*(\d{1,15})?|-\s*(\d{1,15}))\s*$/i;

/** The bytes that are asked for of `length`; null when there are none; undefined when the field is to be ignored. */
export function parseByteRange(field: string, length: number): ByteRange | null | undefined {
  const found = rangeForm.exec(field);
  if (found === null) return undefined;
  const [, first, last, suffix] = found;
  if (suffix !== undefined) {
    const bytes = Math.min(length, Number(suffix));
    if (bytes > 0) return { from: length - bytes, to: length };
    // Nothing of a value, and all of an empty one: no Content-Range can say the latter.
    return Number(suffix) === 0 ? null : undefined;
  }
  const from = Number(first);
  const to = last === undefined ? length : Number(last) + 1;
  if (to <= from && last !== undefined) return undefined;
  return from < length ? { from, to: Math.min(length, to) } : null;
}
