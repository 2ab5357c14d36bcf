import { expect } from "chai";
import * as fc from "fast-check";
import { describe, it } from "mocha";
import type { KeyRange } from "../../../../src/kv/rows/keys.ts";
import { isInRange, rangeOfPrefix } from "../../../../src/kv/transaction.ts";
import { RangeTree } from "../../../../src/server/service/watch/range-tree.ts";

const key = fc.uint8Array({ maxLength: 3, max: 3 });
const range: fc.Arbitrary<KeyRange> = fc.oneof(
  fc.record({ from: key, to: fc.option(key) }),
  key.map((prefix) => rangeOfPrefix(prefix)),
);
const step = fc.record({ range, value: fc.nat(5), adds: fc.boolean() });

function nameOf({ from, to }: KeyRange): string {
  return `${from.join()}-${to?.join()}`;
}

describe("a tree of ranges", () => {
  it("finds the same ranges as a linear scan", async () => {
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 60 }), fc.array(key, { maxLength: 20 }), (steps, keys) => {
        const tree = new RangeTree<string>();
        const all = new Map<string, KeyRange>();
        for (const { range: requested, value, adds } of steps) {
          const name = `${nameOf(requested)}:${value}`;
          if (adds) tree.add(requested, name);
          else tree.remove(requested, name);
          if (adds) all.set(name, requested);
          else all.delete(name);
        }
        for (const each of keys) {
          const found: string[] = [];
          tree.collect(each, found);
          const wanted = [...all].filter(([, requested]) => isInRange(each, requested)).map(([name]) => name);
          expect(tree.contains(each)).to.equal(wanted.length > 0);
          expect(found.sort()).to.deep.equal(wanted.sort());
        }
      }),
    );
  });

  it("does not modify a prefix, even in a Buffer", () => {
    const prefix = Buffer.from("ab");
    const { from, to } = rangeOfPrefix(prefix);
    expect([prefix, from, to].map(String)).to.deep.equal(["ab", "ab", "97,99"]);
  });
});
