import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { memoryScaleOf } from "../../../../src/cluster/host/container-memory.ts";
import type { Operation } from "../../../../src/kv/command.ts";
import type { RangeOperation } from "../../../../src/kv/ranges/transaction.ts";
import { commandMemoryMaxOf } from "../../../../src/server/service/memory-gate.ts";
import { untilTrue } from "../../../support/until.ts";
import { always, deleteKeys, keys, nested, putKey, readKeys } from "../../kv/range-commands.ts";
import { putOperation, TestNode, write } from "./support.ts";

const deletion = (range: string) => ({ kind: "deleteRange", range: keys(range) }) as const;
const rejected = { error: "BAD_REQUEST" };

describe("service: large writes on a node with little memory", () => {
  let node: TestNode;

  beforeEach(() => {
    node = new TestNode({ tokens: "accepted", commandMemoryMax: 1000, defaultTimeoutMs: 1e9 });
    for (const prefix of ["a/1/", "a/2/"]) node.apply(putOperation(prefix.padEnd(600, "k"), "v".repeat(2000)));
  });

  afterEach(() => {
    node.service.stop();
    expect(node.state.openViews).to.equal(0);
    expect(node.failures).to.deep.equal([]);
  });

  const proposed = (): unknown[] =>
    node.submitted.map(({ request }) => request.kind === "write" && request.operation.kind);

  it("are limited only below 512 MB", () => {
    const limits = [2 ** 28, 512e6, Number.POSITIVE_INFINITY].map((bytes) =>
      commandMemoryMaxOf(memoryScaleOf(bytes, 1)),
    );
    expect(limits).to.deep.equal([24 * 2 ** 20, undefined, undefined]);
  });

  it("are not proposed if their keys do not fit", async () => {
    expect(await node.run(write(deletion("a/*")))).to.deep.equal(rejected);
    expect(proposed()).to.deep.equal([]);
    expect(await node.run(write(deletion("a/1/*")))).to.nested.include({ "value.deleted": 1 });
  });

  it("count the rows of leases", async () => {
    node.apply({ kind: "leaseGrant", ttlMs: 1e6, leaseId: 5 });
    node.apply(putOperation("b/".padEnd(450, "k"), "v", 5));
    expect(await node.run(write(deletion("b/*")))).to.deep.equal(rejected);
  });

  it("count at most 128 bytes for a lease", async () => {
    node.apply({ kind: "leaseGrant", ttlMs: 1e6, leaseId: 5 });
    node.apply(putOperation("b/".padEnd(436, "k"), "v", 5));
    expect(await node.run(write(deletion("b/*")))).to.have.property("value");
  });

  it("count the values that they return", async () => {
    const txn = (previous: boolean): Operation => ({
      kind: "rangeTxn",
      transaction: always(nested(always({ kind: "delete", range: keys("a/1/*"), previous }))),
    });
    expect(await node.run(write(txn(true)))).to.deep.equal(rejected);
    expect(await node.run(write(txn(false)))).to.nested.include({ "value.succeeded": true });
  });

  it("count what a range transaction reads or replaces", async () => {
    const run = (...operations: RangeOperation[]) =>
      node.run(write({ kind: "rangeTxn", transaction: always(putKey("b"), ...operations) }));
    const large = "a/1/".padEnd(600, "k");
    for (const each of [readKeys("a/*"), readKeys(large), putKey(large, { previous: true }), deleteKeys(large, true)])
      expect(await run(each)).to.deep.equal(rejected);
    expect(proposed()).to.deep.equal([]);
    for (const changes of [{ returns: "count" }, { returns: "keys" }, { modRevision: { min: 99, max: 0 } }] as const)
      expect(await run(readKeys("a/1/*", changes))).to.nested.include({ "value.succeeded": true });
  });

  it("attach no key that would make the end of a lease too large", async () => {
    node.apply({ kind: "leaseGrant", ttlMs: 1e6, leaseId: 5 });
    const put = (key: string) => node.run(write(putOperation(key, "v", 5)));
    for (const key of ["b", "c", "d".repeat(200), "d".repeat(200)]) expect(await put(key)).to.have.property("value");
    expect(await put("e".repeat(100))).to.have.property("value");
    expect(await put("f".repeat(40))).to.deep.equal(rejected);
  });

  it("add up within a branch, and not across branches", async () => {
    const [one, other] = [deletion("a/1/*"), deletion("a/2/*")];
    const together = { compares: [], success: [one, other], failure: [] };
    expect(await node.run(write({ kind: "txn", transaction: together }))).to.deep.equal(rejected);
    const compares = [{ key: Buffer.from("b"), target: "version", operator: "=", operand: 0 } as const];
    const apart = { compares, success: [one], failure: [other] };
    expect(await node.run(write({ kind: "txn", transaction: apart }))).to.nested.include({ "value.succeeded": true });
  });

  it("are overtaken only by keep-alives", async () => {
    const operations: Operation[] = [
      deletion("a/1/*"),
      putOperation("a/1/new"),
      { kind: "leaseKeepAlive", leaseIds: [1] },
    ];
    await Promise.all(operations.map((operation) => node.run(write(operation))));
    expect(proposed()).to.deep.equal(["leaseKeepAlive", "deleteRange", "put"]);
  });

  it("are not proposed once their client is gone", async () => {
    node.start(write(deletion("a/*"))).isOpen = false;
    await node.run(write(putOperation("b")));
    expect(proposed()).to.deep.equal(["put"]);
  });

  it("are measured however long that takes", async () => {
    expect(await node.run(write(deletion("a/*")), { timeoutMs: 0 })).to.deep.equal(rejected);
  });

  it("do not count in the branch by which a paged deletion is authorized", async () => {
    const transaction = { compares: [], success: [], failure: [deletion("a/*")] };
    expect(await node.run(write({ kind: "txn", transaction }))).to.nested.include({ "value.succeeded": true });
  });

  it("get the result of an earlier attempt that this node had not applied yet", async () => {
    const idempotency = { key: Buffer.from("once"), requestHash: new Uint8Array(16) };
    const attempt = write(deletion("a/*"), { redirect: false, idempotency });
    expect(await node.run(attempt)).to.deep.equal(rejected);
    node.isPaused = true;
    const retry = node.run(attempt);
    await untilTrue("the retry waits for a read barrier", () => node.submitted.length === 2);
    node.apply(deletion("a/*"), { idempotency });
    node.resume();
    expect(await retry).to.nested.include({ "value.deleted": 2 });
  });
});
