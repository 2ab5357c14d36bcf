/**
 * @module
 * Pending invalidations for an unreachable member.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import type { ForgetAsk } from "../../../../src/server/cache/group.ts";
import { OwedKeys } from "../../../../src/server/cache/pending-invalidations.ts";

function told(owed: OwedKeys): readonly ForgetAsk[] {
  const asks: ForgetAsk[] = [];
  for (let ask = owed.next; ask !== undefined; ask = owed.next) {
    asks.push(owed.withToken(ask));
    owed.settle(ask);
  }
  return asks;
}

describe("pending invalidations", () => {
  it("are each sent once, with the newest token of their group", () => {
    const owed = new OwedKeys();
    for (const [key, authorization] of [
      ["a", "old"],
      ["b", "old"],
      ["a", "new"],
    ] as const)
      owed.add({ group: "g", key, authorization });
    expect(told(owed)).to.deep.equal([
      { group: "g", key: "a", authorization: "new" },
      { group: "g", key: "b", authorization: "new" },
    ]);
  });

  it("stay pending if the key is invalidated again while they are being sent", () => {
    const owed = new OwedKeys();
    const ask = { group: "g", key: "a", authorization: undefined };
    owed.add(ask);
    const first = owed.next ?? expect.fail();
    owed.add({ ...ask });
    owed.settle(first);
    expect(told(owed)).to.deep.equal([ask]);
  });

  it("cover whole groups when there are too many", () => {
    const owed = new OwedKeys();
    owed.add({ group: "other", key: "a", authorization: undefined });
    for (let key = 0; key < 20_000; key++) owed.add({ group: "g", key: String(key), authorization: undefined });
    expect(told(owed).map(({ group, isWholeGroup }) => [group, isWholeGroup])).to.deep.equal([
      ["other", true],
      ["g", true],
    ]);
  });
});
