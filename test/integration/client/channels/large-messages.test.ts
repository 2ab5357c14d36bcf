/**
 * @module
 * Durable messages of 3 MiB on real nodes, whose watches and sockets have limits of their own.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import { FaultProxy } from "../../../../scripts/stage/fault-proxy.ts";
import { BalsaClient, type LogLine, startCluster } from "../../../../src/index.ts";
import { failureOf, untilTrue } from "../../../support/until.ts";

describe("large messages on real nodes", function () {
  this.timeout(180_000);
  const numbers = Array.from({ length: 8 }, (_, at) => at);
  // An event escapes each of these characters again.
  const large = (at: number): string => String(at).padEnd(1.5 * 2 ** 20 - 1, '"');

  /** Publishes a large message and a small one for each number. Returns what the publisher and a subscriber saw. */
  async function exchange(valueBytesMax: number, expected: number): Promise<{ codes: unknown[]; seen: unknown[] }> {
    await using cluster = await startCluster({ nodes: 3, valueBytesMax });
    const connect = (id: string) => new BalsaClient({ endpoints: [cluster.node(id).httpUrl], timeoutMs: 60_000 });
    await using sender = connect("n1");
    await using reader = connect("n2");
    const seen: unknown[] = [];
    const listener = (value: unknown) => seen.push(typeof value === "string" ? `large ${value[0]}` : value);
    await reader.channel("a").subscribe(listener, { onGap: () => seen.push("gap") });
    const calls = numbers
      .flatMap((at) => [large(at), at])
      .map((value) => failureOf(sender.channel("a").publish(value)));
    const codes = (await Promise.all(calls)).map((failure) => (failure as { code?: string } | undefined)?.code);
    await untilTrue("all have arrived", () => seen.length >= expected, 120_000);
    return { codes, seen };
  }

  it("arrive without a gap if the nodes allow them", async () => {
    const { codes, seen } = await exchange(4 * 2 ** 20, 16);
    expect(codes).to.deep.equal(Array(16).fill(undefined));
    expect(seen).to.deep.equal(numbers.flatMap((at) => [`large ${at}`, at]));
  });

  it("are too large by default, which harms no other", async () => {
    const { codes, seen } = await exchange(2 ** 20, 8);
    expect(codes).to.deep.equal(numbers.flatMap(() => ["VALUE_TOO_LARGE", undefined]));
    expect(seen).to.deep.equal(numbers);
  });

  it("are not uploaded in vain, which on a slow link would fail the messages behind them", async () => {
    await using cluster = await startCluster({ nodes: 1 });
    let uploadedBytes = 0;
    const resetAfter = (chunk: Buffer, isResponse: boolean) => void (uploadedBytes += isResponse ? 0 : chunk.length);
    const proxy = await FaultProxy.listen({ resetAfter }, Number(new URL(cluster.node("n1").httpUrl).port));
    try {
      await using client = new BalsaClient({ endpoints: [`127.0.0.1:${proxy.port}`], timeoutMs: 60_000 });
      const calls = [large(0), 1, large(2), 3].map((value) => failureOf(client.channel("a").publish(value)));
      const tooLarge = { code: "VALUE_TOO_LARGE", outcome: "not-applied" };
      const [first, second, third, fourth] = await Promise.all(calls);
      for (const failure of [first, third]) expect(failure).to.include(tooLarge);
      expect([second, fourth]).to.deep.equal([undefined, undefined]);
      expect(uploadedBytes).to.be.below(10_000);
    } finally {
      await proxy.close();
    }
  });

  it("need no permission to read the limit, and cause no denial", async () => {
    const logged: LogLine[] = [];
    const log = (_id: string, line: LogLine) => void logged.push(line);
    await using cluster = await startCluster({ nodes: 1, valueBytesMax: 4 * 2 ** 20, tokens: "accepted", log });
    const { client, httpUrl } = cluster.node("n1");
    const { token } = await client.tokens.create("editor", { write: ["balsa/channel/"] });
    await using editor = new BalsaClient({ endpoints: [httpUrl], token, timeoutMs: 60_000 });
    await editor.channel("a").publish(large(0));
    expect(JSON.stringify(logged)).to.include("editor").and.not.include("denied");
  });
});
