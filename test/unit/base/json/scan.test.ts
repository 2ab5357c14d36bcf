import { expect } from "chai";
import { describe, it } from "mocha";
import { hasInexactInteger } from "../../../../src/base/json/scan.ts";

describe("hasInexactInteger", () => {
  it("finds an integer whose digits would change", () => {
    for (const json of ["9007199254740993", '{"a":["\\"",-1234567890123456789]}', `${2n ** 60n}`, `${10n ** 21n}`])
      expect(hasInexactInteger(json), json).to.equal(true);
  });

  it("accepts strings, fractions, and what JSON.stringify writes", () => {
    const written = JSON.stringify([2 ** 53, 2 ** 60, -(2 ** 69), 1e21, 0.1 + 0.2]);
    for (const json of ['{"9007199254740993":"\\"9007199254740993"}', "0.12345678901234567890", written])
      expect(hasInexactInteger(json), json).to.equal(false);
  });
});
