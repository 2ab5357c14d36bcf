import { expect } from "chai";
import { describe, it } from "mocha";
import { BalsaError } from "../../../src/base/errors/balsa-error.ts";
import { parseTransaction } from "../../../src/server/http/writes/transaction-body.ts";
import { durationOf } from "./duration.ts";
import { hangMs } from "./target.ts";

const bodyBytes = 2 * 1024 * 1024;
const limits = { keyBytesMax: 4096, valueBytesMax: 1024 * 1024 };

/** Bodies of the maximum size, built to be slow to parse. */
const large: readonly (readonly [what: string, body: string])[] = [
  ["many operations", `{"then":[${repeated('{"get":{"key":"a"}},')}{}]}`],
  ["many empty objects", `{"if":[${repeated("{},")}{}]}`],
  ["many names", `{${Array.from({ length: 200_000 }, (_, at) => `"${at}":1`).join()}}`],
  ["many levels", `${repeated('{"a":')}1`],
  ["many lists", repeated("[")],
  ["many escapes", `{"a":"${repeated("\\\\")}"}`],
  ["many escaped names", `{"if":[${repeated('{"\\u0061":1},')}{}]}`],
  ["many quotes", `{"a":"${repeated('\\"')}"}`],
  ["a string without end", `{"a":"${repeated('\\"')}`],
  ["many spaces", `{"a":${repeated(" ")}"1"}`],
];

function repeated(text: string): string {
  return text.repeat(Math.floor((bodyBytes - 64) / text.length));
}

/** Returns whether parsing succeeded. Throws any error that is not a rejection. */
function isRead(read: () => unknown): boolean {
  try {
    read();
    return true;
  } catch (error) {
    if (error instanceof BalsaError) return false;
    throw error;
  }
}

describe("hostile transactions", () => {
  for (const [what, body] of large)
    it(`2 MiB of ${what} are rejected within ${hangMs} ms`, () => {
      const bytes = Buffer.from(body);
      const tookMs = durationOf(() => expect(isRead(() => parseTransaction(bytes, limits))).to.equal(false), hangMs);
      expect(tookMs).to.be.below(hangMs);
    });
});
