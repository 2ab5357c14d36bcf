/**
 * @module
 * Portable tests of keys, transactions, listings and watches.
 */

import { expect } from "chai";
import { beforeEach, describe, it } from "mocha";
import { bytesOf, textOf } from "../../../../src/base/bytes.ts";
import { BalsaError } from "../../../../src/base/errors/balsa-error.ts";
import type { StoreClient } from "../../../../src/client/store-client.ts";
import { failureOf } from "../../../support/until.ts";
import type { Subject } from "./subject.ts";

export function describeKeys(subject: Subject): void {
  const prefix = `${subject.name}/keys/`;

  describe("keys", () => {
    let client: StoreClient;

    beforeEach(async () => {
      client = await subject.connect(prefix);
    });

    it("compares and sets, and reports the conflict", async () => {
      const { modRevision } = await client.put(`${prefix}cas`, "1", { condition: "absent" });
      expect(await failureOf(client.put(`${prefix}cas`, "2", { condition: "absent" }))).to.include({
        code: "PRECONDITION_FAILED",
      });
      await client.put(`${prefix}cas`, "2", { condition: { modRevision } });
      expect(await failureOf(client.delete(`${prefix}cas`, { condition: { modRevision } }))).to.include({
        outcome: "not-applied",
      });
      expect(await client.getText(`${prefix}cas`, { revision: modRevision })).to.equal("1");
      expect(await client.getItem(`${prefix}cas`)).to.include({ createRevision: modRevision, version: 2, lease: null });
      expect(await client.delete(`${prefix}cas`, { condition: "present" })).to.include({ deleted: 1 });
      expect(await client.get(`${prefix}cas`)).to.equal(undefined);
    });

    it("runs transactions with bytes that are not text", async () => {
      const bytes = Uint8Array.from([...bytesOf(prefix), 0xff, 0, 0x80]);
      const { succeeded, results } = await client.txn({
        if: [{ key: bytes, target: "createRevision", op: "=", operand: 0 }],
        then: [
          { put: { key: bytes, value: bytes } },
          { get: { key: bytes } },
          { range: { prefix: bytes, values: false } },
          { txn: { then: [{ delete: { key: `${prefix}nothing` } }] } },
        ],
      });
      expect(succeeded).to.equal(true);
      const [, got, range, nested] = results ?? [];
      expect(got).to.have.nested.property("get.value").that.deep.equals(bytes);
      expect(range).to.have.nested.property("range.items").that.has.length(1);
      expect(nested).to.deep.equal({ txn: { succeeded: true, results: [{ delete: { deleted: 0 } }] } });
      const again = await client.txn({ then: [{ get: { key: bytes } }] }, { level: "stale" });
      expect(again.results?.[0]).to.have.nested.property("get.version", 1);
      await client.deleteRange({ prefix: bytes });
    });

    it("names what is wrong with a request, and leaves everything as it was", async () => {
      const before = (await client.listPage({ prefix })).revision;
      const twice = { then: [{ put: { key: `${prefix}x`, value: "1" } }, { delete: { prefix } }] };
      for (const call of [
        () => client.txn(twice),
        () => client.put(`${prefix}x`, "1", { ttlMs: 1 }),
        () => client.get(`${prefix}x`, { revision: 10 ** 9 }),
      ]) {
        expect(await failureOf(call()))
          .to.be.instanceOf(BalsaError)
          .and.include({ code: "BAD_REQUEST" });
      }
      expect(await failureOf(client.put(`${prefix}x`, "1", { lease: "999" }))).to.include({ code: "LEASE_NOT_FOUND" });
      expect((await client.listPage({ prefix })).revision).to.equal(before);
    });

    it("applies a write with an idempotency key once", async () => {
      const options = { idempotencyKey: `${subject.name}-once` };
      const first = await client.put(`${prefix}once`, "1", options);
      expect(await client.put(`${prefix}once`, "1", options)).to.include({ modRevision: first.modRevision });
      expect(await client.getItem(`${prefix}once`)).to.include({ version: 1 });
    });
  });
}

export function describeListings(subject: Subject): void {
  const prefix = `${subject.name}/listings/`;

  describe("listings and history", () => {
    let client: StoreClient;

    beforeEach(async () => {
      client = await subject.connect(prefix);
    });

    it("lists ranges page by page and as a stream, as of one revision", async () => {
      const names = Array.from({ length: 25 }, (_, at) => `${prefix}list/${String(at).padStart(2, "0")}`);
      const { revision } = await client.putAll(Object.fromEntries(names.map((name) => [name, `v${name}`])));
      const paged: string[] = [];
      let cursor: string | undefined;
      do {
        const page = await client.listPage({ prefix: `${prefix}list/` }, { limit: 10, cursor, order: "desc" });
        await client.put(`${prefix}list/late-${paged.length}`, "");
        paged.push(...page.items.map(({ key }) => textOf(key)));
        cursor = page.cursor;
      } while (cursor !== undefined);
      expect(paged).to.deep.equal(names.toReversed());
      const streamed: string[] = [];
      for await (const { key, value } of client.list({ prefix: `${prefix}list/` }, { revision })) {
        expect(textOf(value)).to.equal(`v${textOf(key)}`);
        streamed.push(textOf(key));
      }
      expect(streamed).to.deep.equal(names);
      expect(await client.deleteRange({ prefix: `${prefix}list/` })).to.include({ deleted: 28 });
    });

    it("says that what is compacted is gone", async () => {
      const { modRevision } = await client.put(`${prefix}old`, "1");
      const { revision } = await client.put(`${prefix}old`, "2");
      expect(await subject.admin().compact(revision)).to.deep.equal({ compactedRevision: revision });
      expect(await failureOf(client.get(`${prefix}old`, { revision: modRevision }))).to.include({ code: "COMPACTED" });
      expect(await failureOf(subject.admin().compact(revision))).to.include({ code: "COMPACTED" });
    });
  });
}

export function describeWatches(subject: Subject): void {
  const prefix = `${subject.name}/watches/`;

  describe("watches", () => {
    let client: StoreClient;

    beforeEach(async () => {
      client = await subject.connect(prefix);
    });

    it("report the changes since a revision, and then the new ones, with previous values", async () => {
      const key = `${prefix}watched`;
      const { revision: since } = await client.put(key, "1");
      await client.put(key, "2");
      await using changes = client.watch({ key }, { since, previous: true });
      const { value: past } = await changes.next();
      expect(past).to.have.nested.property("item.version", 2);
      expect(textOf(past?.previous?.value ?? bytesOf(""))).to.equal("1");
      await client.put(`${key}-not`, "");
      const { revision } = await client.delete(key);
      expect((await changes.next()).value).to.include({ kind: "delete", revision });
    });

    it("miss no write that follows the call, and end with their signal", async () => {
      const cancellation = new AbortController();
      const changes = client.watch({ prefix: `${prefix}live/` }, { signal: cancellation.signal });
      const { revision } = await client.putAll({ [`${prefix}live/a`]: "", [`${prefix}live/b`]: "" });
      for (const name of ["a", "b"])
        expect((await changes.next()).value).to.deep.include({ key: bytesOf(`${prefix}live/${name}`), revision });
      const ended = failureOf(changes.next());
      cancellation.abort(new Error("enough"));
      expect(await ended).to.equal(cancellation.signal.reason);
    });

    it("cannot start in compacted history", async () => {
      const key = `${prefix}compacted`;
      const { revision: since } = await client.put(key, "1");
      await client.put(key, "2");
      await subject.admin().compact((await client.put(key, "3")).revision);
      // A linearizable read makes the client's node apply the compaction.
      await client.get(key);
      expect(await failureOf(client.watch({ key }, { since }).next())).to.include({ code: "COMPACTED" });
    });
  });
}
