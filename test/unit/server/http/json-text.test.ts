import { expect } from "chai";
import { describe, it } from "mocha";
import { checkedJsonText, parseJsonObject } from "../../../../src/server/parse/json-text.ts";

describe("a body that is not JSON", () => {
  const parsers = { "an object": parseJsonObject, "any value": (body: Uint8Array) => checkedJsonText(body, 8) };
  const bodyOf = (spaces: number): Buffer => Buffer.from(`{${" ".repeat(spaces)}1}`);

  for (const [what, parse] of Object.entries(parsers))
    it(`is searched for its error only in the first 64 KiB, if the route takes ${what}`, () => {
      expect(() => parse(bodyOf(60_000))).to.throw("line 1, column 60002: a name in double quotes is expected");
      expect(() => parse(bodyOf(900_000))).to.throw("line 1, column 65537: the error is here or later");
    });
});
