/**
 * @module
 * A deletion that ends its batch packs its rows. The state must be the same as without that.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import { machineLimits } from "../../../../src/kv/limits.ts";
import type { MachineEntry } from "../../../../src/kv/machine/machine.ts";
import { keyName } from "../../../../src/kv/rows/keys.ts";
import type { TransactionOperation } from "../../../../src/kv/transaction.ts";
import { bytes, command, Rows } from "../support.ts";

type Put = Extract<TransactionOperation, { kind: "put" }>;

const txn = (...success: TransactionOperation[]): MachineEntry =>
  command({ kind: "txn", transaction: { compares: [], success, failure: [] } });

function put(key: string, lifetime: Partial<Put> = {}): Put {
  return { kind: "put", key: bytes(key), value: bytes("v"), leaseId: 0, ttlMs: 0, ...lifetime };
}

/** The lease that the first put of the first command grants. */
const implicit = 128;
const explicit = 5;
const deletion = { kind: "deleteRange", range: { from: bytes("k"), to: bytes("l") } } as const;

const setup = [
  txn(put("k1", { ttlMs: 5000 }), put("k2", { ttlMs: 5000 }), put("k3", { expiresAt: 9000 }), put("k4")),
  command({ kind: "leaseGrant", ttlMs: 5000, leaseId: explicit }),
  txn(put("k5", { leaseId: explicit }), put("k6", { leaseId: explicit })),
];

const cases: Record<string, [leasesLeft: number, entries: MachineEntry[]]> = {
  "removes implicit leases, and keeps others": [1, [command(deletion)]],
  "keeps an implicit lease that gains a key": [2, [txn(deletion, put("z", { leaseId: implicit }))]],
  "keeps an implicit lease that has another key": [2, [txn(put("z", { leaseId: implicit })), command(deletion)]],
  "removes an implicit lease whose other key is overwritten": [
    1,
    [txn(put("z", { leaseId: implicit })), txn(deletion, put("z"))],
  ],
  "replaces rows of earlier commands in its batch": [
    1,
    [txn(put("k7", { ttlMs: 5000 }), put("k8", { expiresAt: 9000 })), command(deletion)],
  ],
};

describe("a deletion that ends its batch", () => {
  for (const [title, [leasesLeft, entries]] of Object.entries(cases))
    it(title, () => {
      const [packed, plain] = [new Rows(machineLimits, 6), new Rows()];
      for (const rows of [packed, plain]) {
        for (const entry of setup) rows.apply([entry]);
        rows.apply(entries);
      }
      const contentOf = ({ rows }: Rows): unknown =>
        new Map([...rows].map(([name, { value }]) => [name, keyName(value)]));
      expect(contentOf(packed)).to.deep.equal(contentOf(plain));
      expect(packed.meta.leases).to.equal(leasesLeft);
    });
});
