import { expect } from "chai";
import { describe, it } from "mocha";
import { addsData, spaceAlarms } from "../../../../../src/actors/ingress/writes/storage-full.ts";
import type { Operation } from "../../../../../src/kv/command.ts";
import type { Transaction, TransactionOperation } from "../../../../../src/kv/transaction.ts";
import { raft, Stepper } from "../../../../support/server/stepper.ts";

const key = Uint8Array.of(1);
const none = { kind: "none" } as const;
const put: TransactionOperation = { kind: "put", key, value: key, leaseId: 0, ttlMs: 0 };

function txn(success: readonly TransactionOperation[], failure: readonly TransactionOperation[] = []): Transaction {
  return { compares: [], success, failure };
}

describe("nearly full disks", () => {
  it("reject what may add data, and nothing that frees space, keeps a lease or creates a token", () => {
    const adding: Operation[] = [
      { kind: "put", key, value: key, leaseId: 0, condition: none },
      { kind: "putAll", pairs: [{ key, value: key }] },
      { kind: "leaseGrant", ttlMs: 1000 },
      { kind: "metadata", space: "caches", name: key, value: key, expected: "absent" },
      { kind: "txn", transaction: txn([], [put]) },
      { kind: "txn", transaction: txn([{ kind: "txn", transaction: txn([put]) }]) },
    ];
    const other: Operation[] = [
      { kind: "delete", key, condition: none },
      { kind: "deleteRange", range: { from: key, to: null } },
      { kind: "txn", transaction: txn([{ kind: "delete", key }], [{ kind: "get", key }]) },
      { kind: "leaseKeepAlive", leaseIds: [1] },
      { kind: "leaseRevoke", leaseId: 1 },
      { kind: "leaseExpire", leaseId: 1, renewal: 1 },
      { kind: "compact", revision: 1 },
      { kind: "metadata", space: "tokens", name: key, value: key, expected: "absent" },
    ];
    expect(adding.map(addsData)).to.deep.equal(adding.map(() => true));
    expect(other.map(addsData)).to.deep.equal(other.map(() => false));
  });

  it("reject it before it is proposed, naming the members", () => {
    const stepper = new Stepper();
    stepper.lead();
    const short = [{ id: "n2", freeSpace: "scarce" }] as const;
    const { responses, toRaft } = stepper.step(raft({ kind: "spaceChanged", refusing: true, short }), stepper.put());
    expect(toRaft).to.deep.equal([]);
    expect(responses.map(({ outcome }) => outcome)).to.deep.equal([
      {
        kind: "refused",
        code: "STORAGE_FULL",
        detail: 'the disks of these members are nearly full: n2. See docs/operate/symptoms.md, "STORAGE_FULL"',
      },
    ]);
  });

  it("raise one alarm, which says whether data is rejected and which members have fallen behind", () => {
    const short = [
      { id: "n2", freeSpace: "scarce" },
      { id: "n3", freeSpace: "none" },
    ] as const;
    const [alarm, ...more] = spaceAlarms({ kind: "spaceChanged", refusing: true, short });
    expect(more).to.deep.equal([]);
    expect(alarm).to.deep.include({ kind: "storage-full", nodes: ["n2", "n3"], refusing: true });
    expect(alarm).to.have.property("detail").that.contains("without space for more entries: n3");
    expect(spaceAlarms({ kind: "spaceChanged", refusing: false, short: [] })).to.deep.equal([]);
  });
});
