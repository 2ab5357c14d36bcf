import { expect } from "chai";
import { beforeEach, describe, it } from "mocha";
import type { EtcdContext } from "../../../src/etcd/context.ts";
import { serveKeepAlives } from "../../../src/etcd/lease/handlers.ts";
import type { ResponseOf, StreamCall } from "../../../src/etcd/methods.ts";
import { keepAliveLeasesMax } from "../../../src/kv/limits.ts";
import type { Call } from "../../../src/server/service/auth/access.ts";
import { TestNode, type TestRequest } from "../server/service/support.ts";

/** Records what the handler does. Its operations start only when the test says so, in any order. */
class FakeStream {
  readonly events: string[] = [];
  readonly operations: (() => TestRequest)[] = [];
  onMessage: (request: { id: bigint }) => void = () => undefined;
  onRequestEnd: () => void = () => undefined;
  readonly #node: TestNode;

  constructor(node: TestNode) {
    this.#node = node;
  }

  operation(onCall: (call: Call) => void): void {
    this.operations.push(() => this.#node.start((_, call) => onCall(call)));
  }
  send({ id, ttl }: ResponseOf<"LeaseKeepAlive">): void {
    this.events.push(`${id}: ${ttl}`);
  }
  pause(): void {
    this.events.push("pause");
  }
  resume(): void {
    this.events.push("resume");
  }
  end(): void {
    this.events.push("end");
  }
}

describe("etcd: a keep-alive stream", () => {
  let node: TestNode;
  let stream: FakeStream;

  beforeEach(() => {
    node = new TestNode();
    stream = new FakeStream(node);
    const context = { service: node.service, header: (revision: number) => ({ revision }) };
    serveKeepAlives(context as EtcdContext, stream as unknown as StreamCall<"LeaseKeepAlive">["request"]);
    node.apply({ kind: "leaseGrant", ttlMs: 5900, leaseId: -1n });
  });

  function complete(position: number): void {
    node.isPaused = true;
    stream.operations[position]?.();
    node.resume();
  }

  it("responds in request order, and ends after the last response", () => {
    for (const id of [-1n, 0n, 7n]) stream.onMessage({ id });
    stream.onRequestEnd();
    complete(1);
    expect(stream.events).to.deep.equal([]);
    complete(0);
    expect(stream.events).to.deep.equal(["-1: 5", "0: 0"]);
    complete(2);
    expect(stream.events).to.deep.equal(["-1: 5", "0: 0", "7: 0", "end"]);
  });

  it("ends at once without requests", () => {
    stream.onRequestEnd();
    expect(stream.events).to.deep.equal(["end"]);
  });

  it("is not read while too many renewals are pending", () => {
    for (let count = 0; count < keepAliveLeasesMax; count++) stream.onMessage({ id: -1n });
    complete(1);
    expect(stream.events).to.deep.equal(["pause"]);
    complete(0);
    expect(stream.events).to.deep.equal(["pause", "-1: 5", "-1: 5", "resume"]);
  });
});
