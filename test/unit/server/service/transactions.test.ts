import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import {
  isSingleKey,
  operationsIn,
  type RangeOperation,
  type RangeTransaction,
} from "../../../../src/kv/ranges/transaction.ts";
import { untilTrue } from "../../../support/until.ts";
import { plain as plainValue } from "../../kv/plain.ts";
import { always, deleteKeys, keys, nested, putKey, readKeys } from "../../kv/range-commands.ts";
import { type Invoke, plain, putOperation, TestNode, type TestRequest } from "./support.ts";

function transact(transaction: RangeTransaction): Invoke {
  return ({ transactions }, call, send) =>
    transactions.write(call, transaction, plain, (_, _revision, result) => send(plainValue(result)));
}

describe("service: range transactions", () => {
  let node: TestNode;

  beforeEach(() => {
    node = new TestNode({ tokens: "accepted" });
    node.apply(putOperation("a/1", "old"));
    node.apply(putOperation("a/2", "old"));
    node.apply(putOperation("a/1", "newer"));
  });

  afterEach(async () => {
    node.service.stop();
    await untilTrue("all read views are closed", () => node.state.openViews === 0);
    expect(node.failures).to.deep.equal([]);
  });

  const submitted = (): readonly string[] => node.submitted.map(({ request }) => request.kind);

  /** Starts the transaction, and pauses the node once it is proposed. */
  async function proposed(transaction: RangeTransaction): Promise<TestRequest> {
    const request = node.start(transact(transaction));
    node.isPaused = true;
    await untilTrue("the transaction is proposed", () => submitted().includes("write"));
    return request;
  }

  it("needs no read barrier without a past revision", async () => {
    expect(await node.run(transact(always(putKey("a/3"), readKeys("a/*"))))).to.nested.include({
      "value.results[1].count": 3,
    });
    expect(submitted()).to.deep.equal(["write"]);
  });

  it("reads past revisions in the branch that runs", async () => {
    const compares = [{ range: keys("a/1"), target: "version", operator: "=", operand: 0 } as const];
    const failure = [readKeys("a/*", { revision: 2, limit: 1 }), readKeys("a/*", { revision: 3, returns: "count" })];
    const inner = { compares, success: [readKeys("a/*", { revision: 9 })], failure };
    expect(await node.run(transact(always(deleteKeys("a/*"), nested(inner), readKeys("a/*"))))).to.nested.include({
      "value.kind": "rangeTxn",
      "value.results[1].results[0].items[0].value": "old",
      "value.results[1].results[0].more": true,
      "value.results[1].results[1].count": 2,
      "value.results[2].count": 0,
    });
  });

  it("is rejected if its revision is compacted before it is applied", async () => {
    const request = await proposed(always(putKey("a/3"), readKeys("a/*", { revision: 1 })));
    node.apply({ kind: "compact", revision: 2 });
    node.resume();
    expect(await request.reply).to.deep.equal({ value: { kind: "alreadyCompacted", compactedRevision: 2 } });
  });

  it("is rejected if its revision was in the future when the node read", async () => {
    const request = await proposed(always(putKey("a/3"), nested(always(readKeys("a/*", { revision: 4 })))));
    node.apply(putOperation("a/4"));
    node.resume();
    expect(await request.reply).to.deep.equal({ value: { kind: "wrongRevision", revision: 4 } });
  });

  it("proposes nothing if the past is too large to return", async () => {
    node.apply(putOperation("large", "x".repeat(1024 * 1024)));
    const reads = Array.from({ length: 16 }, () => readKeys("large", { revision: 4 }));
    expect(await node.run(transact(always(putKey("a/3"), ...reads)))).to.deep.equal({ error: "BAD_REQUEST" });
    expect(submitted()).to.deep.equal(["read"]);
  });

  describe("with a long read", () => {
    const count = readKeys("b/*", { returns: "count" });
    const newest = readKeys("b/*", { sortBy: "modRevision", order: "desc", limit: 1 });
    const fill = (each: TestNode): void => {
      const value = Buffer.from("v");
      const pairs = Array.from({ length: 1100 }, (_, at) => ({ key: Buffer.from(`b/${at}`), value }));
      each.apply({ kind: "putAll", pairs });
    };
    const scansInMachine = (): number =>
      node.submitted
        .flatMap(({ request }) =>
          request.kind === "write" && request.operation.kind === "rangeTxn"
            ? operationsIn(request.operation.transaction)
            : [],
        )
        .filter((operation) => operation.kind === "range" && !isSingleKey(operation.range)).length;

    for (const [what, transaction, scans] of [
      ["after a put", always(putKey("b/new"), count, nested(always(newest))), 0],
      ["before a deletion", always(newest, count, deleteKeys("b/1*")), 0],
      ["before a deletion of nothing", always(count, deleteKeys("b/x*")), 0],
      ["between writes to other keys", always(putKey("a/3"), count, putKey("c")), 0],
      ["between writes to its range", always({ ...count }, putKey("b/x"), { ...count }, putKey("b/y"), count), 1],
      [
        "beside a short one, and one without a limit",
        always(putKey("b/x"), readKeys("b/*"), count, readKeys("a/*", { limit: 1 })),
        2,
      ],
      ["in a branch that does not run", { ...always(putKey("b/x"), readKeys("b/x")), failure: [count] }, 0],
    ] as const)
      it(`has the state machine's results, but keeps the read out of it: ${what}`, async () => {
        const reference = new TestNode();
        for (const [key, value] of [
          ["a/1", "old"],
          ["a/2", "old"],
          ["a/1", "newer"],
        ] as const)
          reference.apply(putOperation(key, value));
        fill(reference);
        fill(node);
        const expected = plainValue(reference.apply({ kind: "rangeTxn", transaction }).result);
        expect(await node.run(transact(transaction))).to.deep.equal({ value: expected });
        expect(scansInMachine()).to.equal(scans);
      });

    for (const [what, compacts, reply] of [
      ["does not see later writes", false, { "value.results[1].count": 1101 }],
      ["succeeds if its revision is compacted at once", true, { "value.results[1].count": 1101 }],
    ] as const)
      it(what, async () => {
        fill(node);
        const apply = node.apply.bind(node);
        node.apply = (operation, origin) => {
          const applied = apply(operation, origin);
          const { revision } = apply(putOperation("b/later"));
          if (compacts) apply({ kind: "compact", revision });
          return applied;
        };
        expect(await node.run(transact(always(putKey("b/new"), count)))).to.nested.include(reply);
      });

    it("needs the permission for its whole range", async () => {
      fill(node);
      node.addToken("narrow", { read: ["b/0"], write: ["b/0"] });
      const wide = { ...count, range: { from: Buffer.from("b/0"), to: Buffer.from("c") } };
      const reply = await node.run(transact(always(putKey("b/0"), wide)), { token: "narrow" });
      expect([reply, submitted()]).to.deep.equal([{ error: "FORBIDDEN" }, []]);
    });
  });

  describe("permissions", () => {
    const compare = (text: string, target: "value" | "version" | "leaseId"): RangeOperation => {
      const comparison = target === "value" ? { target, operand: new Uint8Array(0) } : { target, operand: 0 };
      return nested({ ...always(), compares: [{ range: keys(text), operator: "=", ...comparison }] });
    };

    beforeEach(() => {
      node.addToken("reader", { read: ["a/"] });
      node.addToken("writer", { write: ["a/"] });
      node.addToken("both", { read: ["a/"], write: ["a/"] });
    });

    for (const [what, operation, allowed] of [
      ["a put", putKey("a/1", { value: null }), ["writer", "both"]],
      ["a put with the previous value", putKey("a/1", { previous: true }), ["both"]],
      ["a deletion", deleteKeys("a/*"), ["writer", "both"]],
      ["a deletion with the previous values", deleteKeys("a/*", true), ["both"]],
      ["a wider deletion", deleteKeys("a*"), []],
      ["a count", readKeys("a/1", { returns: "count" }), ["reader", "both"]],
      ["a read of the past", readKeys("a/*", { revision: 1 }), ["reader", "both"]],
      ["a wider read", readKeys("a*"), []],
      ["a compare of a version", compare("a/1", "version"), ["reader", "writer", "both"]],
      ["a compare of a value", compare("a/1", "value"), ["reader", "both"]],
      ["a compare of a range", compare("a/*", "leaseId"), ["reader", "both"]],
      ["a wider compare", compare("a*", "version"), []],
    ] as const)
      it(`${what} is allowed for ${allowed.join(", ") || "no token"}, also in a branch that does not run`, async () => {
        const transaction = always(nested({ ...always(), failure: [operation] }));
        for (const token of ["reader", "writer", "both"]) {
          const reply = await node.run(transact(transaction), { token });
          if (allowed.some((each) => each === token))
            expect(reply, token).to.nested.include({ "value.kind": "rangeTxn" });
          else expect(reply, token).to.deep.equal({ error: "FORBIDDEN" });
        }
      });

    it("a nested put may not use a lease that holds keys of others", async () => {
      node.apply({ kind: "leaseGrant", ttlMs: 60_000, leaseId: 5 });
      const invoke = transact(always(nested(always(putKey("a/1", { leaseId: 5 })))));
      expect(await node.run(invoke, { token: "both" })).to.nested.include({ "value.kind": "rangeTxn" });
      node.apply(putOperation("b/1", "v", 5));
      expect(await node.run(invoke, { token: "both" })).to.deep.equal({ value: { kind: "forbidden" } });
    });
  });
});
