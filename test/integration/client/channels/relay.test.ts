/**
 * @module
 * Messages that are not durable, on real nodes: between members, under faults, and with tokens.
 */

import { readdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { BalsaClient } from "../../../../src/client/index.ts";
import { type Cluster, startCluster } from "../../../../src/index.ts";
import { failureOf, untilTrue } from "../../../support/until.ts";

const relayed = { durable: false };

describe("relayed messages on three nodes", () => {
  let cluster: Cluster;
  const clients: BalsaClient[] = [];

  beforeEach(async () => {
    cluster = await startCluster({ tickMs: 50, tokens: "accepted" });
  });

  afterEach(() => {
    for (const client of clients.splice(0)) client.close();
    return cluster.close();
  });

  function connect(id: string, token?: string): BalsaClient {
    const client = new BalsaClient({ endpoints: [cluster.node(id).httpUrl], token });
    clients.push(client);
    return client;
  }

  async function record(client: BalsaClient, durable = false): Promise<unknown[]> {
    const seen: unknown[] = [];
    const options = { onGap: () => seen.push("gap"), onError: (error: unknown) => seen.push(error) };
    await client.channel("a", { durable }).subscribe((value) => seen.push(value), options);
    return seen;
  }

  it("reach every member and no disk, and a crashed node gives a gap", async () => {
    const seen = [await record(connect("n1")), await record(connect("n2"), true)];
    const channel = connect("n3").channel("a", relayed);
    const texts = ["unstored-1", "unstored-2".repeat(100_000), "unstored-3"];
    await Promise.all(texts.map((text) => channel.publish(text)));
    await untilTrue("all messages", () => seen.every((each) => each.length >= texts.length));
    expect(seen).to.deep.equal([texts, texts]);
    const { data } = cluster.node("n3");
    await cluster.node("n3").crash();
    await untilTrue("the gaps", () => seen.every((each) => each.at(-1) === "gap"));
    for (const entry of await readdir(data, { recursive: true, withFileTypes: true })) {
      if (entry.isFile())
        expect((await readFile(join(entry.parentPath, entry.name))).includes("unstored")).to.equal(false);
    }
  });

  it("give a gap for a short cut, although no later message follows", async () => {
    const seen = await record(connect("n1"));
    const channel = connect("n3").channel("a", relayed);
    await channel.publish(1);
    await untilTrue("the first message", () => seen.length > 0);
    await cluster.partition(["n1"]);
    await channel.publish(2);
    // The frame has left once its node has served a later read.
    await connect("n3").get("a");
    await cluster.heal();
    await untilTrue("the gap", () => seen.length > 1);
    expect(seen.slice(0, 2)).to.deep.equal([1, "gap"]);
  });

  it("need the permissions of the channel's key, until the token is revoked", async () => {
    const prefix = "balsa/channel/a/";
    const { token } = await cluster.client.tokens.create("app", { read: [prefix], write: [prefix] });
    const client = connect("n2", token);
    const seen = await record(client);
    await client.channel("a", relayed).publish(1);
    expect(await failureOf(client.channel("b", relayed).publish(1))).to.include({ code: "FORBIDDEN" });
    await untilTrue("the message", () => seen.length > 0);
    await cluster.client.tokens.revoke("app");
    expect(await failureOf(client.channel("a", relayed).publish(2))).to.include({ code: "UNAUTHENTICATED" });
    await connect("n1").channel("a", relayed).publish(3);
    await untilTrue("the error", () => seen.some((each) => each instanceof Error));
    expect(seen.filter((each) => typeof each === "number")).to.deep.equal([1]);
  });
});
