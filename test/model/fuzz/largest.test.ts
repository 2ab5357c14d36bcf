import { expect } from "chai";
import { describe, it } from "mocha";
import { decodeUntrusted } from "../../../src/base/cbor/codec.ts";
import { CodecError } from "../../../src/base/cbor/codec-error.ts";
import { defaultCodecLimits } from "../../../src/base/cbor/well-formed.ts";
import { BalsaError } from "../../../src/base/errors/balsa-error.ts";
import { parseTransaction } from "../../../src/server/http/writes/transaction-body.ts";
import {
  cborList,
  frameFills,
  frameItems,
  largestTransactions,
  listItemsMax,
  pairLimits,
  smallestItems,
} from "./largest.ts";

describe("hostile CBOR", () => {
  const decodeList = (length: number, fill: number): unknown =>
    decodeUntrusted(cborList(length, fill), defaultCodecLimits);

  it("rejects a list that fills a frame at its head", () => {
    for (const fill of frameFills)
      expect(() => decodeList(frameItems, fill)).to.throw(CodecError, "too many items (at byte 0)");
  });

  it("decodes a list of 65 535 items, and rejects a longer list at its head", () => {
    for (const [byte, value] of smallestItems) {
      expect(decodeList(listItemsMax, byte)).to.deep.equal(Array.from({ length: 65_535 }, () => value));
      expect(() => decodeList(listItemsMax + 1, byte)).to.throw(CodecError, "too many items (at byte 0)");
    }
  });
});

describe("hostile transactions", () => {
  for (const [what, body, reason] of largestTransactions)
    it(`rejects 2 MiB of ${what}, and builds no large tree`, () => {
      const { parse } = JSON;
      let marks = 0;
      JSON.parse = (text, reviver) => {
        marks += text.match(/[{[,:]/g)?.length ?? 0;
        return parse(text, reviver);
      };
      try {
        expect(() => parseTransaction(Buffer.from(body), pairLimits)).to.throw(BalsaError, reason);
      } finally {
        JSON.parse = parse;
      }
      expect(marks, "the braces, brackets, commas and colons that reached JSON.parse").to.be.at.most(2);
    });
});
