import { expect } from "chai";
import { describe, it } from "mocha";
import { fuzzSeed } from "./random.ts";
import { fuzzOnce, rejected } from "./target.ts";
import { targets } from "./targets.ts";

const cases = { ofMemory: 2_000, ofFiles: 200 };

describe(`fuzzed parsers (BALSA_FUZZ_SEED=${fuzzSeed})`, () => {
  for (const target of targets) {
    const count = target.isSlow ? cases.ofFiles : cases.ofMemory;
    it(`${target.name}: ${count} mutated inputs are rejected or parsed, and none hangs`, async () => {
      for (const bytes of target.valid) expect(await target.read(Uint8Array.from(bytes))).to.not.equal(rejected);
      let rejections = 0;
      for (let at = 0; at < count; at += 1) if ((await fuzzOnce(target, fuzzSeed + at)).isRefused) rejections += 1;
      // Otherwise the mutations would be too mild.
      expect(rejections).to.be.above(count / 40);
    }).timeout(60_000);
  }
});
