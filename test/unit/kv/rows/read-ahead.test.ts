import { expect } from "chai";
import { describe, it } from "mocha";
import { ReadAhead, RowsMissingError } from "../../../../src/kv/rows/read-ahead.ts";
import type { Scan } from "../../../../src/kv/rows/row.ts";
import { bytes } from "../support.ts";

function missingOf(readAhead: ReadAhead, scan: Scan): RowsMissingError {
  try {
    Array.from(readAhead.rows(scan));
  } catch (error) {
    if (error instanceof RowsMissingError) return error;
  }
  return expect.fail("rows are missing");
}

describe("reading ahead", () => {
  it("does not read again the start of a scan that its command has passed", () => {
    const readAhead = new ReadAhead();
    const scan: Scan = { from: bytes("a"), to: bytes("m"), order: "asc" };
    const later: Scan = { from: bytes("x"), to: bytes("z"), order: "asc" };
    readAhead.add(scan, [{ key: bytes("b"), value: bytes("v") }], false);
    const { rest } = missingOf(readAhead, scan);
    const wanted = readAhead.wanted(missingOf(readAhead, rest), [scan, later]);
    expect(wanted.map((each) => each.scan)).to.deep.equal([rest, later]);
  });
});
