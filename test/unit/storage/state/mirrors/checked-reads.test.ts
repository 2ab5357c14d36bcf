import { Readable } from "node:stream";
import { setImmediate } from "node:timers/promises";
import { expect } from "chai";
import { describe, it } from "mocha";
import { rangeOf } from "../../../../../src/kv/rows/keys.ts";
import type { Scan } from "../../../../../src/kv/rows/row.ts";
import { LevelRowView } from "../../../../../src/storage/state/level-row-view.ts";
import { LevelStateStorage, type StateDatabase } from "../../../../../src/storage/state/level-state-storage.ts";
import { mirrorKey } from "../../../../../src/storage/state/mirrors/mirror-row.ts";
import { hasMismatch, MismatchError } from "../../../../../src/storage/state/mirrors/mismatch.ts";
import { failureOf } from "../../../../support/until.ts";
import { bytes, cleansUp } from "../support.ts";
import { addAllMirrors, everything, openState, readToEnd, row, type State, textOf, unlimited } from "./support.ts";

/** With `waits`, the scan runs on the view's iterators without bounds. */
async function scanView(database: StateDatabase, scan: Scan, rowsMax: number, waits: boolean) {
  const view = new LevelRowView(database);
  if (waits) await setImmediate();
  return await readToEnd(view.scan(scan), rowsMax).finally(() => view.close());
}

async function getInView(database: StateDatabase, key: Uint8Array, waits: boolean) {
  const view = new LevelRowView(database);
  if (waits) await setImmediate();
  return await Promise.try(() => view.get(key)).finally(() => view.close());
}

const kindOf = (key: Uint8Array) => rangeOf(key[0] ?? 0);

/** Each way to read the row with the key. */
const reads: Record<string, (state: State, key: Uint8Array) => Promise<unknown>> = {
  get: async ({ storage }, key) => storage.get(key),
  "get in a view": ({ database }, key) => getInView(database, key, false),
  "get in a view that has waited": ({ database }, key) => getInView(database, key, true),
  scattered: ({ storage }, key) => storage.readScattered([{ scan: { ...kindOf(key), order: "asc" }, rowsMax: 9 }], 1e6),
  snapshot: ({ storage }) => readToEnd(storage.snapshot(), 1),
  keys: ({ storage }, key) => Readable.from(storage.keys(kindOf(key).from, kindOf(key).to)).toArray(),
};
for (const order of ["asc", "desc"] as const) {
  reads[`read ${order}`] = ({ storage }, key) => storage.read({ ...kindOf(key), ...unlimited, order });
  for (const waits of [false, true])
    for (const rowsMax of [1, 100])
      reads[`scan ${order} by ${rowsMax}, waits: ${waits}`] = ({ database }, key) =>
        scanView(database, { ...kindOf(key), order }, rowsMax, waits);
}

const harms: Record<string, (state: State, key: Uint8Array) => Promise<unknown>> = {
  "is hidden": ({ database }, key) => database.del(key),
  "has an older value": ({ database }, key) => database.put(key, bytes("older")),
  "has lost its mirror": ({ database }, key) => database.del(mirrorKey(key)),
  async "is back after its deletion"({ storage, database }, key) {
    await storage.write([{ key, value: null }]);
    await database.put(key, bytes("value"));
  },
  async "has another key"({ database }, key) {
    await database.del(key);
    await database.put(Uint8Array.of(...key, 0), bytes("value"));
  },
};

/** Rows with the prefixes `i` and `n` have no mirrors. */
async function openMirrored(): Promise<State> {
  const state = await openState();
  await state.storage.write(["h1", "h2", "i1", "k1", "k2", "k3", "l1", "l2", "n1"].map((key) => row(key, "value")));
  await addAllMirrors(state.storage);
  return state;
}

describe("reads of a state with mirrors", function () {
  this.timeout(60_000);
  cleansUp();

  for (const [harmName, harm] of Object.entries(harms))
    it(`fail and mark the state if a row ${harmName}`, async () => {
      for (const name of ["h2", "k1", "k2", "k3", "l2"]) {
        const [state, key] = [await openMirrored(), bytes(name)];
        for (const read of Object.values(reads)) await read(state, key);
        expect(hasMismatch(state.path)).to.equal(false);
        await harm(state, key);
        for (const [readName, read] of Object.entries(reads)) {
          if (readName === "keys" && harmName === "has an older value") continue;
          expect(await failureOf(read(state, key)), `${name}: ${readName}`).to.be.instanceOf(MismatchError);
        }
        expect(hasMismatch(state.path)).to.equal(true);
      }
    });

  it("return the rows beside a hidden one, and none of the mirrors", async () => {
    const { storage, database } = await openMirrored();
    expect(await readToEnd(storage.snapshot(), 1)).to.have.length(9);
    await database.del(bytes("k3"));
    const rows = await storage.read({ from: bytes("k"), to: bytes("k3"), ...unlimited });
    expect(rows.map(textOf)).to.deep.equal(["k1=value", "k2=value"]);
  });

  it("find no mismatch while mirrors are added, beside writes of any size and new handles", async () => {
    const { path, database, storage: first } = await openState();
    const expected = new Map<string, string>();
    let [storage, seed] = [first, 1];
    const below = (bound: number): number => (seed = (seed * 48_271) % 2_147_483_647) % bound;
    const randomKey = (): string => `${"ahikmnsxy"[below(9)]}${below(2000)}`;
    async function write(count: number, size: number): Promise<void> {
      const changes = Array.from({ length: count }, () => {
        const [key, value] = [
          randomKey(),
          below(4) === 0 ? null : `${seed}`.padEnd(size).repeat(Math.min(below(9), 1)),
        ];
        if (value === null) expected.delete(key);
        else expected.set(key, value);
        return row(key, value);
      });
      const writing = storage.write(changes);
      // These reads race the write, and may see either state.
      const view = new LevelRowView(database);
      for (const { key } of changes.slice(0, 200)) expect(() => view.getLatest(key)).not.to.throw();
      await Promise.all([writing, readToEnd(view.scan({ ...rangeOf(0x6b), order: "desc" }), 50)]);
      await view.close();
    }
    await write(20_000, 10);
    let steps = 0;
    for (let round = 0; round < 16; round++) {
      if (!storage.hasAllMirrors) await storage.addMirrors().then(() => steps++);
      await write(
        ...((
          [
            [3, 20_000],
            [200, 10],
            [9000, 1],
          ] as const
        )[round % 3] as [number, number]),
      );
      await storage.close();
      storage = await LevelStateStorage.open(path);
    }
    expect([steps > 2, storage.hasAllMirrors]).to.deep.equal([true, true]);
    const sorted = [...expected.keys()].sort().map((key) => `${key}=${expected.get(key)}`);
    expect((await storage.read({ ...everything, ...unlimited })).map(textOf)).to.deep.equal(sorted);
    await storage.close();
    const descending = await scanView(database, { from: bytes("a"), to: bytes("z"), order: "desc" }, 7, true);
    expect(descending.map(textOf).toReversed()).to.deep.equal(sorted);
  });

  it("do not compare in a view that was opened before the last mirror was added", async () => {
    const { database, storage } = await openState();
    await storage.write([row("k1", "value")]);
    const view = new LevelRowView(database);
    await addAllMirrors(storage);
    expect(view.getLatest(bytes("k1"))).to.have.length(5);
    expect(await readToEnd(view.scan({ ...rangeOf(0x6b), order: "asc" }), 9)).to.have.length(1);
    await view.close();
  });
});

describe("the space of deleted mirrors", () => {
  cleansUp();

  it("is reclaimed with that of their rows", async () => {
    const { storage } = await openMirrored();
    const keys = Array.from({ length: 5000 }, (_, at) => `h${at}`.padEnd(20, "-"));
    const { from, to } = rangeOf(0x68);
    const mirrorBytes = () => storage.diskBytes(mirrorKey(from), mirrorKey(to));
    // Large enough that the rows and their mirrors lie in different tables.
    await storage.write(keys.flatMap((key) => [row(key, "value"), row(`n${key}`, "v".repeat(1000))]));
    await storage.reclaim(from, to);
    expect(await mirrorBytes()).to.be.above(100_000);
    await storage.write(keys.map((key) => row(key, null)));
    await storage.reclaim(from, to);
    expect(await mirrorBytes()).to.be.below(70_000);
  });
});
