import { expect } from "chai";
import { describe, it } from "mocha";
import type { LogFields } from "../../../../src/base/logger.ts";
import type { Operation } from "../../../../src/kv/command.ts";
import { rangeOfPrefix, type TransactionOperation } from "../../../../src/kv/transaction.ts";
import { type Invoke, plain, putOperation, rangeRead, TestNode, write } from "./support.ts";

const bytes = (text: string): Buffer => Buffer.from(text);
const put = (key: string): TransactionOperation => ({
  kind: "put",
  key: bytes(key),
  value: bytes("v"),
  leaseId: 0,
  ttlMs: 0,
});
const never = { key: bytes("c/absent"), target: "version", operator: ">", operand: 0 } as const;

function nodeWith(auditPrefixes = ["c/", "flags/"]): { node: TestNode; lines: LogFields[] } {
  const lines: LogFields[] = [];
  const audit = (message: string, fields: LogFields): void => void lines.push({ message, ...fields });
  return { node: Object.assign(new TestNode({ tokens: "accepted", auditPrefixes }), { audit }), lines };
}

async function linesOf(...operations: readonly Operation[]): Promise<LogFields[]> {
  const { node, lines } = nodeWith();
  for (const operation of operations) await node.run(write(operation));
  return lines;
}

describe("the audit log of writes", () => {
  it("has the caller, the revision and the key of an audited write, and no other write", async () => {
    const { node, lines } = nodeWith();
    node.addToken("ci", { write: [""] });
    for (const key of ["c", "c/a", "c0"]) await node.run(write(putOperation(key, "hunter2")), { token: "ci" });
    const message = "a write to audited keys was applied";
    expect(lines).to.eql([{ message, by: "token ci", from: "", outcome: "applied", revision: 2, keys: '["c/a"]' }]);
  });

  it("has every write with the empty prefix, and none without a prefix", async () => {
    const [all, none] = [nodeWith([""]), nodeWith([])];
    for (const { node } of [all, none]) await node.run(write(putOperation("x")));
    expect([all.lines.length, none.lines.length]).to.eql([1, 0]);
  });

  it("names the ranges that overlap a prefix, and keys of any bytes", async () => {
    const between = (from: string, to: string | null): Operation => ({
      kind: "deleteRange",
      range: { from: bytes(from), to: to === null ? null : bytes(to) },
    });
    const lines = await linesOf(
      ...[between("", null), between("c/db/", "c/db0"), between("a", "d"), between("e", null)],
      ...[between("a", "c/"), between("c0", "e"), between("c/b", "c/a")],
      { kind: "delete", key: Buffer.from("c/\xff", "latin1"), condition: { kind: "none" } },
    );
    expect(lines.map(({ keys }) => keys)).to.eql([
      '[{"prefix":""}]',
      '[{"prefix":"c/db/"}]',
      '[{"start":"a","end":"d"}]',
      '[{"start":"e"}]',
      '[{"keyBase64":"Yy//"}]',
    ]);
    expect(lines[0]).to.include({ deleted: 0 });
  });

  it("names 128 keys, and counts the others", async () => {
    const keys = Array.from({ length: 131 }, (_, at) => `c/${at}`);
    const pairs = ["other", ...keys].map((key) => ({ key: bytes(key), value: bytes("v") }));
    const [line] = await linesOf({ kind: "putAll", pairs });
    expect(line).to.include({ keys: JSON.stringify(keys.slice(0, 128)), moreKeys: 3 });
  });

  it("follows the branches of a transaction, and ignores its compares and reads", async () => {
    const txn = (success: TransactionOperation[], failure: TransactionOperation[]) =>
      ({ kind: "txn", transaction: { compares: [never], success, failure } }) as const;
    const lines = await linesOf(
      txn([put("c/a")], [put("x"), txn([put("c/b")], [put("flags/c")])]),
      txn([put("c/a")], []),
      txn([], [{ kind: "get", key: bytes("c/a") }, put("x")]),
    );
    expect(lines.map(({ outcome, revision, keys }) => [outcome, revision, keys])).to.eql([
      ["applied", 1, '["flags/c"]'],
      ["not-applied", undefined, '["c/a"]'],
    ]);
  });

  it("has a failed condition, and denials before a read, before the proposal and at the apply", async () => {
    const { node, lines } = nodeWith();
    node.addToken("reader", { read: [""] });
    node.addToken("gone", { write: [""] });
    await node.run(write({ kind: "delete", key: bytes("c/a"), condition: { kind: "present" } }));
    const success = [
      rangeRead("c/", { revision: 1 }),
      { kind: "delete", range: rangeOfPrefix(bytes("c/")), previous: false } as const,
    ];
    const transact: Invoke = ({ transactions }, call, send) =>
      transactions.write(call, { compares: [], success, failure: [] }, plain, send);
    await node.run(transact, { token: "reader" });
    await node.run(write(putOperation("c/a")), { token: "reader" });
    const { reply } = node.start(write(putOperation("c/a")), { token: "gone" });
    node.revokeToken("gone");
    await reply;
    expect(lines.map(({ code }) => code)).to.eql(["PRECONDITION_FAILED", "FORBIDDEN", "FORBIDDEN", "UNAUTHENTICATED"]);
    for (const line of lines) expect(line).to.include({ outcome: "not-applied" }).and.not.have.property("revision");
  });

  it("has one line with an unknown outcome after a timeout or a lost connection", () => {
    const { node, lines } = nodeWith();
    node.isPaused = true;
    const requests = ["c/a", "c/b"].map((key) => node.start(write(putOperation(key))));
    node.respond(1, { kind: "refused", code: "TIMEOUT", detail: "" });
    for (const request of requests) node.service.cancel(request);
    node.resume();
    expect(lines.map(({ outcome, code, keys }) => [outcome, code, keys])).to.eql([
      ["unknown", "TIMEOUT", '["c/a"]'],
      ["unknown", "CONNECTION_LOST", '["c/b"]'],
    ]);
  });

  it("leaves a redirected write to the leader, and omits the end of a lease", async () => {
    const { node, lines } = nodeWith();
    const redirected = node.start(write(putOperation("c/a"), { ...plain, redirect: true }));
    await redirected.reply;
    node.service.cancel(redirected);
    node.apply({ kind: "leaseGrant", ttlMs: 60_000, leaseId: 7 });
    node.apply(putOperation("c/a", "v", 7));
    const reply = await node.run(write({ kind: "leaseRevoke", leaseId: 7 }));
    expect([reply, lines]).to.eql([{ value: { kind: "leaseEnded", deleted: 1 } }, []]);
  });
});
