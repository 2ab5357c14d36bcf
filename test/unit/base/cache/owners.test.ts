/**
 * @module
 * Key ownership, and how few keys move when members join and leave.
 */

import { expect } from "chai";
import * as fc from "fast-check";
import { describe, it } from "mocha";
import { ownerOf } from "../../../../src/base/cache/owners.ts";

const memberIds = fc.uniqueArray(fc.stringMatching(/^[a-z0-9.-]{1,12}$/), { minLength: 2, maxLength: 9 });
const keys = fc.array(fc.string({ minLength: 1, maxLength: 40 }), { minLength: 1, maxLength: 50 });

const membersOf = (ids: readonly string[]): { readonly id: string }[] => ids.map((id) => ({ id }));

describe("the owner of a key", () => {
  it("is undefined without members", () => {
    expect(ownerOf("k", [])).to.equal(undefined);
  });

  it("does not depend on the order of the members", async () => {
    await fc.assert(
      fc.property(memberIds, keys, (ids, requested) => {
        const reversed = membersOf(ids.toReversed());
        for (const key of requested) expect(ownerOf(key, membersOf(ids))?.id).to.equal(ownerOf(key, reversed)?.id);
      }),
    );
  });

  it("changes only for the keys of a leaving member, and those that a joining member takes over", async () => {
    await fc.assert(
      fc.property(memberIds, keys, (ids, requested) => {
        const [gone = "", ...rest] = ids;
        for (const key of requested) {
          const before = ownerOf(key, membersOf(ids))?.id;
          const after = ownerOf(key, membersOf(rest))?.id;
          if (before === gone) expect(rest).to.include(after);
          else expect(after).to.equal(before);
        }
      }),
    );
  });

  it("is each of three members for a third of the keys", () => {
    const counts = new Map<string, number>();
    for (let at = 0; at < 30_000; at++) {
      const { id } = ownerOf(`user/${at}`, membersOf(["n1", "n2", "n3"])) ?? { id: "nobody" };
      counts.set(id, (counts.get(id) ?? 0) + 1);
    }
    expect([...counts.keys()].sort()).to.deep.equal(["n1", "n2", "n3"]);
    for (const [id, count] of counts) expect(count, id).to.be.within(9_500, 10_500);
  });
});
