/**
 * @module
 * Pending invalidations for an unreachable member.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import type { InvalidateRequest } from "../../../../src/server/cache/group.ts";
import { PendingInvalidations } from "../../../../src/server/cache/pending-invalidations.ts";

function sendPending(owed: PendingInvalidations): readonly InvalidateRequest[] {
  const asks: InvalidateRequest[] = [];
  for (let ask = owed.next; ask !== undefined; ask = owed.next) {
    asks.push(owed.withToken(ask));
    owed.acknowledge(ask);
  }
  return asks;
}

describe("pending invalidations", () => {
  it("are each sent once, with the newest token of their group", () => {
    const owed = new PendingInvalidations();
    for (const [key, authorization] of [
      ["a", "old"],
      ["b", "old"],
      ["a", "new"],
    ] as const)
      owed.add({ group: "g", key, authorization });
    expect(sendPending(owed)).to.deep.equal([
      { group: "g", key: "a", authorization: "new" },
      { group: "g", key: "b", authorization: "new" },
    ]);
  });

  it("stay pending if the key is invalidated again while they are being sent", () => {
    const owed = new PendingInvalidations();
    const ask = { group: "g", key: "a", authorization: undefined };
    owed.add(ask);
    const first = owed.next ?? expect.fail();
    owed.add({ ...ask });
    owed.acknowledge(first);
    expect(sendPending(owed)).to.deep.equal([ask]);
  });

  it("cover whole groups when there are too many", () => {
    const owed = new PendingInvalidations();
    owed.add({ group: "other", key: "a", authorization: undefined });
    for (let key = 0; key < 20_000; key++) owed.add({ group: "g", key: String(key), authorization: undefined });
    expect(sendPending(owed).map(({ group, isWholeGroup }) => [group, isWholeGroup])).to.deep.equal([
      ["other", true],
      ["g", true],
    ]);
  });
});
