/**
 * @module
 * Portable tests of leases, locks and elections.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import { bytesOf, textOf } from "../../../../src/base/bytes.ts";
import { failureOf } from "../../../support/until.ts";
import type { Subject } from "./subject.ts";

/** Waits until each of the values has risen from one reading to the next. */
async function untilRises(
  subject: Subject,
  what: string,
  reads: readonly (() => number | Promise<number>)[],
): Promise<void> {
  const pending = new Map(reads.map((read) => [read, Number.POSITIVE_INFINITY]));
  await subject.until(what, async () => {
    for (const [read, previous] of pending) {
      const value = await read();
      if (value > previous) pending.delete(read);
      else pending.set(read, value);
    }
    return pending.size === 0;
  });
}

export function describeLeases(subject: Subject): void {
  const prefix = `${subject.name}/leases/`;

  describe("a client with leases", () => {
    it("keeps leases alive, lists them, and lets them expire with their keys", async () => {
      const client = await subject.connect(prefix);
      await client.put(`${prefix}ttl`, "1", { ttlMs: 1_000 });
      const { lease: own } = await client.put(`${prefix}listed`, "1", { ttl: "1h" });
      const held = await client.leases.hold(4_000);
      await client.put(`${prefix}leased`, "1", { lease: held.id });
      expect((await client.leases.get(held.id)).keys.map(textOf)).to.deep.equal([`${prefix}leased`]);
      const ids: string[] = [];
      for await (const { id } of subject.admin().leases.list()) ids.push(id);
      expect(ids).to.include.members([own, held.id]);
      await untilRises(subject, "a renewal", [
        () => held.remainingMs,
        async () => (await client.leases.get(held.id)).remainingMs,
      ]);
      await subject.until("the key with the TTL to go", async () => (await client.get(`${prefix}ttl`)) === undefined);
      expect(await client.getText(`${prefix}leased`)).to.equal("1");
      expect(held.lost.aborted).to.equal(false);
      await held.release();
      expect(await client.get(`${prefix}leased`)).to.equal(undefined);
      expect(await failureOf(client.leases.keepAlive(held.id))).to.include({ code: "LEASE_NOT_FOUND" });
    });
  });
}

export function describeLocks(subject: Subject): void {
  const prefix = `${subject.name}/locks/`;

  describe("a client with locks", () => {
    it("acquires a free lock, whose fence rejects a former holder", async () => {
      const client = await subject.connect(prefix, `balsa/lock/${subject.name}%20b/`);
      const lock = await client.lock(`${subject.name} b`, { waitMs: 0 });
      const write = { if: [lock.held], then: [{ put: { key: `${prefix}protected`, value: "1" } }] };
      expect((await client.txn(write)).succeeded).to.equal(true);
      await lock.release();
      expect((await client.txn(write)).succeeded).to.equal(false);
      await using next = await client.lock(`${subject.name} b`);
      expect(next.fence).to.be.above(lock.fence);
    });

    it("passes a lock on in request order", async () => {
      const client = await subject.connect(`balsa/lock/${subject.name}/`);
      const order: number[] = [];
      const first = await client.lock(subject.name);
      const rest = Array.from({ length: 3 }, async () => {
        await using lock = await client.lock(subject.name);
        order.push(lock.fence);
      });
      await first.release();
      await Promise.all(rest);
      expect(order).to.have.length(3);
      expect(order.toSorted((one, other) => one - other)).to.deep.equal(order);
      expect(first.lost.aborted).to.equal(false);
    });

    it("stops waiting for a lock after waitMs, and tells a holder whose key is deleted", async () => {
      const name = `${subject.name}-busy`;
      const client = await subject.connect(`balsa/lock/${name}/`);
      const lock = await client.lock(name);
      let failure: unknown;
      void failureOf(client.lock(name, { waitMs: 100 })).then((cause) => {
        failure = cause;
      });
      await subject.until("the end of the wait", () => failure !== undefined);
      expect(failure).to.include({ code: "TIMEOUT", outcome: "not-applied" });
      await client.delete(lock.key);
      await subject.until("the loss of the lock", () => lock.lost.aborted);
    });

    it("elects the next candidate when the leader resigns", async () => {
      const client = await subject.connect(`balsa/election/${subject.name}/`);
      const first = await client.elect(subject.name, { value: "one" });
      const second = client.elect(subject.name, { value: "two" });
      expect(await client.leaderOf(subject.name)).to.deep.include({ value: bytesOf("one"), fence: first.fence });
      await first.resign();
      await using leadership = await second;
      expect(await client.leaderOf(subject.name)).to.deep.include({ value: bytesOf("two"), fence: leadership.fence });
    });
  });
}
