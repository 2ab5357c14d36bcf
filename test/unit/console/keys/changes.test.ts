/**
 * @module
 * The console's writes of a key, its read, and the log of live changes.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import { bytesOf } from "../../../../src/base/bytes.ts";
import { BalsaError } from "../../../../src/base/errors/balsa-error.ts";
import type { Item } from "../../../../src/client/api/item.ts";
import type { KeyClient } from "../../../../src/client/key-client.ts";
import { balsaCodeOf } from "../../../../src/console/api/api.ts";
import { ChangeLog } from "../../../../src/console/views/keys/model/change-log.ts";
import { readItem } from "../../../../src/console/views/keys/model/history.ts";
import { deleteUnchangedKey, saveKey } from "../../../../src/console/views/keys/model/writes.ts";

const key = bytesOf("a/../b");
const value = bytesOf("new");

/** Version n is put at revision 10 n. */
function itemAt(version: number): Item {
  return { key, value: bytesOf(`v${version}`), version, createRevision: 10, modRevision: 10 * version, lease: null };
}

function writerOf(outcome: boolean | BalsaError, status = 204): Parameters<typeof saveKey>[0] & { sent: unknown[] } {
  const sent: unknown[] = [];
  const txn: KeyClient["txn"] = async (transaction) => {
    sent.push(transaction);
    if (typeof outcome !== "boolean") throw outcome;
    return { succeeded: outcome, revision: 1, results: [] };
  };
  const send = async (...request: unknown[]): Promise<Response> => {
    sent.push(request);
    return new Response(status === 412 ? '{"code":"PRECONDITION_FAILED","outcome":"not-applied"}' : null, { status });
  };
  return { sent, client: { txn }, api: { send } };
}

describe("the console's writes", () => {
  const isAt = (operand: number): unknown[] => [{ key, target: "modRevision", op: "=", operand }];
  const leased = { ...itemAt(2), lease: "7" };

  it("compares the revision that the user saw, and keeps the lease or expiry", async () => {
    const writer = writerOf(true);
    const expires = new Date(5_000);
    for (const base of [undefined, leased, { ...itemAt(3), expires }])
      expect(await saveKey(writer, { key, value, base })).to.equal(true);
    expect(writer.sent).to.deep.equal([
      { if: isAt(0), then: [{ put: { key, value, lease: undefined, expires: undefined } }] },
      { if: isAt(20), then: [{ put: { key, value, lease: "7", expires: undefined } }] },
      { if: isAt(30), then: [{ put: { key, value, lease: undefined, expires } }] },
    ]);
  });

  it("reports a changed key and an expired lease as a conflict", async () => {
    for (const outcome of [false, new BalsaError("LEASE_NOT_FOUND", "")])
      expect(await saveKey(writerOf(outcome), { key, value, base: leased })).to.equal(false);
  });

  it("keeps a lease that the token may not name", async () => {
    for (const status of [204, 412]) {
      const writer = writerOf(new BalsaError("FORBIDDEN", ""), status);
      expect(await saveKey(writer, { key, value, base: leased })).to.equal(status === 204);
      const options = { bytes: value, headers: { "If-Match": '"20"' } };
      expect(writer.sent[1]).to.deep.equal(["PUT", "/key/a%2F%2E%2E%2Fb?keep-expiry", options]);
    }
  });

  it("does not write again after an unknown outcome", async () => {
    const writer = writerOf(new BalsaError("FORBIDDEN", "", "unknown"));
    expect(await saveKey(writer, { key, value, base: leased }).catch(balsaCodeOf)).to.equal("FORBIDDEN");
    expect(writer.sent).to.have.length(1);
  });

  it("deletes only the revision that the user saw", async () => {
    const writer = writerOf(false);
    expect(await deleteUnchangedKey(writer.client, itemAt(2)).catch(balsaCodeOf)).to.equal("PRECONDITION_FAILED");
    expect(writer.sent).to.deep.equal([{ if: isAt(20), then: [{ delete: { key } }] }]);
  });
});

describe("the console's read of a key", () => {
  it("does not mistake a longer key for a missing one", async () => {
    const listPage = async () => ({ revision: 10, items: [itemAt(1)] });
    expect(await readItem({ listPage }, bytesOf("a/"), {})).to.equal(undefined);
  });
});

describe("the console's live changes", () => {
  const put = (log: ChangeLog, item: Item, nowMs: number): boolean =>
    log.add({ kind: "put", id: String(item.modRevision), revision: item.modRevision, key, item }, nowMs);

  it("lists the newest changes first", () => {
    const log = new ChangeLog();
    for (const version of [1, 2]) put(log, itemAt(version), 0);
    log.add({ kind: "delete", id: "30", revision: 30, key }, 0);
    expect(log.entries.map(({ kind }) => kind)).to.deep.equal(["deleted", "changed", "created"]);
  });

  it("stays bounded, and reports too many changes or bytes within a second", () => {
    const log = new ChangeLog();
    const accepted = Array.from({ length: 2_000 }, () => put(log, itemAt(2), 0)).filter(Boolean);
    expect(accepted.length).to.be.within(1_000, 1_024);
    expect(log.entries).to.have.length(15);
    expect(put(log, itemAt(2), 1_000)).to.equal(true);
    expect(put(log, { ...itemAt(2), value: new Uint8Array(4 * 1024 * 1024) }, 1_001)).to.equal(false);
  });
});
