/**
 * @module
 * Durable messages above 1 MiB, on nodes with and without a raised `valueBytesMax`.
 */

import { expect } from "chai";
import { afterEach, describe, it } from "mocha";
import { type MemoryCluster, memoryCluster } from "../../../../src/testing/index.ts";
import { failureOf } from "../../../support/until.ts";

const mebibyte = 2 ** 20;
const largest = "x".repeat(3 * mebibyte - 2);
const codeOf = async (call: Promise<unknown>): Promise<unknown> => ((await failureOf(call)) as { code?: string })?.code;

describe("large messages", function () {
  this.timeout(60_000);
  let cluster: MemoryCluster;
  afterEach(() => cluster.close());

  /** Returns what a subscriber receives, with each text replaced by its length. */
  async function start(valueBytesMax?: number): Promise<unknown[]> {
    cluster = await memoryCluster({ valueBytesMax });
    const seen: unknown[] = [];
    const listener = (value: unknown) => seen.push(typeof value === "string" ? value.length : value);
    await cluster
      .connect()
      .channel("a")
      .subscribe(listener, { onGap: () => seen.push("gap") });
    return seen;
  }

  const publish = (value: unknown, durable = true) => codeOf(cluster.client.channel("a", { durable }).publish(value));

  it("arrive in order among small ones, up to 3 MiB", async () => {
    const seen = await start(4 * mebibyte);
    const values = [1, largest, largest, 2, largest, `${largest}x`, 3];
    const codes = await Promise.all(values.map((value) => publish(value)));
    await cluster.advance(0);
    expect(codes).to.deep.equal([...Array(5).fill(undefined), "VALUE_TOO_LARGE", undefined]);
    expect(seen).to.deep.equal([1, largest.length, largest.length, 2, largest.length, 3]);
  });

  it("are rejected with durable: false", async () => {
    await start(4 * mebibyte);
    expect(await publish("x".repeat(mebibyte), false)).to.equal("VALUE_TOO_LARGE");
  });

  it("fail as too large by default, also beyond their budget, and harm no other", async () => {
    const seen = await start();
    const numbers = Array.from({ length: 15 }, (_, at) => at);
    const codes = await Promise.all(numbers.flatMap((at) => [publish(largest), publish(at)]));
    await cluster.advance(0);
    expect(codes).to.deep.equal(numbers.flatMap(() => ["VALUE_TOO_LARGE", undefined]));
    expect(seen).to.deep.equal(numbers);
  });

  it("have a budget of their own", async () => {
    await start(4 * mebibyte);
    const large = Array.from({ length: 11 }, () => publish(largest));
    const small = Array.from({ length: 5 }, () => publish("x".repeat(1e6)));
    expect(await Promise.all(large)).to.deep.equal([...Array(10).fill(undefined), "OVERLOADED"]);
    expect(await Promise.all(small)).to.deep.equal(Array(5).fill(undefined));
  });

  it("need a limit that a node could have", async () => {
    await start();
    for (const valueBytesMax of [9 * mebibyte, -1, Number.NaN, "4MiB" as never])
      expect(String(await failureOf(memoryCluster({ valueBytesMax })))).to.include("valueBytesMax is");
  });
});
