/**
 * @module
 * The relay between two nodes, whose frames the test delivers or loses.
 */

import { randomBytes } from "node:crypto";
import { expect } from "chai";
import { beforeEach, describe, it } from "mocha";
import { CodecError } from "../../../../../src/base/cbor/codec-error.ts";
import { queueBytesMax, windowBytes } from "../../../../../src/server/service/relay/flow.ts";
import {
  decodeRelayFrame,
  encodeRelayFrame,
  type RelayBatch,
  type RelayFrame,
} from "../../../../../src/server/service/relay/frame.ts";
import { RelayPeers } from "../../../../../src/server/service/relay/peers.ts";

const batchOf = (number: number, bytes = 3): RelayBatch => ({
  key: "k",
  publisher: "p",
  number,
  after: 0,
  values: new Uint8Array(bytes),
});

function takeFrame(peers: RelayPeers): RelayFrame {
  return peers.take()[0]?.frame ?? expect.fail("no frame is due");
}

describe("relay: peers", () => {
  let flows = 0;
  let a: RelayPeers;
  let b: RelayPeers;
  let received: RelayBatch[];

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
        const { hasGap, batches } = b.receive("a", decodeRelayFrame(encodeRelayFrame(sent.frame)));
        if (hasGap) seen.push("gap");
        seen.push(...batches.map(({ number }) => number));
        received.push(...batches);
      }
      const [response] = b.take();
      if (response !== undefined) a.receive("b", response.frame);
      else if (sent === undefined) return seen;
    }
  }

  beforeEach(() => {
    received = [];
    a = start("b");
    b = start("a");
    expect(exchange()).to.deep.equal([]);
  });

  it("sends no more than a window before it is acknowledged, and then the rest in order", () => {
    const numbers = Array.from({ length: 100 }, (_, at) => at);
    for (const number of numbers) a.publish(batchOf(number, windowBytes / 4));
    const [first] = a.take();
    expect(first?.frame.pieces).to.have.length(4);
    expect(a.take()).to.deep.equal([]);
    expect(first !== undefined && b.receive("a", first.frame).hasGap).to.equal(false);
    expect(exchange()).to.deep.equal(numbers.slice(4));
  });

  it("holds back the part of a large batch that exceeds the window, and joins the pieces", () => {
    const values = randomBytes(3 * windowBytes + 1);
    a.publish({ ...batchOf(1), values });
    a.publish(batchOf(2));
    const frame = takeFrame(a);
    expect(encodeRelayFrame(frame).length).to.be.lessThan(1.01 * windowBytes);
    expect(b.receive("a", frame)).to.deep.equal({ hasGap: false, batches: [] });
    expect(exchange()).to.deep.equal([1, 2]);
    expect(received.map((batch) => values.equals(batch.values))).to.deep.equal([true, false]);
  });

  for (const lost of [0, 1, 2]) {
    it(`delivers no part of a large batch if frame ${lost} of its three is lost`, () => {
      a.publish(batchOf(1, 3 * windowBytes));
      a.publish(batchOf(2, 2 * windowBytes));
      for (let at = 0; at < lost; at++) {
        b.receive("a", takeFrame(a));
        a.receive("b", takeFrame(b));
      }
      a.take();
      a.tick();
      expect(exchange()).to.deep.equal(["gap", 2]);
      expect(received[0]?.values).to.have.length(2 * windowBytes);
    });
  }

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

  /** Lets `a` tick without a frame from `b`. Returns the ticks, from 1, at which it reports a gap. */
  function gapsDuring(ticks: number, afterTick = (_tick: number): void => undefined): number[] {
    const gaps: number[] = [];
    for (let tick = 1; tick <= ticks; tick++) {
      if (a.tick()) gaps.push(tick);
      afterTick(tick);
    }
    return gaps;
  }

  it("keeps nothing for a silent member", () => {
    gapsDuring(2);
    a.publish(batchOf(1));
    gapsDuring(2);
    a.publish(batchOf(2));
    expect(exchange()).to.deep.equal(["gap"]);
    expect(gapsDuring(2)).to.deep.equal([]);
  });

  it("reports ever fewer gaps for a member that is down, and at least one an hour", () => {
    expect(gapsDuring(9_000)).to.deep.equal([3, 13, 93, 813, 4_413, 8_013]);
  });

  it("repeats the gap while the leader reaches a silent member, until that can accept no more", () => {
    const reach = (tick: number): void => {
      if (tick <= 30 || tick === 100) a.markActive("b");
    };
    expect(gapsDuring(150, reach)).to.deep.equal([3, 13, 23, 33, 43, 101, 111]);
  });

  it("reports one gap for a removed node, when that can accept no more, and forgets it", () => {
    gapsDuring(20);
    a.setMembers([]);
    expect(gapsDuring(200)).to.deep.equal([7]);
    expect(a.take()).to.deep.equal([]);
  });

  it("lets silent members share their repeated gaps", () => {
    const reach = (tick: number): void => {
      if (tick === 2) a.setMembers(["b", "c"]);
      for (const peer of ["b", "c"]) a.markActive(peer);
    };
    expect(gapsDuring(40, reach)).to.deep.equal([3, 5, 15, 25, 35]);
  });

  it("spaces the gaps of a link that works in one direction, but reports a loss before the next batch", () => {
    const gaps: number[] = [];
    gapsDuring(25, (tick) => {
      a.publish(batchOf(tick));
      b.tick();
      if (b.receive("a", takeFrame(a)).hasGap) gaps.push(tick);
    });
    expect(gaps).to.deep.equal([3, 13, 23]);
    a.receive("b", takeFrame(b));
    a.publish(batchOf(26));
    expect(exchange()).to.deep.equal(["gap", 26]);
  });

  it("takes the late first frame of a member for a restart", () => {
    a = start("b");
    b = start("a");
    expect([1, 2, 3].map(() => b.tick())).to.deep.equal([false, false, true]);
    expect(exchange()).to.deep.equal(["gap"]);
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
