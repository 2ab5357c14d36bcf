import { MessageChannel } from "node:worker_threads";
import { expect } from "chai";
import { expose } from "comlink";
import { describe, it } from "mocha";
import { endpointOf, remoteOf } from "../../../../src/actors/runtime/endpoint.ts";

describe("an endpoint for Comlink", () => {
  it("receives a message without a MessageEvent", async () => {
    const { port1, port2 } = new MessageChannel();
    endpointOf(port1).postMessage("hello");
    const event = await new Promise((resolve) => endpointOf(port2).addEventListener("message", resolve));
    port1.close();
    expect(event).to.deep.equal({ data: "hello" });
  });

  it("settles concurrent calls while `Math.random` is a stub, which it neither calls nor removes", async () => {
    const { port1, port2 } = new MessageChannel();
    const methods = { echo: (text: string) => text };
    expose(methods, endpointOf(port2));
    const remote = remoteOf<typeof methods>(port1);
    const { random } = Math;
    let stubCalls = 0;
    const stub = (): number => {
      stubCalls += 1;
      return 0.5;
    };
    Math.random = stub;
    try {
      const calls = [remote.echo("a"), remote.echo("b")];
      expect([Math.random === stub, stubCalls]).to.eql([true, 0]);
      expect(await Promise.all(calls)).to.eql(["a", "b"]);
    } finally {
      Math.random = random;
      port1.close();
    }
  });
});
