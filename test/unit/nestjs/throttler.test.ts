/**
 * @module
 * `throttlerStorage`, compared with the storage that @nestjs/throttler brings.
 */

import { type ThrottlerStorage, ThrottlerStorageService } from "@nestjs/throttler";
import { install } from "@sinonjs/fake-timers";
import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { Random } from "../../../scripts/stage/random.ts";
import { throttlerStorage } from "../../../src/nestjs/index.ts";
import { type MemoryCluster, memoryCluster } from "../../../src/testing/index.ts";
import { failureOf } from "../../support/until.ts";
import { warningsDuring } from "../../support/warnings.ts";

const now = new Date("2030-01-01");

describe("throttlerStorage", () => {
  let cluster: MemoryCluster;

  beforeEach(async () => {
    cluster = await memoryCluster({ now });
  });

  afterEach(() => cluster.close());

  for (const blockMs of [0, 700, 3_000, 10_000]) {
    it(`responds as the package's own storage does, with a blockDuration of ${blockMs}`, async () => {
      const random = new Random(blockMs + 1);
      const own = new ThrottlerStorageService();
      const even: ThrottlerStorage = throttlerStorage(cluster.client);
      const odd = throttlerStorage(cluster.connect());
      const clock = install({ now, toFake: ["Date"] });
      let blocked = 0;
      try {
        for (let step = 0; step < 150; step++) {
          const ms = random.pick([0, 0, 0, 100, 100, 300, 700, 1_000, 6_000]);
          clock.tick(ms);
          await cluster.advance(ms);
          const request = ["a/b", 3_000, 2, blockMs, random.pick(["short", "short", "long"])] as const;
          const expected = await own.increment(...request);
          if (expected.isBlocked) blocked++;
          else expected.timeToBlockExpire = 0;
          expect(await (step % 2 === 0 ? even : odd).increment(...request), `step ${step}`).to.deep.equal(expected);
        }
      } finally {
        clock.uninstall();
        own.onApplicationShutdown();
      }
      expect(blocked).to.be.within(10, 140);
    });
  }

  it("admits exactly the limit of concurrent requests in several processes, and then deletes its key", async () => {
    const storages = [1, 2, 3].map(() => throttlerStorage(cluster.connect()));
    const requests = storages.flatMap((storage) =>
      Array.from({ length: 20 }, () => storage.increment("a", 1_000, 25, 1_000, "default")),
    );
    const admitted = (await Promise.all(requests)).filter(({ isBlocked }) => !isBlocked);
    expect(admitted.map(({ totalHits }) => totalHits)).to.have.members(Array.from({ length: 25 }, (_, at) => at + 1));
    expect(await cluster.client.get("throttler/a")).to.not.equal(undefined);
    await cluster.advance("5s");
    expect(await cluster.client.get("throttler/a")).to.equal(undefined);
  });

  it("takes numbers as text, and a block without end", async () => {
    const text = "2000" as unknown as number;
    const record = await throttlerStorage(cluster.client).increment("a", text, 0, Number.POSITIVE_INFINITY, "default");
    expect(record).to.include({ timeToExpire: 2, isBlocked: true });
  });

  it("fails after timeoutMs, without naming the key", async () => {
    const client = cluster.connect();
    cluster.disconnect(client);
    const failure = failureOf(throttlerStorage(client, { timeoutMs: 100 }).increment("secret", 1, 1, 1, "default"));
    await cluster.advance(100);
    expect(String(await failure))
      .to.include("throttlerStorage")
      .and.not.include("secret");
  });

  it("with passOnError admits requests during an outage, warns once a minute, and then limits again", async () => {
    const client = cluster.connect();
    const storage = throttlerStorage(client, { timeoutMs: 100, passOnError: true });
    const isBlocked = async (): Promise<boolean> => {
      const record = storage.increment("secret", 1_000, 0, 1_000, "default");
      await cluster.advance("40s");
      return (await record).isBlocked;
    };
    cluster.disconnect(client);
    const warnings = await warningsDuring(async () => {
      for (const _ of [1, 2, 3]) expect(await isBlocked()).to.equal(false);
    });
    expect(warnings).to.have.length(2);
    expect(warnings[0]).to.include("admitted without a limit").and.not.include("secret");
    expect(String(await failureOf(storage.increment("a", Number.NaN, 1, 1, "default")))).to.include("ttl is NaN");
    cluster.reconnect(client);
    expect(await isBlocked()).to.equal(true);
  });

  it("rejects bad input", async () => {
    expect(() => throttlerStorage(cluster.client, { passOnError: "no" as never })).to.throw('passOnError is "no"');
    expect(() => throttlerStorage(cluster.client, { timeoutMs: 0 })).to.throw("throttlerStorage: timeoutMs is 0");
    const failure = await failureOf(throttlerStorage(cluster.client).increment("a", Number.NaN, 1, 1, "default"));
    expect(String(failure)).to.include("ttl is NaN");
  });
});
