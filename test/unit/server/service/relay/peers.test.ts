/**
 * @module
 * The relay between two nodes, whose frames the test delivers or loses.
 */

import { expect } from "chai";
import { beforeEach, describe, it } from "mocha";
import { CodecError } from "../../../../../src/base/cbor/codec-error.ts";
import { queueBytesMax, windowBytes } from "../../../../../src/server/service/relay/flow.ts";
import { type Batch, decodeRelayFrame, encodeRelayFrame } from "../../../../../src/server/service/relay/frame.ts";
import { RelayPeers } from "../../../../../src/server/service/relay/peers.ts";

const batchOf = (number: number, bytes = 3): Batch => ({
  key: "k",
  publisher: "p",
  number,
  after: 0,
  values: new Uint8Array(bytes),
});

describe("relay: peers", () => {
  let flows = 0;
  let a: RelayPeers;
  let b: RelayPeers;

  function start(...members: string[]): RelayPeers {
    const peers = new RelayPeers(() => ++flows);
    peers.setMembers(members);
    return peers;
  }

  /** Exchanges frames until none is due. Returns the numbers and gaps that `b` gets. */
  function exchange(): (number | "gap")[] {
    const seen: (number | "gap")[] = [];
    for (;;) {
      const sent = a.take().find(({ peer }) => peer === "b");
      if (sent !== undefined) {
        const frame = decodeRelayFrame(encodeRelayFrame(sent.frame));
        if (b.receive("a", frame)) seen.push("gap");
        seen.push(...frame.batches.map(({ number }) => number));
      }
      const [response] = b.take();
      if (response !== undefined) a.receive("b", response.frame);
      else if (sent === undefined) return seen;
    }
  }

  beforeEach(() => {
    a = start("b");
    b = start("a");
    expect(exchange()).to.deep.equal([]);
  });

  it("sends no more than a window before it is acknowledged, and then the rest in order", () => {
    const numbers = Array.from({ length: 100 }, (_, at) => at);
    for (const number of numbers) a.publish(batchOf(number, windowBytes / 4));
    const [first] = a.take();
    expect(first?.frame.batches).to.have.length(4);
    expect(a.take()).to.deep.equal([]);
    expect(first !== undefined && b.receive("a", first.frame)).to.equal(false);
    expect(exchange()).to.deep.equal(numbers.slice(4));
  });

  it("reveals a lost frame by the next tick, also if it filled the window", () => {
    a.publish(batchOf(1, windowBytes));
    a.take();
    expect(b.usedKeys.mayHave("k")).to.equal(false);
    a.tick();
    expect(exchange()).to.deep.equal(["gap"]);
    expect(["k", "other"].map((key) => b.usedKeys.mayHave(key))).to.deep.equal([true, false]);
    a.publish(batchOf(2));
    expect(exchange()).to.deep.equal([2]);
  });

  it("drops a full queue, and only that of the slow peer", () => {
    a.setMembers(["b", "slow"]);
    const seen = [];
    for (let number = 0; number < 20; number++) {
      a.publish(batchOf(number, queueBytesMax / 8));
      seen.push(...exchange());
    }
    expect(seen).to.have.length(20).and.not.include("gap");
    expect(a.isBackedUp).to.equal(false);
    for (let number = 20; number < 30; number++) a.publish(batchOf(number, queueBytesMax / 8));
    expect(a.isBackedUp).to.equal(true);
    expect(exchange()).to.deep.equal(["gap", 27, 28, 29]);
  });

  it("reports a silent member, keeps nothing for it, and forgets a silent node that was removed", () => {
    expect([a.tick(), a.tick()]).to.deep.equal([[], []]);
    a.publish(batchOf(1));
    expect([a.tick(), a.tick()]).to.deep.equal([["b"], ["b"]]);
    a.publish(batchOf(2));
    expect(exchange()).to.deep.equal(["gap"]);
    expect(a.tick()).to.deep.equal([]);
    a.setMembers([]);
    expect([a.tick(), a.tick(), a.tick()]).to.deep.equal([[], ["b"], []]);
  });

  it("reports a gap after a restart of either node", () => {
    a = start("b");
    expect(exchange()).to.deep.equal(["gap"]);
    a.publish(batchOf(1));
    exchange();
    b = start("a");
    expect(exchange()).to.deep.equal(["gap"]);
  });

  it("sends a node that is no member only a gap", () => {
    a.setMembers([]);
    a.publish(batchOf(1));
    a.tick();
    expect(exchange()).to.deep.equal(["gap"]);
  });

  it("gives a gap to a member of which the publisher learned late", () => {
    a = start();
    b = start("a");
    a.publish(batchOf(1));
    a.setMembers(["b"]);
    expect(exchange()).to.deep.equal(["gap"]);
  });

  it("rejects a malformed frame", () => {
    expect(() => decodeRelayFrame(Uint8Array.of(0x81, 1))).to.throw(CodecError);
  });
});
