/**
 * @module
 * The streams of relayed messages at one node.
 */

import { expect } from "chai";
import { beforeEach, describe, it } from "mocha";
import { KeyFilter } from "../../../../../src/server/service/relay/key-filter.ts";
import {
  backlogBytesMax,
  RelayStreams,
  type SubscribeRequest,
} from "../../../../../src/server/service/relay/streams.ts";
import { StreamSlots } from "../../../../../src/server/service/watch/stream-slots.ts";

describe("relay: streams", () => {
  let streams: RelayStreams;

  beforeEach(() => {
    const used = new KeyFilter();
    used.add("a");
    streams = new RelayStreams(used, new StreamSlots(2, () => undefined), 64 * 1024 * 1024);
  });

  function open(id: string, keys: string[], replaces: SubscribeRequest["replaces"] = []) {
    const client = { backlog: 0, seen: [] as string[] };
    streams.open(
      id,
      { keys, replaces },
      {
        get backlog() {
          return client.backlog;
        },
        send: (events) => {
          for (const event of events) {
            if (event.kind === "messages") client.seen.push(event.batch.key);
            else client.seen.push("used" in event ? `${event.kind}(${event.used.join()})` : event.kind);
          }
        },
        end: () => client.seen.push("end"),
        abort: () => client.seen.push("abort"),
      },
    );
    return client;
  }

  const deliver = (...keys: string[]): void =>
    streams.deliver(keys.map((key) => ({ key, publisher: "p", number: 1, after: 0, values: new Uint8Array(2) })));

  it("hand their keys to the stream that replaces them, if they are at this node", () => {
    const first = open("1", ["a"]);
    deliver("a", "a", "b");
    const second = open(
      "2",
      ["b"],
      [
        { id: "1", keys: ["a"] },
        { id: "elsewhere", keys: ["c"] },
      ],
    );
    deliver("a", "b", "c");
    expect(first.seen).to.deep.equal(["open(a)", "a", "a", "replaced", "end"]);
    expect(second.seen).to.deep.equal(["open(a)", "a", "b"]);
  });

  it("are limited, and lose only the client that is too slow", () => {
    const slow = open("1", ["a"]);
    const fast = open("2", ["a"]);
    expect(() => streams.checkCapacity(["a"])).to.throw("its limit");
    expect(() => streams.checkCapacity(["a"], [{ id: "closed", keys: [] }])).to.throw("its limit");
    streams.checkCapacity(["a"], [{ id: "1", keys: [] }]);
    slow.backlog = backlogBytesMax + 1;
    deliver("a");
    deliver("a");
    expect(slow.seen).to.deep.equal(["open(a)", "abort"]);
    expect(fast.seen).to.deep.equal(["open(a)", "a", "a"]);
    streams.checkCapacity(["a"]);
  });

  it("all get a gap, which names their keys that may have had messages", () => {
    const clients = [open("1", ["a", "b"]), open("2", ["b"])];
    streams.reportGap();
    expect(clients.map(({ seen }) => seen)).to.deep.equal([
      ["open(a)", "gap(a)"],
      ["open()", "gap()"],
    ]);
  });
});
