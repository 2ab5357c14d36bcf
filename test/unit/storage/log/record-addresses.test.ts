import { expect } from "chai";
import * as fc from "fast-check";
import { describe, it } from "mocha";
import { AssertionError } from "../../../../src/base/errors/assert.ts";
import { RecordAddresses } from "../../../../src/storage/log/record-addresses.ts";

interface Address {
  readonly first: number;
  readonly last: number;
  readonly address: number;
}

const startIndex = 10;

const step = fc.record({
  kind: fc.constantFrom("append" as const, "append" as const, "drop" as const, "compact" as const),
  /** For an append, the number of entries. Otherwise a record and a position in it, counted from the end. */
  by: fc.integer({ min: 1, max: 6 }),
});

function addressesOf(records: readonly Address[]): RecordAddresses {
  const addresses = new RecordAddresses((records[0]?.first ?? 1) - 1);
  for (const { last, address } of records) addresses.append(last, address);
  return addresses;
}

describe("the address of a log record", () => {
  it("is known for every entry, whatever is appended, dropped and compacted", async () => {
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 60 }), (steps) => {
        const addresses = new RecordAddresses(startIndex);
        let start = startIndex;
        let address = 0;
        let records: Address[] = [];
        for (const { kind, by } of steps) {
          const end = records.at(-1)?.last ?? start;
          const chosen = records.at(-by);
          if (kind === "append") {
            address += by * 7;
            records.push({ first: end + 1, last: end + by, address });
            addresses.append(end + by, address);
          } else if (kind === "drop" && chosen !== undefined) {
            addresses.dropFrom(chosen.first);
            records = records.filter(({ first }) => first < chosen.first);
          } else if (kind === "compact") {
            const index = Math.max(start + 1, end - by);
            if (index > end) continue;
            const whole = records.filter(({ last }) => last <= index);
            const to = whole.at(-1)?.last ?? start;
            expect(addresses.endAtOrBelow(index)).to.equal(to);
            addresses.compact(to);
            start = to;
            records = records.filter(({ last }) => last > to);
          }
          expect(addresses.firstAddress).to.equal(records[0]?.address ?? null);
          for (const { first, last, address: at } of records) {
            expect(addresses.addressOf(first)).to.equal(at);
            for (let index = first; index <= last; index += 1) expect(addresses.firstOf(index)).to.equal(first);
          }
        }
      }),
      { numRuns: 300 },
    );
  });

  it("is unknown for an entry that no record holds", () => {
    const addresses = addressesOf([
      { first: 11, last: 13, address: 1 },
      { first: 14, last: 14, address: 1 },
    ]);
    for (const index of [10, 15]) expect(() => addresses.firstOf(index)).to.throw(AssertionError);
    expect(() => addresses.addressOf(12)).to.throw(AssertionError);
    expect(addresses.endAtOrBelow(14)).to.equal(14);
    expect(new RecordAddresses(10).endAtOrBelow(10)).to.equal(10);
  });

  it("changes by whole records only", () => {
    const addresses = addressesOf([{ first: 1, last: 3, address: 1 }]);
    expect(() => addresses.append(3, 1)).to.throw(AssertionError);
    expect(() => addresses.dropFrom(2)).to.throw(AssertionError);
    expect(() => addresses.dropFrom(4)).to.throw(AssertionError);
    expect(() => addresses.compact(2)).to.throw(AssertionError);
    addresses.dropFrom(1);
    addresses.append(2, 5);
    expect([addresses.firstOf(2), addresses.firstAddress]).to.deep.equal([1, 5]);
  });

  it("is set for the last records once they are written", () => {
    const addresses = addressesOf([
      { first: 1, last: 3, address: 10 },
      { first: 4, last: 4, address: Number.POSITIVE_INFINITY },
      { first: 5, last: 9, address: Number.POSITIVE_INFINITY },
    ]);
    addresses.setLastAddresses([20, 30]);
    expect([1, 4, 5].map((first) => addresses.addressOf(first))).to.deep.equal([10, 20, 30]);
    addresses.compact(4);
    addresses.setLastAddresses([1, 2, 3]);
    expect(addresses.addressOf(5)).to.equal(3);
  });
});
