/**
 * @module
 * Parses `Range`, which requests part of a value, for example to resume a download (RFC 9110, section 14).
 */

/** [from, to) */
export interface ByteRange {
  readonly from: number;
  readonly to: number;
}

/** Matches a single range. A request for several gets the entire value, which the RFC allows. */
const rangePattern = /^bytes\s*=\s*(?:(\d{1,15})\s*-\s*(\d{1,15})?|-\s*(\d{1,15}))\s*$/i;

/**
 * The requested range of a value of `length` bytes; null if it is unsatisfiable; undefined if the header must be
 * ignored.
 */
export function parseByteRange(field: string, length: number): ByteRange | null | undefined {
  const found = rangePattern.exec(field);
  if (found === null) return undefined;
  const [, first, last, suffix] = found;
  if (suffix !== undefined) {
    const bytes = Math.min(length, Number(suffix));
    if (bytes > 0) return { from: length - bytes, to: length };
    // A suffix of 0 bytes is unsatisfiable. A suffix of an empty value is ignored: no Content-Range can express it.
    return Number(suffix) === 0 ? null : undefined;
  }
  const from = Number(first);
  const to = last === undefined ? length : Number(last) + 1;
  if (to <= from && last !== undefined) return undefined;
  return from < length ? { from, to: Math.min(length, to) } : null;
}
