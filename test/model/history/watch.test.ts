/**
 * @module
 * `GET /history` lists exactly what a watch of the key has delivered since the compacted revision.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import { Random } from "../../../scripts/stage/random.ts";
import { historyPage } from "../../../src/client/api/history.ts";
import type { BalsaClient, Change, KeyLike, Operation, Watch } from "../../../src/client/index.ts";
import { startCluster } from "../../../src/index.ts";
import { memoryCluster } from "../../../src/testing/index.ts";

const keys: readonly KeyLike[] = ["k/a", "k/ab", "k/m", Uint8Array.of(0x6b, 0x2f, 0xff)];
/** The limits at which a chunk omits a record, a value moves to a file, and a chunk is full lie between these. */
const valueSizes = [0, 3, 3, 200, 5_000, 70_000];
const stepsPerCheck = 15;

class Run {
  readonly #client: BalsaClient;
  readonly #random: Random;
  readonly #watched: readonly { key: KeyLike; watch: Watch; changes: Change[] }[];
  readonly #lifetime: string;
  #compacted = 0;

  constructor(client: BalsaClient, seed: number, lifetime: string) {
    this.#lifetime = lifetime;
    this.#client = client;
    this.#random = new Random(seed);
    this.#watched = keys.map((key) => ({
      key,
      watch: client.watch({ key }, { since: 0, previous: true }),
      changes: [],
    }));
  }

  async run(checks: number, expire: () => Promise<void>): Promise<void> {
    for (let check = 0; check < checks; check++) {
      for (let step = 0; step < stepsPerCheck; step++) await this.#write();
      await expire();
      const revision = await this.#catchUp();
      await this.#compare();
      if (this.#random.below(2) === 0) continue;
      this.#compacted += 1 + this.#random.below(revision - this.#compacted);
      await this.#client.compact(this.#compacted);
      await this.#compare();
    }
    for (const { watch } of this.#watched) await watch.return();
  }

  async #write(): Promise<void> {
    const [client, random] = [this.#client, this.#random];
    const key = random.pick(keys);
    const value = Buffer.alloc(random.pick(valueSizes), random.bytes(3));
    // The keys between those that are watched spread one revision over several chunks.
    const others: Operation[] = Array.from({ length: 40 }, (_, at) => ({
      put: { key: `k/${random.pick(["b", "n"])}${at}`, value: "x".repeat(3_000) },
    }));
    await random.pick<() => Promise<unknown>>([
      () => client.put(key, value),
      () => Promise.all([1, 2, 3].map(() => client.put(key, value))),
      () => client.put(key, value, { ttl: this.#lifetime }),
      () => client.put(key, value, { expires: this.#lifetime }),
      () => client.delete(key),
      () => client.deleteRange({ prefix: "k/" }),
      () => client.txn({ then: others.toSpliced(random.below(others.length), 0, { put: { key, value: "y" } }) }),
      () =>
        client.txn({ then: keys.map((each) => (each === key ? { delete: { key } } : { put: { key: each, value } })) }),
      async () => {
        const { id } = await client.leases.grant(this.#lifetime);
        for (const each of [key, random.pick(keys)]) await client.put(each, value, { lease: id });
        if (random.below(2) === 0) await client.leases.revoke(id);
      },
    ])();
  }

  /** Changes all keys, and reads each watch up to that revision. Most are deleted, so that tombstones get compacted. */
  async #catchUp(): Promise<number> {
    let { revision } = await this.#client.txn({ then: keys.map((key) => ({ put: { key, value: "end" } })) });
    for (const { key, watch, changes } of this.#watched) {
      const last = this.#random.below(3) === 0 ? await this.#client.put(key, "kept") : await this.#client.delete(key);
      revision = last.revision;
      while (changes.at(-1)?.revision !== revision) changes.push((await watch.next()).value ?? expect.fail("it ended"));
    }
    return revision;
  }

  async #compare(): Promise<void> {
    for (const { key, changes } of this.#watched) {
      const listed: Change[] = [];
      let cursor: string | undefined;
      do {
        const limit = this.#random.pick([1, 2, 7, 1_000]);
        const page = await historyPage(this.#client, { key, limit, cursor });
        expect(page.since).to.equal(this.#compacted);
        cursor = page.cursor;
        if (cursor !== undefined) expect(page.changes).to.have.length(limit);
        listed.push(...page.changes);
      } while (cursor !== undefined);
      const expected = changes.filter(({ revision }) => revision > this.#compacted).toReversed();
      expect(listed.map(textOfChange)).to.deep.equal(expected.map(textOfChange));
    }
  }
}

/** Omits the age, which a watch lacks. Comparing text is much faster than comparing bytes one by one. */
function textOfChange(change: Change): string {
  return JSON.stringify(change, function (this: Record<string, unknown>, name, value: unknown) {
    if (name === "ageMs") return undefined;
    const field = this[name];
    return field instanceof Uint8Array ? Buffer.from(field).toString("base64") : value;
  });
}

describe("a key's history equals its watch", () => {
  for (const seed of [1, 2, 3]) {
    it(`in memory, where keys also expire, with seed ${seed}`, async () => {
      await using cluster = await memoryCluster();
      await new Run(cluster.client, seed, "2s").run(4, () => cluster.advance("5s"));
    });
  }

  it("on disk, with seed 4", async () => {
    await using cluster = await startCluster({ nodes: 1 });
    await new Run(cluster.client, 4, "1h").run(4, () => Promise.resolve());
  });
});
