/**
 * @module
 * Portable tests of JSON values, counters and expiry times.
 */

import { expect } from "chai";
import { beforeEach, describe, it } from "mocha";
import type { StoreClient } from "../../../../src/client/store-client.ts";
import { failureOf } from "../../../support/until.ts";
import type { Subject } from "./subject.ts";

export function describeValues(subject: Subject): void {
  const prefix = `${subject.name}/values/`;

  describe("values", () => {
    let client: StoreClient;

    beforeEach(async () => {
      client = await subject.connect(prefix);
    });

    it("stores JSON, and rejects what is none", async () => {
      const key = `${prefix}json`;
      expect(await client.getJson(key)).to.equal(undefined);
      await client.putJson(key, { list: [1, null, "é"] });
      expect(await failureOf(client.putJson(key, undefined))).to.include({ code: "BAD_REQUEST" });
      expect(await client.getJson(key)).to.deep.equal({ list: [1, null, "é"] });
      await client.put(key, "{");
      expect(await failureOf(client.getJson(key))).to.include({ code: "BAD_REQUEST" });
    });

    it("loses none of several updates at once", async () => {
      const key = `${prefix}updated`;
      let finished = 0;
      const updates = [1, 2, 3, 4].map((number) =>
        client.update<number[]>(key, (list = []) => [...list, number]).finally(() => finished++),
      );
      await subject.until("the updates", () => finished === updates.length);
      await Promise.all(updates);
      expect(await client.getJson(key)).to.have.members([1, 2, 3, 4]);
    });

    it("gives each increment its own value, and rejects a key that is no integer", async () => {
      const key = `${prefix}counter`;
      const values = await Promise.all(Array.from({ length: 12 }, () => client.increment(key)));
      expect(values).to.have.members(Array.from({ length: 12 }, (_, at) => at + 1));
      expect(await client.increment(key, -20)).to.equal(-8);
      expect(await client.getText(key)).to.equal("-8");
      await client.put(key, "1.5");
      expect(await failureOf(client.increment(key))).to.include({ code: "BAD_REQUEST" });
    });

    it("keeps an expiry time through update and increment", async () => {
      const [key, expires] = [`${prefix}lasting`, new Date(subject.now() + 3_600_000)];
      await client.put(key, "1", { expires });
      await client.increment(key);
      expect(await client.update<number>(key, (number = 0) => number * 2)).to.equal(4);
      expect((await client.getItem(key))?.expires).to.deep.equal(expires);
      expect(await failureOf(client.put(key, "1", { expires, ttl: "1m" }))).to.include({ code: "BAD_REQUEST" });
    });

    it("deletes a key at its expiry time, not before", async () => {
      const [key, expires] = [`${prefix}brief`, new Date(subject.now() + 300)];
      await client.put(key, "1", { expires });
      await subject.until("the key to expire", async () => (await client.get(key)) === undefined);
      expect(subject.now()).to.be.at.least(expires.getTime());
    });
  });
}
