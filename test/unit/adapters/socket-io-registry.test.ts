import { expect } from "chai";
import { describe, it } from "mocha";
import { Registry } from "../../../src/adapters/socket-io/registry.ts";
import { internalsOf } from "../../../src/client/internals.ts";
import { queueStage } from "../../support/client/queue-stage.ts";

describe("the registry of Socket.IO servers", () => {
  const stage = queueStage();
  const { signal } = new AbortController();
  const registryOf = (): Registry => new Registry(internalsOf(stage.cluster.client).runtime, "chat/");

  it("keeps listing a server whose first writes were rejected", async () => {
    // It keeps the shared lease alive.
    await stage.cluster.client.register("other", 1);
    stage.setFreeSpace("none");
    const registry = registryOf();
    registry.register("a", (cause) => stage.errors.push(cause));
    await stage.cluster.advance("3s");
    expect(stage.errors[0]).to.include({ code: "STORAGE_FULL" });
    stage.setFreeSpace("ample");
    await stage.cluster.advance("2m");
    expect(await registry.list(signal)).to.deep.equal(["a"]);
  });

  it("lists a server again without a report after its lease has ended, until it stops", async () => {
    const { client } = stage.cluster;
    const registry = registryOf();
    const registration = registry.register("a", (cause) => stage.errors.push(cause));
    await registration.written;
    const [item] = await Array.fromAsync(client.list({ prefix: "chat/" }));
    await client.leases.revoke(item?.lease ?? "");
    await stage.cluster.advance("10s");
    expect([await registry.list(signal), stage.errors]).to.deep.equal([["a"], []]);
    expect(stage.requests.filter((request) => request.includes("/watch"))).to.deep.equal([]);
    await registration.stop();
    expect(await registry.list(signal)).to.deep.equal([]);
  });
});
