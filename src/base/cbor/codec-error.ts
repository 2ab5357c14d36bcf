/**
 * @module
 * The error for malformed external bytes.
 */

/**
 * Bytes, or a value decoded from them, are not what this version writes. Expected for untrusted input, and not a bug.
 */
export class CodecError extends Error {
  /** A description that is safe to log: it never includes the input. */
  readonly what: string;
  /** The offset in the input, from 0. It is 0 for a wrong shape found after decoding. */
  readonly offset: number;

  constructor(what: string, offset: number) {
    super(`${what} (at byte ${offset})`);
    this.name = "CodecError";
    this.what = what;
    this.offset = offset;
  }
}
