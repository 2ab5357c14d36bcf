/**
 * @module
 * Compaction and lease expiry take small steps, and still keep up with writers that fill every batch.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import type { RaftToStore } from "../../../../src/actors/protocol/raft-store.ts";
import type { StoreInput } from "../../../../src/actors/store/input.ts";
import { runRead } from "../../../../src/actors/store/reads.ts";
import { createStore, type StoreState } from "../../../../src/actors/store/state.ts";
import { stepStore } from "../../../../src/actors/store/step.ts";
import type { Operation } from "../../../../src/kv/command.ts";
import { rowPrefixes } from "../../../../src/kv/rows/keys.ts";
import { emptyMeta } from "../../../../src/kv/rows/meta.ts";
import { rangeOfPrefix } from "../../../../src/kv/transaction.ts";
import { decodeCommand } from "../../../../src/storage/format/command.ts";
import { MemoryRows } from "../../../../src/testing/memory-rows.ts";
import { applyMessage, bytes, command, configuration, origin } from "./support.ts";

/** A leader's store. Its proposals are committed behind the writes of the next round. */
class Leader {
  readonly state: StoreState;
  /** The most tombstones that one batch has dropped, and the most leases in one proposal. */
  readonly largest = { trim: 0, expiry: 0 };
  time = 0;
  readonly #rows = new MemoryRows();
  readonly #inputs: StoreInput[] = [{ kind: "raft", message: { kind: "leading", leading: true, term: 1 } }];
  readonly #proposed: Operation[] = [];

  constructor() {
    const limits = { bytesMax: 1e9, ageMax: 1e9, revisionsMin: 10 };
    const generation = { generation: 1, path: "/state/1", reader: this.#rows, meta: emptyMeta };
    this.state = createStore(
      { origin, limits, batchEntriesMax: 4096, itemsPerStep: 1024, dueRowsMax: 4096, redoBytesMax: 0 },
      { ...generation, configuration: { ...configuration, level: 3 } },
      0,
    );
  }

  /** Ends when the last batch of the writes starts, so that the store is never idle between two rounds. */
  async round(writes: readonly Operation[]): Promise<void> {
    const { state, time } = this;
    const operations = [...writes, ...this.#proposed.splice(0)];
    const entries = operations.map((each, at) => command(each, state.receivedIndex + 1 + at, time));
    this.#send({ kind: "time", term: 1, time });
    if (entries.length > 0) this.#send(applyMessage(entries));
    do await this.#step(writes.length);
    while (state.waiting.length > 0);
  }

  async settle(...writes: readonly Operation[]): Promise<void> {
    await this.round(writes);
    while (this.#inputs.length + this.#proposed.length > 0) await this.round([]);
  }

  #send(message: RaftToStore): void {
    this.#inputs.push({ kind: "raft", message });
  }

  async #step(writesAhead: number): Promise<void> {
    const { tasks, write, toRaft } = stepStore(this.state, this.#inputs.splice(0));
    for (const task of tasks)
      if (task.kind === "readHistory" || task.kind === "readDue" || task.kind === "readRows" || task.kind === "rest")
        this.#inputs.push(await runRead(this.#rows, task));
    for (const proposal of toRaft.flatMap((each) => (each.kind === "storeProposal" ? each.commands : []))) {
      const { operation } = decodeCommand(proposal);
      if (operation.kind === "leasesExpire")
        this.largest.expiry = Math.max(this.largest.expiry, operation.leases.length);
      const lastIndex = this.state.receivedIndex + writesAhead + this.#proposed.push(operation);
      this.#send({ kind: "storeProposalResponse", term: 1, lastIndex });
    }
    if (write === null) return;
    const dropped = [...write.rows].filter(({ key, value }) => key[0] === rowPrefixes.current && value === null);
    this.largest.trim = Math.max(this.largest.trim, dropped.length);
    this.#rows.write(write.rows);
    this.#inputs.push({ kind: "written" });
  }
}

describe("the compaction of deleted keys", () => {
  async function withDeletions(length: number): Promise<Leader> {
    const leader = new Leader();
    const pairs = Array.from({ length }, (_, at) => ({ key: bytes(`k${10_000 + at}`), value: new Uint8Array(100) }));
    await leader.settle({ kind: "putAll", pairs });
    await leader.settle({ kind: "deleteRange", range: rangeOfPrefix(bytes("k")) });
    await leader.settle(putOf(1), { kind: "compact", revision: 2 });
    return leader;
  }

  function putOf(size: number): Operation {
    return { kind: "putAll", pairs: [{ key: bytes("other"), value: new Uint8Array(size) }] };
  }

  it("drops few tombstones with each batch", async () => {
    const leader = await withDeletions(5000);
    await leader.settle({ kind: "compact", revision: 3 });
    expect(leader.largest.trim).to.be.within(1024, 1500);
    expect(leader.state.meta.historyBytes).to.be.below(1000);
  });

  it("drops more history than sustained writes add", async () => {
    const leader = await withDeletions(12_000);
    const before = leader.state.meta.historyBytes;
    await leader.round([{ kind: "compact", revision: 3 }]);
    for (let round = 0; round < 7; round++) await leader.round([putOf(150_000)]);
    expect(leader.state.meta.historyBytes).to.be.below(before);
  });
});

describe("the expiry of leases", () => {
  const grants = (length: number): Operation[] => Array.from({ length }, () => ({ kind: "leaseGrant", ttlMs: 1000 }));

  it("ends few leases with each command", async () => {
    const leader = new Leader();
    await leader.settle(...grants(1));
    await leader.settle(...grants(2000));
    leader.time = 5000;
    await leader.settle();
    expect([leader.largest.expiry, leader.state.meta.leases]).to.deep.equal([512, 0]);
  });

  it("ends as many leases as sustained writes grant", async () => {
    const leader = new Leader();
    const counts: number[] = [];
    for (; counts.length < 20; leader.time += 1000) {
      await leader.round(grants(1000));
      counts.push(leader.state.meta.leases);
    }
    expect(Math.max(...counts.slice(10)), counts.join()).to.be.at.most(Math.max(...counts.slice(0, 10)));
  });
});
