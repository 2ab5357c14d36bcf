/**
 * @module
 * Checks what the guides say about outbox tables, the size of `done` and large entries of keyv.
 */

import { keyvStore } from "balsa/keyv";
import { memoryCluster } from "balsa/testing";
import { expect } from "chai";
import { Keyv } from "keyv";
import { Keyv as Keyv6 } from "keyv-6";
import { describe, it } from "mocha";
import { warningsDuring } from "../../support/warnings.ts";

describe("the guide to queues", () => {
  it("runs an outbox's row again only if it is added after its item is done", async () => {
    await using cluster = await memoryCluster();
    const mails = cluster.client.queue<string>("mails");
    const row = { id: 7, value: "welcome" };
    const relay = async (): Promise<void> => {
      await mails.add(row.value, { id: String(row.id) });
      await cluster.advance("1s");
    };
    await relay();
    await relay();
    const runs: string[] = [];
    mails.work((value) => runs.push(value), { keep: "1h" });
    await cluster.advance("1s");
    expect(runs).to.deep.equal(["welcome"]);
    await relay();
    expect(runs).to.deep.equal(["welcome", "welcome"]);
  });

  for (const [max, options] of [
    [1_021, {}],
    [1_019, { keep: "1h" }],
  ] as const) {
    it(`commits at most ${max} operations in done, with the options ${JSON.stringify(options)}`, async () => {
      await using cluster = await memoryCluster();
      const imports = cluster.client.queue<string>("imports");
      const puts = (length: number) => Array.from({ length }, (_, at) => ({ put: { key: `rows/${at}`, value: "" } }));
      const outcome = Promise.withResolvers<unknown>();
      await imports.add("file");
      imports.work(async (_, job) => {
        const error = await job.done(puts(max + 1)).catch((reason: unknown) => reason);
        outcome.resolve(job.done(puts(max)).then(() => error));
        await outcome.promise;
      }, options);
      expect(await outcome.promise).to.have.property("code", "BAD_REQUEST");
    });
  }
});

describe("the guide to keyv", () => {
  /** JSON of about this length, in which every sixth character is a quote. */
  function jsonOf(bytes: number): string {
    const row = { symbol: "MSFT", currency: "USD", price: 415.25 };
    return JSON.stringify(Array.from({ length: bytes / (JSON.stringify(row).length + 1) }, () => row));
  }

  for (const version of [5, 6]) {
    it(`deletes the entry if about 700 kB of JSON exceed the limit: keyv ${version}`, async () => {
      await using cluster = await memoryCluster();
      const store = keyvStore(cluster.client);
      const cache = version === 5 ? new Keyv({ store }) : (new Keyv6({ store }) as unknown as Keyv);
      cache.on("error", () => undefined);
      const old = jsonOf(600_000);
      expect(await cache.set("prices", old)).to.equal(true);
      const warnings = await warningsDuring(async () => {
        expect(await cache.set("prices", jsonOf(700_000))).to.equal(false);
      });
      expect(warnings.join()).to.include("TOO_LARGE");
      expect((await cache.get("prices")) === undefined, "the entry is gone").to.equal(true);
    });
  }
});
