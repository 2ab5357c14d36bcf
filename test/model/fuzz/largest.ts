/**
 * @module
 * Inputs of the maximum size, built to be slow to parse. Tests check which bound rejects each, and `npm run fuzz`
 * measures their time.
 */

import { defaultCodecLimits } from "../../../src/base/cbor/well-formed.ts";
import type { PairLimits } from "../../../src/server/http/writes/pairs-body.ts";

const bodyBytes = 2 * 1024 * 1024;

/** The most items that a list may have: the list itself also counts. */
export const listItemsMax: number = defaultCodecLimits.itemsMax - 1;

/** The items of a list that fills a frame of 16 MiB. */
export const frameItems: number = 16 * 1024 * 1024 - 5;

/** Items of one byte, and their values. */
export const smallestItems: readonly (readonly [byte: number, value: unknown])[] = [
  [0x00, 0],
  [0x60, ""],
  [0x80, []],
  [0xa0, {}],
];

export const frameFills: readonly number[] = [0x00, 0x20, 0x40, 0x60, 0x80, 0x81, 0xa0, 0xf6, 0xff];

/** The head of a CBOR list of `length` items, followed by `length` times the byte `fill`. */
export function cborList(length: number, fill: number): Uint8Array {
  const bytes = Buffer.alloc(5 + length, fill);
  bytes.writeUInt8(0x9a, 0);
  bytes.writeUInt32BE(length, 1);
  return bytes;
}

export const pairLimits: PairLimits = { keyBytesMax: 4096, valueBytesMax: 1024 * 1024 };

const tooMany = "more fields and values than any request takes";
const tooDeep = "nests objects and lists more than";
const unknownField = '"a"';

export const largestTransactions: readonly (readonly [what: string, body: string, reason: string])[] = [
  ["many operations", `{"then":[${repeated('{"get":{"key":"a"}},')}{}]}`, tooMany],
  ["many empty objects", `{"if":[${repeated("{},")}{}]}`, tooMany],
  ["many names", `{${Array.from({ length: 200_000 }, (_, at) => `"${at}":1`).join()}}`, tooMany],
  ["many levels", `${repeated('{"a":')}1`, tooDeep],
  ["many lists", repeated("["), tooDeep],
  ["many escapes", `{"a":"${repeated("\\\\")}"}`, unknownField],
  ["many escaped names", `{"if":[${repeated('{"\\u0061":1},')}{}]}`, tooMany],
  ["many quotes", `{"a":"${repeated('\\"')}"}`, unknownField],
  ["a string without end", `{"a":"${repeated('\\"')}`, "is not JSON"],
  ["many spaces", `{"a":${repeated(" ")}"1"}`, unknownField],
];

/** Repeats `text` until it nearly fills a body. */
export function repeated(text: string): string {
  return text.repeat(Math.floor((bodyBytes - 64) / text.length));
}
