import { expect } from "chai";
import { describe, it } from "mocha";
import { createCounterMemory, SharedCounters } from "../../../../src/actors/runtime/shared-counters.ts";
import { executeEffects } from "../../../../src/actors/store/execute-effects.ts";
import type { StoreEffects } from "../../../../src/actors/store/input.ts";
import { redoBytesMax } from "../../../../src/storage/state/redo-file.ts";
import { applyMessage, command, origin, put, SteppedStore } from "./support.ts";

/** The actions in order, each with the shared counters at that time: pending batch / applied index. */
function executed(counters: SharedCounters, effects: StoreEffects): string[] {
  const done: string[] = [];
  const note = (what: string): void =>
    void done.push(`${what} ${counters.get("pendingBatch")}/${counters.get("appliedIndex")}`);
  executeEffects(effects, {
    counters,
    nowMs: () => 0,
    saveRedo: ({ number, afterIndex }) => note(`save ${number} after ${afterIndex}`),
    write: () => note("write"),
    toRaft: () => undefined,
    toIngress: (messages) => {
      for (const message of messages) if (message.kind === "batchApplied") note(`tell ${message.appliedIndex}`);
    },
    startTask: () => undefined,
  });
  return done;
}

function started() {
  const counters = new SharedCounters(createCounterMemory());
  counters.set("stateAwaited", 1);
  return { board: counters, store: new SteppedStore(1e9, redoBytesMax) };
}

describe("a batch of the store", () => {
  it("that a client waits for is saved, published, reported and then written", async () => {
    const { board: counters, store } = started();
    const begun = store.raft(applyMessage([put(1, "a", "1")]));
    expect(executed(counters, begun)).to.deep.equal(["save 1 after 0 0/0", "tell 1 1/1", "write 1/1"]);
    expect(executed(counters, await store.finishWrite())).to.deep.equal([]);
    expect(counters.get("pendingBatch")).to.equal(0);
  });

  it("of another node's commands is published before it is written, if a watch waits for it", async () => {
    const { board: counters, store } = started();
    store.stateAwaited = true;
    const begun = store.raft(applyMessage([put(1, "a", "1", { origin: origin + 1 })]));
    expect(executed(counters, begun)).to.deep.equal(["save 1 after 0 0/0", "tell 1 1/1", "write 1/1"]);
    expect(executed(counters, await store.finishWrite())).to.deep.equal([]);
  });

  it("replaces the pending batch only once that is written and the shared counters show it", async () => {
    const { board: counters, store } = started();
    executed(counters, store.raft(applyMessage([put(1, "a", "1")])));
    expect(executed(counters, store.raft(applyMessage([put(2, "a", "2")])))).to.deep.equal([]);
    const next = await store.finishWrite();
    expect(executed(counters, next)).to.deep.equal(["save 2 after 1 0/1", "tell 2 2/2", "write 2/2"]);
  });

  for (const [what, entry] of [
    ["that no client of this node waits for", put(1, "a", "1", { origin: origin + 1 })],
    ["that is large", put(1, "a", "x".repeat(redoBytesMax))],
  ] as const) {
    it(`${what} is reported once it is written`, async () => {
      const { board: counters, store } = started();
      expect(executed(counters, store.raft(applyMessage([entry])))).to.deep.equal(["write 0/0"]);
      expect(executed(counters, await store.finishWrite())).to.deep.equal(["tell 1 0/1"]);
    });
  }

  it("that drops history is reported once it is written", async () => {
    const { board: counters, store } = started();
    store.raft(applyMessage([put(1, "a", "1")]));
    await store.finishWrite();
    store.raft(applyMessage([put(2, "a", "2"), command({ kind: "compact", revision: 2 }, 3)]));
    await store.finishWrite();
    const chunks = store.storage.rows(Uint8Array.of(0x68), Uint8Array.of(0x69));
    const both = store.step(
      { kind: "historyRead", chunks },
      { kind: "raft", message: applyMessage([put(4, "b", "1")]) },
    );
    expect(both.write?.meta).to.include({ appliedIndex: 4, historyFrom: 1 });
    expect(executed(counters, both)).to.deep.equal(["write 0/0"]);
  });

  it("is never reported after a later one", async () => {
    const { board: counters, store } = started();
    const foreign = { origin: origin + 1 };
    store.raft(applyMessage([put(1, "a", "1", foreign)]));
    await store.finishWrite();
    store.raft(applyMessage([put(2, "a", "2", foreign)]));
    store.raft(applyMessage([put(3, "a", "3")]));
    const next = await store.finishWrite();
    expect(executed(counters, next)).to.deep.equal(["save 3 after 2 0/0", "tell 3 3/3", "write 3/3"]);
  });
});
