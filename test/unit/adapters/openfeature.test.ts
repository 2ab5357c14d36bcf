import { type Client, OpenFeature, ProviderEvents } from "@openfeature/server-sdk";
import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { flagProvider } from "../../../src/adapters/openfeature.ts";
import { type MemoryCluster, memoryCluster } from "../../../src/testing/index.ts";
import { failureOf, untilTrue } from "../../support/until.ts";
import { warningsDuring } from "../../support/warnings.ts";

describe("flagProvider", () => {
  let cluster: MemoryCluster;
  let flags: Client;
  let changes: unknown[];

  beforeEach(async () => {
    cluster = await memoryCluster();
    const values = { on: true, text: "blue", size: 0, limits: { a: [1] }, nothing: null };
    for (const [key, value] of Object.entries(values)) await cluster.client.putJson(`flags/${key}`, value);
    flags = OpenFeature.getClient();
    changes = [];
    OpenFeature.addHandler(ProviderEvents.ConfigurationChanged, (event) => changes.push(event?.flagsChanged));
  });

  afterEach(async () => {
    OpenFeature.clearHandlers();
    await OpenFeature.clearProviders();
    await cluster.close();
  });

  it("resolves each type, and gives each caller its own object", async () => {
    await OpenFeature.setProviderAndWait(flagProvider(cluster.client));
    expect(await flags.getBooleanDetails("on", false)).to.include({ value: true, reason: "STATIC" });
    expect(await flags.getStringValue("text", "")).to.equal("blue");
    expect(await flags.getNumberValue("size", 7)).to.equal(0);
    Object.assign((await flags.getObjectValue("limits", {})) as object, { a: "changed" });
    expect(await flags.getObjectValue("limits", {})).to.deep.equal({ a: [1] });
  });

  it("gives the default and an error code for a missing flag, or one of another type", async () => {
    await OpenFeature.setProviderAndWait(flagProvider(cluster.client));
    expect(await flags.getNumberDetails("missing", 7)).to.include({ value: 7, errorCode: "FLAG_NOT_FOUND" });
    for (const details of [
      await flags.getBooleanDetails("size", true),
      await flags.getStringDetails("on", ""),
      await flags.getNumberDetails("text", 7),
      await flags.getObjectDetails("text", {}),
      await flags.getObjectDetails("nothing", {}),
    ])
      expect(details).to.include({ reason: "ERROR", errorCode: "TYPE_MISMATCH" });
  });

  it("emits one change for a transaction, and none for keys outside its prefix", async () => {
    await OpenFeature.setProviderAndWait(flagProvider(cluster.client, { prefix: "shop/" }));
    await cluster.client.putJson("flags/on", false);
    await cluster.client.txn({ then: ["shop/a", "shop/b"].map((key) => ({ put: { key, value: "1" } })) });
    await untilTrue("the puts are reported", () => changes.length > 0);
    await cluster.client.delete("shop/a");
    await untilTrue("the delete is reported", () => changes.length > 1);
    expect(changes).to.deep.equal([["a", "b"], ["a"]]);
    expect([await flags.getNumberValue("a", 7), await flags.getNumberValue("b", 7)]).to.deep.equal([7, 1]);
  });

  it("is stale in an outage, keeps its flags, and is ready again after it", async () => {
    const client = cluster.connect();
    await OpenFeature.setProviderAndWait(flagProvider(client));
    await cluster.advance("1s");
    cluster.disconnect(client);
    await cluster.client.putJson("flags/on", false);
    expect((await warningsDuring(() => cluster.advance("30s"))).join()).to.include("there is no watch");
    expect(flags.providerStatus).to.equal("STALE");
    expect(await flags.getBooleanDetails("on", false)).to.include({ value: true, reason: "STALE" });
    cluster.reconnect(client);
    await cluster.advance("30s");
    expect([flags.providerStatus, changes]).to.deep.equal(["READY", [["on"]]]);
    expect(await flags.getBooleanDetails("on", true)).to.include({ value: false, reason: "STATIC" });
  });

  it("becomes ready by itself after a start in an outage", async () => {
    const client = cluster.connect();
    cluster.disconnect(client);
    const failure = failureOf(OpenFeature.setProviderAndWait(flagProvider(client)));
    await cluster.advance("60s");
    expect(await failure).to.include({ code: "UNREACHABLE" });
    expect(await flags.getBooleanDetails("on", false)).to.include({ value: false, errorCode: "PROVIDER_NOT_READY" });
    cluster.reconnect(client);
    await cluster.advance("30s");
    expect([flags.providerStatus, await flags.getBooleanValue("on", false)]).to.deep.equal(["READY", true]);
  });

  it("stops following when it is closed, leaves the client open, and can be set again", async () => {
    const provider = flagProvider(cluster.client);
    await OpenFeature.setProviderAndWait(provider);
    await OpenFeature.clearProviders();
    await cluster.client.putJson("flags/on", false);
    await cluster.advance("1s");
    expect(changes).to.deep.equal([]);
    await OpenFeature.setProviderAndWait(provider);
    expect(await flags.getBooleanValue("on", true)).to.equal(false);
  });
});
