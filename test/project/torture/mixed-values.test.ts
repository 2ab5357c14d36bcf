import { expect } from "chai";
import { describe, it } from "mocha";
import { MixedValues, valueAt } from "../../../scripts/torture/mixed-values.ts";
import { hasShrunk, levelsOff } from "../../../scripts/torture/overwrites.ts";
import type { BalsaClient } from "../../../src/client/index.ts";

/** Writes two versions of one key, at revisions 1 and 2, and checks a read that returns `found`. */
async function outcomeOf(check: "checkCurrent" | "checkPast", found: unknown): Promise<string> {
  let revision = 0;
  const client = { put: async () => ({ modRevision: ++revision }), get: async () => found } as unknown as BalsaClient;
  const values = new MixedValues("m/", 1);
  await values.put(client, 3);
  await values.put(client, 3);
  return await values[check](client, 3).then(() => "right", String);
}

describe("values of mixed sizes", () => {
  const first = { value: valueAt("m/", 3, 0), modRevision: 1 };
  const second = { value: valueAt("m/", 3, 1), modRevision: 2 };

  it("accept what was written at a revision", async () => {
    expect(await outcomeOf("checkCurrent", second)).to.equal("right");
    expect(await outcomeOf("checkPast", first)).to.equal("right");
  });

  it("reject a missing value, another revision's, and one whose last bit is wrong", async () => {
    const value = Buffer.from(second.value);
    value[value.length - 1] = (value.at(-1) ?? 0) ^ 1;
    expect(await outcomeOf("checkCurrent", undefined)).to.match(/is missing/);
    expect(await outcomeOf("checkCurrent", first)).to.match(/revision 1 instead of 2/);
    expect(await outcomeOf("checkPast", second)).to.match(/revision 2 instead of 1/);
    expect(await outcomeOf("checkCurrent", { ...second, value })).to.match(/wrong value of 1000000 bytes/);
  });

  it("fail a state that keeps what was overwritten or deleted", () => {
    expect(levelsOff([10, 20, 30, 40, 50, 60], 10)).to.equal(false);
    expect(levelsOff([10, 20, 30, 20, 35, 20], 10)).to.equal(true);
    expect(hasShrunk([50, 30], 29, 10)).to.equal(false);
    expect(hasShrunk([50, 30], 20, 10)).to.equal(true);
  });
});
