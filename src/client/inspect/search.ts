/**
 * @module
 * Finds literal text in the name or value of a key, ignoring ASCII case.
 */

import { bytesOf } from "../../base/bytes.ts";

/** Each byte, with `A` to `Z` in lower case. */
const lowerCase = Uint8Array.from({ length: 256 }, (_, byte) => (byte >= 0x41 && byte <= 0x5a ? byte + 0x20 : byte));

/**
 * Knuth-Morris-Pratt, which takes linear time. Outside a partial match, it skips ahead as Horspool's algorithm does.
 * The empty text is found everywhere.
 *
 * @example
 * const search = new TextSearch("db.internal");
 * const found = page.items.filter((item) => search.matches(item));
 */
export class TextSearch {
  readonly #text: Uint8Array;
  /** By the length of a partial match: the length of the longest shorter one that ends at the same byte. */
  readonly #fallbacks: Uint32Array;
  /** By byte: how far a window that ends in it can move without passing a match. */
  readonly #skips: Uint32Array;

  constructor(text: string) {
    const bytes = bytesOf(text).map((byte) => lowerCase[byte] ?? byte);
    this.#text = bytes;
    this.#fallbacks = new Uint32Array(bytes.length + 1);
    for (let at = 1; at < bytes.length; at++)
      this.#fallbacks[at + 1] = this.#extend(this.#fallbacks[at] ?? 0, bytes[at] ?? 0);
    this.#skips = Uint32Array.from(lowerCase, (byte) => bytes.length - 1 - bytes.lastIndexOf(byte));
  }

  /** A match never spans the name and the value. */
  matches({ key, value }: { readonly key: Uint8Array; readonly value: Uint8Array }): boolean {
    return this.isIn(key) || this.isIn(value);
  }

  isIn(bytes: Uint8Array): boolean {
    return this.indexIn(bytes) >= 0;
  }

  /** The offset of the first match, or -1. */
  indexIn(bytes: Uint8Array): number {
    const { length } = this.#text;
    const skips = this.#skips;
    let matched = 0;
    let at = 0;
    while (matched < length) {
      if (at - matched + length > bytes.length) return -1;
      const skip = matched === 0 ? (skips[bytes[at + length - 1] ?? 0] ?? 0) : 0;
      if (skip > 0) at += skip;
      else matched = this.#extend(matched, lowerCase[bytes[at++] ?? 0] ?? 0);
    }
    return at - length;
  }

  /** The length of the partial match after one more byte. */
  #extend(before: number, byte: number): number {
    let matched = before;
    while (matched > 0 && this.#text[matched] !== byte) matched = this.#fallbacks[matched] ?? 0;
    return this.#text[matched] === byte ? matched + 1 : 0;
  }
}
