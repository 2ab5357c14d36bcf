/**
 * @module
 * Channels with `durable: false` on an in-memory node.
 */

import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { BalsaClient, type ChannelOptions } from "../../../../../src/client/index.ts";
import { CompleteResponse } from "../../../../../src/client/transport/complete-response.ts";
import type { Transport } from "../../../../../src/client/transport/transport.ts";
import { type SimulatedProcess, SimulatedProcesses } from "../../../../support/client/simulated-processes.ts";
import { failureOf } from "../../../../support/until.ts";
import { warningsDuring } from "../../../../support/warnings.ts";

const upTo = (count: number): number[] => Array.from({ length: count }, (_, at) => at);
const relayed = { durable: false };

describe("channels that are not durable", () => {
  let processes: SimulatedProcesses;
  let sender: SimulatedProcess;
  let reader: SimulatedProcess;
  const proxied: BalsaClient[] = [];

  beforeEach(async () => {
    processes = await SimulatedProcesses.start(Date.UTC(2030, 0));
    sender = processes.add();
    reader = processes.add();
  });

  afterEach(() => {
    for (const client of proxied.splice(0)) client.close();
    return processes.close();
  });

  const advance = (ms: number): Promise<void> => processes.clock.advance(ms);
  const publish = (value: unknown, name = "a"): Promise<void> => sender.client.channel(name, relayed).publish(value);

  async function record(options: ChannelOptions, name = "a", client = reader.client): Promise<unknown[]> {
    const seen: unknown[] = [];
    await client.channel(name, options).subscribe((value) => seen.push(value), { onGap: () => seen.push("gap") });
    return seen;
  }

  /** A client whose requests for `/channel` go to `handle`. */
  function connectBy(handle: Transport["request"]): BalsaClient {
    const { protocols, clock, client } = reader;
    const request: Transport["request"] = (each) =>
      each.path.startsWith("/channel") ? handle(each) : reader.request(each);
    const endpoints = client.endpoints.map(String);
    const connected = new BalsaClient({ endpoints }, { protocols, clock, request, close() {} });
    proxied.push(connected);
    return connected;
  }

  it("reach subscribers of both settings in order, and write nothing", async () => {
    const seen = [await record(relayed), await record({})];
    await Promise.all(upTo(500).map((n) => publish(n)));
    await advance(0);
    expect(seen).to.deep.equal([upTo(500), upTo(500)]);
    expect((await sender.client.listPage({ prefix: "" })).revision).to.equal(0);
  });

  it("arrive once after a retry, and give a gap instead of a message that was overtaken", async () => {
    const seen = await record(relayed);
    sender.onNext((body) => body === "[1]", "lose response");
    await Promise.all([publish(1), advance(1_000)]);
    sender.onNext((body) => body === "[2]", "delay");
    await Promise.all([publish(2), advance(1_000)]);
    await publish(3);
    await sender.deliverDelayed();
    await advance(0);
    expect(seen).to.deep.equal([1, 2, 3, "gap"]);
  });

  it("do not overtake the publisher's durable messages", async () => {
    let release = (): void => undefined;
    const held = new Promise<void>((resolve) => (release = resolve));
    const send = reader.request.bind(reader);
    reader.request = async (request) => {
      if (request.path.startsWith("/watch")) await held;
      return await send(request);
    };
    const seen = await record(relayed);
    await Promise.all([sender.client.channel("a").publish(1), publish(2)]);
    await advance(0);
    release();
    await advance(0);
    expect(seen).to.deep.equal([1, 2]);
  });

  it("give a gap after a reconnect, except to the subscriber of a channel that is only used durably", async () => {
    const seen = [await record(relayed, "idle"), await record({}, "a"), await record({}, "idle")];
    reader.disconnect();
    await publish(1);
    await advance(3_000);
    reader.reconnect();
    await advance(3_000);
    await publish(2);
    await advance(0);
    expect(seen).to.deep.equal([["gap"], ["gap", 2], []]);
  });

  it("share a connection, which a new channel replaces without a gap", async () => {
    const seen = await record(relayed);
    for (const n of upTo(20)) await Promise.all([publish(n), record(relayed, `other-${n}`)]);
    await advance(0);
    expect(seen).to.deep.equal(upTo(20));
    // The other one is the watch.
    expect(reader.openStreams).to.equal(2);
  });

  it("spread over more connections when one is full, and close them with the last subscription", async () => {
    const seen: unknown[] = [];
    const channels = upTo(600).map((n) => reader.client.channel(String(n), relayed));
    const tasks = await Promise.all(channels.map((each) => each.subscribe((value) => seen.push(value))));
    await Promise.all(channels.map((each, n) => each.publish(n)));
    await advance(0);
    expect(seen).to.have.members(upTo(600));
    await Promise.all(tasks.map((task) => task.stop()));
    await advance(0);
    expect(reader.openStreams).to.equal(0);
  });

  it("cost a slow listener its backlog, and no other", async () => {
    const slow: unknown[] = [];
    let release = (): void => undefined;
    const held = new Promise<void>((resolve) => (release = resolve));
    const channel = reader.client.channel<string>("a", relayed);
    await channel.subscribe((text) => slow.push(text[0]) && held, { onGap: () => slow.push("gap") });
    const fast = await record(relayed);
    for (const n of upTo(8)) await publish(String(n).repeat(1_000_000));
    release();
    await advance(1_000);
    expect(slow).to.deep.equal(["0", "gap", "6", "7"]);
    expect(fast).to.have.length(8).and.not.include("gap");
  });

  for (const status of [401, 403, 404, 502]) {
    it(`change nothing for a durable subscriber behind a proxy that responds ${status}`, async () => {
      const client = connectBy(async () => new CompleteResponse(status, new Map(), new Uint8Array(0)));
      const seen = await record({}, "a", client);
      await client.channel("a").publish(1);
      expect(await warningsDuring(() => advance(30_000))).to.deep.equal([]);
      expect(seen).to.deep.equal([1]);
    });

    it(`give a gap behind a proxy that responds ${status}`, async () => {
      const client = connectBy(async () => new CompleteResponse(status, new Map(), new Uint8Array(0)));
      const seen = await record(relayed, "a", client);
      expect((await warningsDuring(() => advance(30_000))).join()).to.contain("messages that are not durable are lost");
      expect(seen).to.deep.equal(["gap"]);
    });
  }

  for (const rejectsWatches of [false, true]) {
    it(`report a node without a stream left once a minute, ${rejectsWatches ? "without" : "with"} a watch`, async () => {
      const problem = JSON.stringify({ status: 503, code: "OVERLOADED", detail: "no stream", outcome: "not-applied" });
      const headers = new Map([["content-type", "application/problem+json"]]);
      let isFull = true;
      const client = connectBy(async (request) =>
        isFull ? new CompleteResponse(503, headers, new TextEncoder().encode(problem)) : await reader.request(request),
      );
      reader.rejectsWatches = rejectsWatches;
      const [seen, errors]: [unknown[], unknown[]] = [[], []];
      const options = { onGap: () => undefined, onError: (error: unknown) => errors.push(error) };
      await Promise.all([client.channel("a", relayed).subscribe((value) => seen.push(value), options), advance(7_000)]);
      expect(errors).to.have.length(1);
      await advance(60_000);
      [isFull, reader.rejectsWatches] = [false, false];
      await advance(120_000);
      await publish(1);
      await advance(0);
      expect([seen, errors.length]).to.deep.equal([[1], 2]);
      for (const error of errors) expect(error).to.include({ code: "OVERLOADED" });
      expect(String(errors[0])).to.contain(rejectsWatches ? "no watch left" : "no stream");
    });
  }

  it("have the limit of durable ones, and reject a wrong option", async () => {
    expect(await failureOf(publish("x".repeat(2 ** 20)))).to.include({ code: "VALUE_TOO_LARGE" });
    expect(() => sender.client.channel("a", { durable: "no" } as never)).to.throw("true or false");
    expect(() => sender.client.channel("a", { durabel: false } as never)).to.throw("did you mean durable?");
  });
});
