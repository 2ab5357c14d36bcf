import { MessageChannel } from "node:worker_threads";
import { expect } from "chai";
import { describe, it } from "mocha";
import { endpointOf } from "../../../../src/actors/runtime/endpoint.ts";

describe("an endpoint for Comlink", () => {
  it("receives a message without a MessageEvent", async () => {
    const { port1, port2 } = new MessageChannel();
    endpointOf(port1).postMessage("hello");
    const event = await new Promise((resolve) => endpointOf(port2).addEventListener("message", resolve));
    port1.close();
    expect(event).to.deep.equal({ data: "hello" });
  });
});
