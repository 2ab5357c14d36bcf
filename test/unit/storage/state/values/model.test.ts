import { readFile, rename, rm, writeFile } from "node:fs/promises";
import { expect } from "chai";
import { describe, it } from "mocha";
import { Random } from "../../../../../scripts/stage/random.ts";
import { DamageError } from "../../../../../src/base/errors/balsa-error.ts";
import type { MachineEntry } from "../../../../../src/kv/machine/machine.ts";
import { indexedHistoryClusterVersion } from "../../../../../src/kv/rows/history.ts";
import { currentKey, rangeOf, rowPrefixes } from "../../../../../src/kv/rows/keys.ts";
import { ownerRange } from "../../../../../src/storage/state/values/stub.ts";
import { valueFilePath } from "../../../../../src/storage/state/values/value-files.ts";
import { testSeed } from "../../../../support/host/seed.ts";
import { compact } from "../../../kv/support.ts";
import { bytes, cleansUp, del, put } from "../support.ts";
import { allRows, described, drain, rowsIn, unlimited, ValueState } from "./support.ts";

const sizes = [0, 10, 300, 4095, 4096, 4097, 9000, 30_000, 70_000];
const keys = Array.from({ length: 12 }, (_, at) => `key${at}`);
const steps = 120;

/** Reads all that it saw when it was opened, compares that, and closes. */
type OpenReader = () => Promise<void>;

class Run {
  readonly #state: ValueState;
  readonly #random: Random;
  readonly #readers: OpenReader[] = [];

  constructor(state: ValueState, seed: number) {
    this.#state = state;
    this.#random = new Random(seed);
  }

  async step(): Promise<void> {
    const state = this.#state;
    const choice = this.#random.below(100);
    if (choice < 45) await this.#batch();
    else if (choice < 55) await state.apply(compact(Math.max(1, state.meta.revision - this.#random.below(10))));
    else if (choice < 68) await Promise.all([state.collect(), this.#batch().then(() => this.#batch())]);
    else if (choice < 74) await this.#openView();
    else if (choice < 79) await this.#openSnapshot();
    else if (choice < 87) await this.#readers.splice(this.#random.below(this.#readers.length), 1)[0]?.();
    else if (choice < 94) await this.#compareReads();
    else if (choice < 97) await this.closeReaders().then(() => state.reopen());
    else await this.#damage();
  }

  async closeReaders(): Promise<void> {
    for (const finish of this.#readers.splice(0)) await finish();
  }

  #batch(): Promise<void> {
    const random = this.#random;
    const entry = (): MachineEntry =>
      random.below(5) === 0
        ? del(random.pick(keys))
        : put(random.pick(keys), "".padEnd(random.pick(sizes), String(random.next())));
    this.#state.completeBytesMax = random.pick([0, 0, 20_000, 65_536]);
    return this.#state.apply(...Array.from({ length: 1 + random.below(5) }, entry));
  }

  async #openView(): Promise<void> {
    const expected = described(await rowsIn(this.#state.model));
    const order = this.#random.pick(["asc", "desc"] as const);
    const view = this.#state.view();
    this.#readers.push(async () => {
      const cursor = view.scan({ from: Uint8Array.of(0), to: allRows.to, order });
      const found = described(await drain(() => cursor.next(1 + this.#random.below(40))));
      await cursor.close();
      await view.close();
      expect(order === "asc" ? found : found.reverse()).to.deep.equal(expected);
    });
  }

  async #openSnapshot(): Promise<void> {
    const expected = described(await rowsIn(this.#state.model));
    const snapshot = this.#state.storage.snapshot();
    this.#readers.push(async () => {
      const found = described(await drain(() => snapshot.next()));
      await snapshot.close();
      expect(found).to.deep.equal(expected);
    });
  }

  async #compareReads(): Promise<void> {
    const { storage, model } = this.#state;
    const range = {
      ...rangeOf(this.#random.pick([rowPrefixes.current, rowPrefixes.history])),
      rowsMax: 1 + this.#random.below(20),
      bytesMax: 1 + this.#random.below(200_000),
      order: this.#random.pick(["asc", "desc"] as const),
    };
    expect(described(await storage.read(range))).to.deep.equal(described(await model.read(range)));
    for (const key of keys.map((each) => currentKey(bytes(each))))
      expect(Buffer.from(storage.get(key) ?? []).equals(model.get(key) ?? new Uint8Array(0))).to.equal(true);
    await this.#state.expectSameRows();
  }

  /** Damages a file that holds only live values, and repairs it. */
  async #damage(): Promise<void> {
    const state = this.#state;
    await this.closeReaders();
    await state.collect();
    if (state.storage.files.length === 0) return;
    const path = valueFilePath(state.path, this.#random.pick(state.storage.files).number);
    const intact = await readFile(path);
    const at = this.#random.below(intact.length);
    const kind = this.#random.pick(["missing", "cut off", "flipped"] as const);
    // On Windows, a removed file may keep its name while it is open.
    if (kind === "missing") await rename(path, `${path}.gone`).then(() => rm(`${path}.gone`));
    else if (kind === "cut off") await writeFile(path, intact.subarray(0, at));
    else await writeFile(path, intact.with(at, (intact[at] ?? 0) ^ 1));
    expect(await rowsIn(state.storage).catch((error: unknown) => error)).to.be.instanceOf(DamageError);
    expect(await state.reopen().catch((error: unknown) => error)).to.be.instanceOf(DamageError);
    await writeFile(path, intact);
    await state.reopen();
  }
}

describe("a state with value files", () => {
  cleansUp();

  const firstSeed = 100 * testSeed;
  for (let seed = firstSeed; seed < firstSeed + 8; seed++)
    it(`has the rows of a plain state, under collection, readers, restarts and damage (seed ${seed})`, async () => {
      const state = await ValueState.open();
      const run = new Run(state, seed);
      for (let step = 0; step < steps; step++) {
        state.clusterVersion = indexedHistoryClusterVersion - (step < 15 ? 1 : 0);
        await run.step();
      }
      await run.closeReaders();
      await state.expectSameRows();

      await state.dropHistory();
      expect(await state.collect()).to.equal("done");
      const current = await state.model.read({ ...rangeOf(rowPrefixes.current), ...unlimited });
      const large = current.map(({ value }) => value.length - 38).filter((length) => length >= 4096);
      const largeBytes = large.reduce((sum, length) => sum + length, 0);
      expect([state.bytesInFiles(), state.storage.currentValueBytes]).to.deep.equal([largeBytes, largeBytes]);
      await state.expectSameRows();

      await state.apply(...keys.map((key) => put(key, "small")));
      await state.dropHistory();
      await state.collect();
      expect(state.fileNames()).to.deep.equal([]);
      expect(await state.storage.read({ ...ownerRange, ...unlimited })).to.deep.equal([]);
    });
});
