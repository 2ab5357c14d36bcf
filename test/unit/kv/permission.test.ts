import { expect } from "chai";
import * as fc from "fast-check";
import { describe, it } from "mocha";
import { isAllowed, type Permissions, rangesOutside } from "../../../src/kv/permission.ts";
import type { KeyRange } from "../../../src/kv/rows/keys.ts";

/** All strings of up to three letters, in order. The letters include the lowest and the highest byte. */
const letters = [0x00, 0x61, 0xff];
const keys = [1, 2, 3]
  .flatMap((length) => wordsOf(length))
  .sort((one, other) => Buffer.compare(Buffer.from(one), Buffer.from(other)));

function wordsOf(length: number): number[][] {
  if (length === 0) return [[]];
  return wordsOf(length - 1).flatMap((word) => letters.map((letter) => [...word, letter]));
}

function permissionsFor(read: readonly Uint8Array[]): Permissions {
  return { read, write: [], observe: false, admin: false };
}

const word = fc.array(fc.constantFrom(...letters), { maxLength: 2 }).map((each) => Uint8Array.from(each));
const range: fc.Arbitrary<KeyRange> = fc.record({ from: word, to: fc.option(word) });

function isWithin(key: readonly number[], { from, to }: KeyRange): boolean {
  const bytes = Uint8Array.from(key);
  return Buffer.compare(bytes, from) >= 0 && (to === null || Buffer.compare(bytes, to) < 0);
}

describe("permission for a range", () => {
  it("is granted if and only if every possible key in it has one of the prefixes", async () => {
    await fc.assert(
      fc.property(fc.array(word, { minLength: 1, maxLength: 5 }), range, (prefixes, requested) => {
        const inside = keys.filter((key) => isWithin(key, requested));
        const isEach = inside.every((key) =>
          prefixes.some((prefix) => prefix.every((letter, at) => key[at] === letter)),
        );
        const allowed = isAllowed({ kind: "read", range: requested }, permissionsFor(prefixes));
        // Other keys lie between these, so a range may be denied because of a key that is not listed.
        if (allowed) expect(isEach).to.equal(true);
        const isOne = prefixes.some((prefix) => isWithinPrefix(prefix, requested));
        if (isOne) expect(allowed).to.equal(true);
      }),
      { numRuns: 3000 },
    );
  });

  it("joins adjacent prefixes", () => {
    const prefixes = ["a", "b", "c"].map((each) => Buffer.from(each));
    const whole = { from: Buffer.from("a1"), to: Buffer.from("d") };
    expect(isAllowed({ kind: "read", range: whole }, permissionsFor(prefixes))).to.equal(true);
    const gap = prefixes.filter((_, at) => at !== 1);
    expect(isAllowed({ kind: "read", range: whole }, permissionsFor(gap))).to.equal(false);
    expect(isAllowed({ kind: "read", range: { ...whole, to: null } }, permissionsFor(prefixes))).to.equal(false);
  });
});

describe("the complement of a set of prefixes", () => {
  it("is every key that has none of them, once and in order", async () => {
    await fc.assert(
      fc.property(fc.array(word, { maxLength: 5 }), (prefixes) => {
        const gaps = rangesOutside(prefixes);
        const misplaced = keys.filter((key) => {
          const isInside = prefixes.some((prefix) => prefix.every((letter, at) => key[at] === letter));
          return gaps.filter((gap) => isWithin(key, gap)).length !== (isInside ? 0 : 1);
        });
        expect(misplaced).to.deep.equal([]);
      }),
      { numRuns: 3000 },
    );
  });
});

/** Whether both ends of the range have the prefix, and therefore every key in between. */
function isWithinPrefix(prefix: Uint8Array, { from, to }: KeyRange): boolean {
  const has = (bytes: Uint8Array): boolean => prefix.every((letter, at) => bytes[at] === letter);
  return prefix.length === 0 || (has(from) && to !== null && has(to));
}

describe("a tracked put", () => {
  it("needs write permission for its whole queue", () => {
    const key = Buffer.from("balsa/queue/q/ticket/1");
    const success = [{ kind: "put", key, value: key, leaseId: 0, ttlMs: 0, track: true }] as const;
    const operation = { kind: "txn", transaction: { compares: [], success, failure: [] } } as const;
    const mayTrack = (prefix: string): boolean =>
      isAllowed({ kind: "operation", operation }, { ...permissionsFor([]), write: [Buffer.from(prefix)] });
    expect(["balsa/queue/q/", "balsa/queue/q/ticket/"].map(mayTrack)).to.deep.equal([true, false]);
  });
});
