import { expect } from "chai";
import { describe, it } from "mocha";
import { BloomFilter } from "../../../../src/storage/state/cache/bloom-filter.ts";
import { hashOfKey } from "../../../../src/storage/state/cache/key-hash.ts";
import { bytes } from "./support.ts";

/** Encoding a key costs far more than the filter does, so each is hashed once. */
const hashes: number[] = [];

function hashOfUser(at: number): number {
  hashes[at] ??= hashOfKey(bytes(`kusers/${at}`));
  return hashes[at];
}

function filled(keys: number): BloomFilter {
  const filter = new BloomFilter();
  for (let at = 0; at < keys; at++) filter.add(hashOfUser(at));
  return filter;
}

/** The fraction of keys that the filter reports although they were never added. */
function falsePositiveRate(filter: BloomFilter): number {
  const requested = 20_000;
  let taken = 0;
  for (let at = 0; at < requested; at++) if (filter.mayContain(hashOfKey(bytes(`korders/${at}`)))) taken += 1;
  return taken / requested;
}

describe("the Bloom filter", () => {
  it("holds every key that was added, also when it has grown", () => {
    const filter = filled(400_000);
    for (let at = 0; at < 400_000; at++) if (!filter.mayContain(hashOfUser(at))) throw new Error(`users/${at} is lost`);
    expect(filter.size).to.be.within(390_000, 400_000);
  });

  it("has few false positives, however many keys it holds", () => {
    for (const keys of [1_000, 100_000, 300_000])
      expect(falsePositiveRate(filled(keys)), `${keys} keys`).to.be.below(0.02);
    expect(falsePositiveRate(new BloomFilter())).to.equal(0);
  });

  it("uses ten bits per key, and at most twice that", () => {
    for (const keys of [104_857, 300_000, 700_000]) {
      const { bytes: taken, size } = filled(keys);
      expect((taken * 8) / size, `${keys} keys`).to.be.within(9.9, 20.5);
    }
  });

  it("counts a key once", () => {
    const filter = new BloomFilter();
    for (let time = 0; time < 3; time++) filter.add(hashOfKey(bytes("ka")));
    expect(filter.size).to.equal(1);
  });
});

describe("the hash of a key", () => {
  it("depends on every byte, and on their order", () => {
    const keys = [[], [0], [0, 0], [1, 2], [2, 1], [255], [256 / 2, 0]].map((key) => Uint8Array.from(key));
    expect(new Set(keys.map(hashOfKey)).size).to.equal(keys.length);
  });
});
