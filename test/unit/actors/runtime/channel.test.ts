import { MessageChannel } from "node:worker_threads";
import { expect } from "chai";
import { describe, it } from "mocha";
import { ActorChannel } from "../../../../src/actors/runtime/channel.ts";
import { createCounterMemory, SharedCounters } from "../../../../src/actors/runtime/shared-counters.ts";

function channelPair(): {
  counters: SharedCounters;
  raft: ActorChannel<unknown, unknown>;
  log: ActorChannel<unknown, unknown>;
} {
  const counters = new SharedCounters(createCounterMemory());
  const { port1, port2 } = new MessageChannel();
  return {
    counters,
    raft: new ActorChannel(port1, counters, { own: "raft", peer: "log" }),
    log: new ActorChannel(port2, counters, { own: "log", peer: "raft" }),
  };
}

describe("a channel", () => {
  it("carries frames of messages in order, bytes included", async () => {
    const { raft, log } = channelPair();
    const seen: unknown[] = [];
    await new Promise<void>((resolve) => {
      log.onMessages((messages) => {
        seen.push(...messages);
        if (seen.length === 3) resolve();
      });
      raft.send([{ kind: "one", bytes: Uint8Array.of(1, 2, 3) }, { kind: "two" }]);
      raft.send([{ kind: "three" }]);
    });
    expect(seen).to.deep.equal([{ kind: "one", bytes: Uint8Array.of(1, 2, 3) }, { kind: "two" }, { kind: "three" }]);
    raft.close();
  });

  it("carries every byte unchanged and in order, in small frames and in large ones", async () => {
    const { raft, log } = channelPair();
    const lengths = [0, 256, 100_000, ...Array.from({ length: 20 }, (_, more) => 2035 + more), 1];
    const sent = lengths.map((length) => Uint8Array.from({ length }, (_, at) => at + length));
    const seen: unknown[] = [];
    await new Promise<void>((resolve) => {
      log.onMessages((messages) => {
        if (seen.push(...messages) === sent.length) resolve();
      });
      for (const bytes of sent) raft.send([bytes]);
    });
    raft.close();
    expect(seen).to.deep.equal(sent);
  });

  it("counts frames sent and frames received", async () => {
    const { counters, raft, log } = channelPair();
    raft.send([1]);
    raft.send([2]);
    expect([counters.get("raft>log:sent"), counters.get("raft>log:received")]).to.deep.equal([2, 0]);
    await new Promise<void>((resolve) => {
      log.onMessages(([message]) => {
        if (message === 2) resolve();
      });
    });
    expect([counters.get("raft>log:sent"), counters.get("raft>log:received")]).to.deep.equal([2, 2]);
    raft.close();
  });

  it("sends no frame for no messages", () => {
    const { counters, raft } = channelPair();
    raft.send([]);
    expect(counters.get("raft>log:sent")).to.equal(0);
    raft.close();
  });
});
