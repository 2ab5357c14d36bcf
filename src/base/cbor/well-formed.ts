/**
 * @module
 * Checks the structure of untrusted CBOR before it is decoded. cbor-x alone would accept bignums that block the thread
 * for seconds, tags that build objects and cycles, and any depth.
 */

import { CborReader, majorTypes } from "./cbor-reader.ts";
import { CodecError } from "./codec-error.ts";

/** Limits on what a decoder may build. The receiver of the bytes limits their length. */
export interface CodecLimits {
  /** The nesting depth of arrays and maps. */
  readonly depthMax: number;
  /** The items in all arrays and maps, including the outermost value. A map entry counts as two. */
  readonly itemsMax: number;
  /** The size of one text string. */
  readonly textBytesMax: number;
}

/** For anything that a peer may send: 65 536 items take less than 10 ms to decode. */
export const defaultCodecLimits: CodecLimits = { depthMax: 16, itemsMax: 65_536, textBytesMax: 4096 };

/** Throws `CodecError` unless `bytes` are exactly one value within `limits`, of the CBOR that `encode` writes. */
export function assertWellFormed(bytes: Uint8Array, limits: CodecLimits): void {
  const reader = new CborReader(bytes);
  // The items remaining at each depth. In a map, an even count means that a key is next.
  const pending: number[] = [];
  const isMap: boolean[] = [];
  let items = 1;
  let remaining = 1;
  let inMap = false;
  for (;;) {
    while (remaining === 0) {
      const outer = pending.pop();
      if (outer === undefined) {
        reader.readEnd();
        return;
      }
      remaining = outer;
      inMap = isMap.pop() ?? false;
    }
    const start = reader.offset;
    const keyExpected = inMap && remaining % 2 === 0;
    remaining -= 1;
    reader.readHead();
    const { major } = reader;
    if (keyExpected && major !== majorTypes.text) throw new CodecError("a map key that is not text", start);
    if (major === majorTypes.bytes || major === majorTypes.text) {
      if (major === majorTypes.text && reader.argument > limits.textBytesMax)
        throw new CodecError("too long a text", start);
      reader.skipString(start);
    } else if (major === majorTypes.array || major === majorTypes.map) {
      const childItems = major === majorTypes.map ? reader.argument * 2 : reader.argument;
      items += childItems;
      if (childItems > reader.remaining) throw new CodecError("a list longer than its bytes", start);
      if (items > limits.itemsMax) throw new CodecError("too many items", start);
      if (pending.length + 1 > limits.depthMax) throw new CodecError("too deep", start);
      pending.push(remaining);
      isMap.push(inMap);
      remaining = childItems;
      inMap = major === majorTypes.map;
    }
  }
}
