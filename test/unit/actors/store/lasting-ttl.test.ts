import { expect } from "chai";
import { describe, it } from "mocha";
import type { Operation } from "../../../../src/kv/command.ts";
import { operationsMax } from "../../../../src/kv/limits.ts";
import { leaseKey } from "../../../../src/kv/rows/keys.ts";
import { applyMessage, bytes, command, configuration, SteppedStore } from "./support.ts";

const hourMs = 3_600_000;

function keyWithTtl(ttlMs: number): Operation {
  return { kind: "put", key: bytes("k"), value: bytes("v"), leaseId: 0, ttlMs, condition: { kind: "none" } };
}

/** A store that leads every term, and has one lease. */
class Story {
  readonly #store = new SteppedStore();
  #term = 1;
  #leaseId = 0;

  async raise(time: number, level = 12): Promise<void> {
    const change = { steps: [], transition: "auto", level } as const;
    const entry = { kind: "configuration", index: this.#nextIndex, term: this.#term, time, change } as const;
    this.#store.raft(applyMessage([entry], [{ ...configuration, level }]));
    await this.#store.settle({ time, term: this.#term });
  }

  async grant(time: number, operation: Operation): Promise<void> {
    this.#leaseId = this.#nextIndex * operationsMax;
    await this.#apply(time, operation);
  }

  async renew(time: number): Promise<void> {
    await this.#apply(time, { kind: "leaseKeepAlive", leaseIds: [this.#leaseId] });
  }

  async elect(...times: readonly number[]): Promise<void> {
    for (const time of times) {
      const term = ++this.#term;
      this.#store.raft(applyMessage([{ kind: "noop", index: this.#nextIndex, term, time }]));
      this.#store.lead(time, term);
      await this.#store.settle({ time, term });
    }
  }

  /** Neither the leader's search nor a command ends the lease sooner, and the search ends it then. */
  async expectEndAt(time: number, renewal = 0): Promise<void> {
    const term = this.#term;
    const exists = (): boolean => this.#store.storage.get(leaseKey(this.#leaseId)) !== undefined;
    this.#store.lead(time - 1, term);
    await this.#apply(time - 1, { kind: "leaseExpire", leaseId: this.#leaseId, renewal });
    expect(this.#store.proposed).to.deep.equal([]);
    expect(exists(), "exists before its time").to.equal(true);
    this.#store.raft({ kind: "time", term, time });
    await this.#store.settle({ time, term });
    expect(exists(), "exists at its time").to.equal(false);
  }

  get #nextIndex(): number {
    return this.#store.state.receivedIndex + 1;
  }

  async #apply(time: number, operation: Operation): Promise<void> {
    this.#store.raft(applyMessage([command(operation, this.#nextIndex, time, this.#term)]));
    await this.#store.settle({ time, term: this.#term });
  }
}

async function granted(operation: Operation, level = 12): Promise<Story> {
  const story = new Story();
  await story.raise(0, level);
  await story.grant(1_000, operation);
  return story;
}

describe("under new leaders", () => {
  it("a key's own ttl counts on", async () => {
    const story = await granted(keyWithTtl(60_000));
    await story.elect(20_000, 40_000, 59_000);
    await story.expectEndAt(61_000);
  });

  it("a key's own ttl has at least 2 s left, or all of a shorter one", async () => {
    for (const [ttlMs, electedAt, endsAt] of [
      [60_000, 60_500, 62_500],
      [60_000, 70_000, 72_000],
      [1_500, 2_400, 3_900],
    ] as const) {
      const story = await granted(keyWithTtl(ttlMs));
      await story.elect(electedAt);
      await story.expectEndAt(endsAt);
    }
  });

  it("a key's ttl that was renewed starts again, as does a granted lease", async () => {
    const renewed = await granted(keyWithTtl(60_000));
    await renewed.renew(2_000);
    await renewed.elect(50_000);
    await renewed.expectEndAt(110_000, 1);
    const lease = await granted({ kind: "leaseGrant", ttlMs: 60_000 });
    await lease.elect(50_000);
    await lease.expectEndAt(110_000);
  });

  it("a long lease keeps its remaining time, and has at least five minutes left", async () => {
    for (const [electedAt, endsAt] of [
      [hourMs / 2, hourMs + 1_000],
      [hourMs, hourMs + 300_000],
    ] as const) {
      const story = await granted({ kind: "leaseGrant", ttlMs: hourMs });
      await story.elect(electedAt);
      await story.expectEndAt(endsAt);
    }
  });

  it("a key's own ttl starts again below cluster version 12", async () => {
    const story = await granted(keyWithTtl(60_000), 11);
    await story.elect(50_000);
    await story.expectEndAt(110_000);
  });

  it("a lease keeps the deadline that it has when the cluster version rises", async () => {
    const story = await granted(keyWithTtl(60_000), 11);
    await story.elect(50_000);
    await story.raise(70_000);
    await story.elect(80_000);
    // A later change of the members moves no deadline.
    await story.raise(90_000);
    await story.expectEndAt(110_000);
  });
});
