import { expect } from "chai";
import { describe, it } from "mocha";
import { type AccessRequest, rangeOfKey } from "../../../../src/kv/permission.ts";
import { rangeOfPrefix, type Transaction } from "../../../../src/kv/transaction.ts";
import { forbiddenDetail } from "../../../../src/server/service/auth/forbidden.ts";

const bytes = (text: string): Uint8Array => Buffer.from(text);
const rights = { read: [bytes("r/")], write: [bytes("w/")], observe: false, admin: false };
const grant = { name: "ci", index: 1, token: { hash: new Uint8Array(32), endsAtMs: 0, permissions: rights } };

const missing = (requested: AccessRequest): string =>
  forbiddenDetail(grant, requested).replace('the token "ci" lacks ', "");
const missingForKey = (key: Uint8Array): string => missing({ kind: "read", range: rangeOfKey(key) });
const txn = (parts: Partial<Transaction>): { kind: "txn"; transaction: Transaction } => ({
  kind: "txn",
  transaction: { compares: [], success: [], failure: [], ...parts },
});

describe("the detail of FORBIDDEN", () => {
  it("names a prefix, a range, or all keys", () => {
    const ranges = [
      rangeOfPrefix(bytes("a/")),
      { from: bytes("a"), to: bytes("c") },
      { from: bytes("a"), to: null },
      rangeOfPrefix(bytes("")),
    ];
    expect(ranges.map((range) => missing({ kind: "read", range }))).to.deep.equal([
      'read permission for the prefix "a/"',
      'read permission for the range from "a" to "c"',
      'read permission for the keys from "a" on',
      "read permission for all keys",
    ]);
  });

  it("names the first denied part of a transaction or a batch", () => {
    const nested = txn({ success: [{ kind: "delete", key: bytes("r/1") }] });
    const operation = txn({ success: [{ kind: "delete", key: bytes("w/1") }], failure: [nested] });
    expect(missing({ kind: "operation", operation })).to.equal('write permission for the key "r/1"');
    const pairs = ["w/1", "x", "y"].map((key) => ({ key: bytes(key), value: bytes("") }));
    expect(missing({ kind: "operation", operation: { kind: "putAll", pairs } })).to.include('the key "x"');
  });

  it("names the range of a compare, for which write permission is not enough", () => {
    const compares = [{ range: rangeOfPrefix(bytes("w/")), count: 0, modRevisionMax: 0, expiredBy: 0 }];
    expect(missing({ kind: "operation", operation: txn({ compares }) })).to.equal(
      'read permission for the prefix "w/"',
    );
  });

  it("never names a key of a lease", () => {
    expect(missing({ kind: "readKeys", keys: [bytes("hidden")] })).to.equal(
      "read permission for a key that the lease holds",
    );
  });

  it("keeps text as text, escapes control characters, and is bounded", () => {
    expect(missingForKey(bytes("größe/日本"))).to.include('"größe/日本"');
    expect(missingForKey(bytes("a\n\u001b\u009b\u202e"))).to.include(String.raw`"a\n\u001b\u{9b}\u{202e}"`);
    expect(missingForKey(Uint8Array.of(0xff, 1))).to.include('"/wE=" (base64)');
    expect(missingForKey(bytes("key ".repeat(2_000))).length).to.be.below(300);
  });
});
