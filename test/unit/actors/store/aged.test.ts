import { expect } from "chai";
import { describe, it } from "mocha";
import type { StoreEffects, StoreInput } from "../../../../src/actors/store/input.ts";
import type { Command, Operation } from "../../../../src/kv/command.ts";
import { requestHashBytes } from "../../../../src/kv/limits.ts";
import { historyAgeMax } from "../../../../src/kv/machine/trim.ts";
import { rangeOf, rowPrefixes } from "../../../../src/kv/rows/keys.ts";
import { encodeCommand } from "../../../../src/storage/format/command.ts";
import { applyMessage, bytes, origin, SteppedStore } from "./support.ts";

type Write = Pick<Command, "operation" | "idempotency">;

/** Its slack is 20 revisions. */
const revisionsMin = 640;
const requestHash = new Uint8Array(requestHashBytes);
const sessionId = new Uint8Array(16).fill(1);

function put(key: string, expiresAt?: number): Operation {
  return { kind: "put", key: bytes(key), value: bytes("x"), leaseId: 0, expiresAt, condition: { kind: "none" } };
}

const plain = (): Write => ({ operation: put("a") });

/** A leader that counts its work. */
class AgingStore extends SteppedStore {
  time = 0;
  #writes = 0;
  #rows = 0;
  #expiringRows = 0;

  constructor() {
    super();
    Object.assign(this.state.options.limits, { ageMax: historyAgeMax, revisionsMin });
    this.state.clusterVersion = 7;
    this.lead(0);
  }

  override step(...inputs: StoreInput[]): StoreEffects {
    for (const input of inputs) if (input.kind === "expiringRead") this.#expiringRows += input.rows.length;
    const effects = super.step(...inputs);
    this.#rows += effects.write?.rows.length ?? 0;
    return effects;
  }

  override async readHistory(): Promise<StoreEffects> {
    const chunks = await this.storage.read({ ...rangeOf(rowPrefixes.history), rowsMax: 256, bytesMax: 1e9 });
    return this.step({ kind: "historyRead", chunks });
  }

  async pass(ms: number): Promise<void> {
    this.time += ms;
    this.raft({ kind: "time", term: 1, time: this.time }, { kind: "wallTime", term: 1, wallMs: this.time });
    await this.settle({ time: this.time });
  }

  /** Returns the log entries, the written rows, and the rows read from the index of expiring keys, per write. */
  async write(count: number, everyMs: number, writeOf: (number: number) => Write = plain) {
    const indexBefore = this.state.receivedIndex;
    this.#rows = 0;
    this.#expiringRows = 0;
    for (let at = 0; at < count; at++) {
      const index = this.state.receivedIndex + 1;
      const command = encodeCommand({ origin, sequence: index, ...writeOf(this.#writes++) });
      this.raft(applyMessage([{ kind: "command", index, term: 1, time: this.time, command }]));
      await this.settle({ time: this.time });
      await this.pass(everyMs);
    }
    const entries = (this.state.receivedIndex - indexBefore) / count;
    return { entries, rows: this.#rows / count, expiringRows: this.#expiringRows / count };
  }

  get keptRevisions(): number {
    return this.state.meta.revision - this.state.meta.compactedRevision;
  }
}

describe("an aged store", () => {
  const inSession = (number: number): Write =>
    number === 0
      ? { operation: { kind: "sessionOpen", sessionId } }
      : { ...plain(), idempotency: { key: sessionId, requestHash, position: { number, awaited: number } } };
  const withKey = (number: number): Write => ({ ...plain(), idempotency: { key: bytes(`${number}`), requestHash } });
  // Each row that a write leaves behind is deleted once: its chunk, and the two rows of an idempotency record.
  const kinds = [
    ["a plain write", plain, 1],
    ["a write in a session", inSession, 1],
    ["a write with an idempotency key", withKey, 3],
  ] as const;

  // The age limits the history of the faster writer, and the number of revisions that of the slower one.
  for (const everyMs of [5_000, 180_000]) {
    for (const [title, writeOf, deletedRows] of kinds) {
      it(`needs no compaction for each of its writes: ${title} every ${everyMs / 1000} s`, async () => {
        const store = new AgingStore();
        const kept = Math.max(revisionsMin, historyAgeMax / everyMs);
        await store.write(20, 0, writeOf);
        const fresh = await store.write(20, 0, writeOf);
        await store.write(kept + 40, everyMs, writeOf);
        const aged = await store.write(200, everyMs, writeOf);
        expect(fresh.entries).to.equal(1);
        expect(aged.entries).to.be.within(1.01, 1.06);
        expect(aged.rows - fresh.rows).to.be.closeTo(deletedRows, 0.6);
        for (let count = 0; count < 25; count++) {
          await store.write(1, everyMs, writeOf);
          expect(store.keptRevisions).to.be.within(kept, kept + kept / 32);
        }
      });
    }
  }

  async function withinSlack(): Promise<AgingStore> {
    const store = new AgingStore();
    await store.write(revisionsMin + 1, 0);
    await store.pass(2 * historyAgeMax);
    await store.write(5, 0);
    expect(store.keptRevisions).to.equal(revisionsMin + 5);
    return store;
  }

  it("drops the slack once it is idle", async () => {
    const store = await withinSlack();
    await store.pass(historyAgeMax);
    expect(store.state.meta).to.include({ compactedRevision: 6, historyFrom: 6 });
  });

  it("drops no newer revision if only the slack exceeds the size limit", async () => {
    const store = await withinSlack();
    Object.assign(store.state.options.limits, { bytesMax: store.state.meta.historyBytes });
    await store.write(1, 0);
    expect(store.keptRevisions).to.equal(revisionsMin);
  });

  it("reads few of its expiring keys to find the one that is due", async () => {
    const store = new AgingStore();
    const expiring = (number: number): Write => ({ operation: put(`${number}`, store.time + 200_000) });
    await store.write(200, 1000, expiring);
    expect(await store.write(20, 1000, expiring)).to.include({ entries: 2, expiringRows: 32 });
  });

  for (const count of [31, 32, 33, 100]) {
    it(`expires ${count} keys that are due together with one entry`, async () => {
      const store = new AgingStore();
      await store.write(count, 0, (number) => ({ operation: put(`${number}`, 1000) }));
      await store.pass(1000);
      expect(store.proposed.map((each) => each.kind === "keysExpire" && each.keys.length)).to.deep.equal([count]);
    });
  }
});
