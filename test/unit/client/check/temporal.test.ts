/**
 * @module
 * `Temporal.Duration` and `Temporal.Instant` in place of text and dates.
 */

/// <reference lib="esnext.temporal" />

import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { checkAutoOptions } from "../../../../src/auto/check-options.ts";
import { toDurationMs, toPlainDuration } from "../../../../src/base/json/duration.ts";
import { parseOwnOptions } from "../../../../src/client/recipes/queue/options/own-options.ts";
import { type MemoryCluster, memoryCluster } from "../../../../src/testing/index.ts";
import { collect } from "../../../support/streams.ts";
import { failureOf } from "../../../support/until.ts";

describe("the values of Temporal", () => {
  const start = Temporal.Instant.from("2030-01-01T00:00:00Z");
  const duration = Temporal.Duration.from({ minutes: 5 });
  const instant = start.add(duration);
  const end = new Date("2030-01-01T00:05:00Z");
  let cluster: MemoryCluster;

  beforeEach(async () => {
    cluster = await memoryCluster({ now: start });
  });
  afterEach(() => cluster.close());

  it("count every unit of a fixed length, and round up", () => {
    const msOf = (text: string): number | undefined => toDurationMs(Temporal.Duration.from(text));
    expect(["P1W1DT1H1M1.001S", "PT0.000000001S", "PT0S"].map(msOf)).to.deep.equal([694_861_001, 1, 0]);
    expect(["P1M", "P1Y", "-PT0.000000001S"].map(msOf)).to.deep.equal([undefined, undefined, undefined]);
    expect(toPlainDuration(duration)).to.equal("300s");
  });

  it("end a key on time", async () => {
    const { client } = cluster;
    await client.put("ttl", "1", { ttl: duration });
    await client.put("lease", "1", { lease: (await client.leases.grant(duration)).id });
    for (const [at, expires] of [duration, instant].entries()) {
      await client.put(`put/${at}`, "1", { expires });
      await client.increment(`increment/${at}`, 1, { expires });
      await client.update(`update/${at}`, () => "1", { expires });
      await client.txn({ then: [{ put: { key: `txn/${at}`, value: "1", expires } }] });
      await client.transact((tx) => tx.put(`transact/${at}`, "1", { expires }));
    }
    await cluster.advance(duration.subtract({ milliseconds: 1 }));
    expect(await collect(client.list({ prefix: "" }))).to.have.length(12);
    await cluster.advance(1);
    expect(await collect(client.list({ prefix: "" }))).to.deep.equal([]);
  });

  it("delay an item, and set its backoff", async () => {
    const queue = cluster.client.queue<number>("q");
    await queue.add(1, { delay: duration });
    await queue.add(2, { at: instant });
    expect((await collect(queue.list("delayed"))).map(({ at }) => at)).to.deep.equal([end, end]);
    expect(parseOwnOptions({ backoff: duration })).to.deep.equal({ backoffMs: 300_000 });
    expect(parseOwnOptions({ backoff: { type: "fixed", delay: duration } })).to.include({ backoffMs: 300_000 });
  });

  it("set the times of auto", () => {
    const peers = ["127.0.0.1:1"];
    const checked = checkAutoOptions({ name: "shop", peers, expect: 1, dropAfter: duration, grace: duration });
    expect([checked.cluster.dropAfterMs, checked.graceMs]).to.deep.equal([300_000, 300_000]);
  });

  it("appear in errors as what they are, and so does a BigInt", async () => {
    const { client } = cluster;
    const month = client.put("a", "1", { ttl: Temporal.Duration.from({ months: 1 }) });
    expect(String(await failureOf(month))).to.include('ttl is the Temporal.Duration "P1M"');
    expect(String(await failureOf(client.increment("n", 1n as never)))).to.include(" is 1n,");
  });
});
