import { MessageChannel } from "node:worker_threads";
import { expect } from "chai";
import { describe, it } from "mocha";
import { freePortRange } from "../../../../scripts/stage/ports.ts";
import type { RaftConfig } from "../../../../src/actors/protocol/config.ts";
import type { LogToRaft, RaftToLog } from "../../../../src/actors/protocol/raft-log.ts";
import type { RaftToStore, StoreToRaft } from "../../../../src/actors/protocol/raft-store.ts";
import { RaftRunner } from "../../../../src/actors/raft/run-raft.ts";
import { ActorChannel } from "../../../../src/actors/runtime/channel.ts";
import { monotonicMs } from "../../../../src/actors/runtime/clock.ts";
import type { ActorContext } from "../../../../src/actors/runtime/context.ts";
import { createCounterMemory, SharedCounters } from "../../../../src/actors/runtime/shared-counters.ts";
import { emptyConfiguration } from "../../../../src/raft/types.ts";
import { decodePacked } from "../../../../src/storage/format/entries.ts";
import { configOf } from "../../../support/actors/stepped-cluster.ts";
import { untilTrue } from "../../../support/until.ts";

/** A mock log and store for the raft actor of a new node. Both complete every request at once. */
class MockActors {
  readonly counters: SharedCounters = new SharedCounters(createCounterMemory());
  readonly lines: string[] = [];
  readonly context: ActorContext<RaftConfig>;
  readonly log: ActorChannel<RaftToLog, LogToRaft>;
  readonly store: ActorChannel<RaftToStore, StoreToRaft>;
  readonly #ingress: ActorChannel<unknown, unknown>;
  /** Resolves once the second batch, the new leader's own entry, has come to the store. */
  readonly secondBatchSent: Promise<void>;
  #onHandedOn: () => void = () => undefined;

  constructor(port: number) {
    this.secondBatchSent = new Promise((resolve) => {
      this.#onHandedOn = resolve;
    });
    const [log, store, ingress] = [new MessageChannel(), new MessageChannel(), new MessageChannel()];
    const ports = { log: log.port2, store: store.port2, ingress: ingress.port2 };
    this.log = new ActorChannel(log.port1, this.counters, { own: "log", peer: "raft" });
    this.store = new ActorChannel(store.port1, this.counters, { own: "store", peer: "raft" });
    this.#ingress = new ActorChannel(ingress.port1, this.counters, { own: "ingress", peer: "raft" });
    const config = configOf("n1", true);
    this.context = {
      name: "raft",
      config: { ...config, addresses: { ...config.addresses, raftListen: `127.0.0.1:${port}` } },
      counters: this.counters,
      channel: (peer) => new ActorChannel(ports[peer as keyof typeof ports], this.counters, { own: "raft", peer }),
      supervisor: {
        acquire: async () => undefined,
        release: async () => undefined,
        listening: () => undefined,
        log: (level, message) => this.lines.push(`${level} ${message}`),
      },
      fail: (cause) => {
        throw cause;
      },
    };
    this.log.onMessages((messages) => this.log.send(messages.flatMap(logResponse)));
    this.store.onMessages((messages) => this.#onStore(messages));
  }

  open(): void {
    const nothing = { snapshot: null, logStart: { index: 0, term: 0 }, termRuns: [], lastIndex: 0, lastTime: 0 };
    this.log.send([{ kind: "opened", hardState: { currentTerm: 0, votedFor: null }, ...nothing }]);
    this.store.send([{ kind: "opened", appliedIndex: 0, appliedTerm: 0, configuration: emptyConfiguration }]);
  }

  close(): void {
    for (const channel of [this.log, this.store, this.#ingress]) channel.close();
  }

  #onStore(messages: readonly RaftToStore[]): void {
    for (const message of messages) {
      if (message.kind !== "apply") continue;
      const index = message.firstIndex + decodePacked(message.entries).length - 1;
      this.counters.set("appliedAtUs", Math.round(monotonicMs() * 1000));
      this.counters.set("appliedIndex", index);
      this.store.send([{ kind: "applied", index }]);
      if (index === 2) this.#onHandedOn();
    }
  }
}

function logResponse(message: RaftToLog): LogToRaft[] {
  if (message.kind !== "append") return [];
  const { writeId, term, lastIndex } = message;
  return [{ kind: "persisted", writeId, term, lastIndex }];
}

function sumOf(counts: readonly number[]): number {
  return counts.reduce((total, count) => total + count, 0);
}

describe("the raft actor on its thread", () => {
  it("publishes that it has started, the leader, and the store's latency", async () => {
    const around = new MockActors(await freePortRange(1));
    const runner = new RaftRunner(around.context, monotonicMs);
    try {
      await runner.start();
      expect(around.counters.get("raftStarted")).to.equal(0);
      around.open();
      await around.secondBatchSent;
      expect(around.counters.get("raftStarted")).to.equal(1);
      expect(around.lines).to.include("info n1 leads in term 2");
      await untilTrue("how long the store took", () => sumOf(around.counters.histogram("applyLag").counts) > 0);
    } finally {
      await runner.stop();
      around.close();
    }
  });
});
