/**
 * @module
 * What cluster version 19 adds to cancellations, and that version 18 lacks it. The writes are those of every release.
 */

import { mock } from "node:test";
import { expect } from "chai";
import { describe, it } from "mocha";
import type { Operation } from "../../../../src/kv/command.ts";
import type { TransactionOperation } from "../../../../src/kv/transaction.ts";
import { bytes, command, Rows, text } from "../support.ts";

const leaseId = 9;
const key = (name: string) => bytes(`balsa/queue/${name}`);
const put = (name: string, value: object = {}) =>
  ({ kind: "put", key: key(name), value: bytes(JSON.stringify(value)), leaseId: 0, ttlMs: 0 }) as const;
const remove = (name: string) => ({ kind: "delete", key: key(name) }) as const;
const txn = (...success: TransactionOperation[]) =>
  ({ kind: "txn", transaction: { compares: [], success, failure: [] }, now: 5 }) as const;
const add = (id: string, ticket: object) => [
  put(`q/item/${id}`),
  put(`q/index/waiting/${id}`, { id, attempts: 1, error: "down" }),
  { ...put(`q/ticket/${id}`, { group: "Zw", concurrency: 1, ...ticket }), track: true } as const,
];
const take = (slot: number): Operation => {
  const settings = { fills: true, acceptsSuspect: true, runningMax: 0, attemptsMax: 3, backoffMs: 0 };
  const slots = [{ slot, finished: 0 }];
  return { kind: "take", take: { queue: bytes("q"), worker: bytes("w"), leaseId, now: 5, slots, ...settings } };
};
const counts = { token: "t", total: 1, done: 0, dead: 0, removed: 0, keepMs: 1, createdAt: 1, finally: "last" };
const cancel = txn(
  ...["item/1", "running/w/0", "held/w/0", "dead/1"].map((name) => remove(`q/${name}`)),
  put("q/cancelled/w/0"),
);

/** Item 1 runs, and is the only one of a batch. Item 2 waits behind it in their group. */
function running(clusterVersion: number) {
  const rows = new Rows();
  const apply = (operations: Operation | Operation[], time = 0) =>
    rows.apply([operations].flat().map((each) => ({ ...command(each, time), clusterVersion })));
  const below = (start: string): unknown[] =>
    [...rows.current()].flatMap(([name, record]) =>
      record.kind === "value" && name.startsWith(`balsa/queue/${start}`) ? [JSON.parse(text(record.value))] : [],
    );
  apply({ kind: "leaseGrant", ttlMs: 60_000, leaseId });
  apply(txn({ ...put("q/index/worker/w"), leaseId }, put("last/finally/q/Yg"), put("q/batch/Yg/counts", counts)));
  apply(txn(...add("1", { batch: "Yg", token: "t" }), ...add("2", {})));
  apply(take(0));
  return { apply, below };
}

describe("a cancellation in the state machine", () => {
  it("stores the documented keys, which count for 10 s even if they are deleted later", () => {
    const { apply, below } = running(19);
    expect(below("q/running/")[0]).to.include({ error: "down" });
    apply(txn(remove("q/batch/Yg/added")));
    expect(below("q/batch/")).to.deep.equal([{ ...counts, cancelled: true }]);
    apply(cancel, 100);
    expect(below("q/index/stopping/w/0.")).to.deep.equal([{ id: "1", end: 10_100, group: "Zw", copyIn: "last" }]);
    expect(below("last/index/stopping/w/0.")).to.deep.equal([{ id: "1", end: 10_100, finallyOf: "Yg", copyOf: "q" }]);
    apply(take(1), 10_099);
    expect(below("q/running/")).to.deep.equal([]);
    apply(take(1), 10_100);
    expect(below("q/running/")[0]).to.include({ id: "2" });
  });

  it("is parsed by one take, and again only after a change", () => {
    const { apply, below } = running(19);
    const stopping = (group: string) => txn(put("q/index/stopping/v/0.1", { id: "0", end: 5_000, group }));
    apply(txn(remove("q/item/1"), remove("q/running/w/0"), remove("q/held/w/0")));
    const parse = mock.method(JSON, "parse");
    try {
      apply([stopping("Zw"), take(1), take(2), take(3), stopping("aA"), take(4), take(5)]);
    } finally {
      parse.mock.restore();
    }
    expect(parse.mock.calls.filter((call) => call.arguments[0].includes('"end":5000'))).to.have.length(2);
    expect(below("q/running/w/4")[0]).to.include({ id: "2" });
  });

  it("writes to no queue that has not stored the last step", () => {
    const { apply, below } = running(19);
    apply(txn(remove("last/finally/q/Yg")));
    apply(cancel);
    expect([below("q/index/stopping/").length, below("last/")]).to.deep.equal([1, []]);
  });

  it("holds nothing back, and marks nothing, at cluster version 18", () => {
    const { apply, below } = running(18);
    expect(below("q/running/")[0]).not.to.have.property("error");
    apply(txn(remove("q/batch/Yg/added")));
    expect(below("q/batch/")).to.deep.equal([counts]);
    apply(cancel);
    apply(take(1));
    expect([below("q/index/stopping/"), below("last/index/stopping/")]).to.deep.equal([[], []]);
    expect(below("q/running/")[0]).to.include({ id: "2" });
  });
});
