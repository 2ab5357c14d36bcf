import { expect } from "chai";
import { describe, it } from "mocha";
import type { Case, Handled, Side } from "../../../scripts/bench/features/case.ts";
import { compare, renderCompared } from "../../../scripts/bench/features/compare.ts";

/** Each slice has exactly one call. */
const timing = { rounds: 2, seconds: 2 ** -40 };

/** A case of size 3. It logs a side's name in upper case for a preparation, and in lower case for a call. */
function fakeCase(log: string[], peerResult: Handled = 3): Case {
  const sideOf = (name: string, result: Handled): Side => ({
    name,
    pids: [],
    async prepare() {
      log.push(name.toUpperCase());
      return async () => {
        log.push(name);
        return result;
      };
    },
  });
  return { title: "list", size: 3, balsa: sideOf("a", 3), peer: sideOf("b", peerResult) };
}

describe("the benchmark of features", () => {
  it("prepares and warms up a repeated call once, and swaps the sides with each round", async () => {
    const log: string[] = [];
    const { balsa, peer } = await compare(fakeCase(log), timing);
    expect(log.join("")).to.equal("AaBbabba");
    expect([balsa.length, peer.length]).to.deep.equal([2, 2]);
  });

  it("prepares a call that runs once for each round", async () => {
    const log: string[] = [];
    await compare({ ...fakeCase(log), once: true }, timing);
    expect(log.join("")).to.equal("AaBbBbAa");
  });

  for (const [when, result] of Object.entries({ "by the call": 0, afterwards: async () => 0 })) {
    it(`fails for a wrong number of items, counted ${when}`, async () => {
      const failure = await compare(fakeCase([], result), timing).catch(String);
      expect(failure).to.equal("Error: list failed on b: it handled 0 items instead of 3");
    });
  }

  it("divides Balsa's costs by the peer's, round by round", () => {
    const balsa = [20, 90, 30].map((wallMs) => ({ wallMs, processorMs: 2 * wallMs }));
    const peer = [10, 10, 60].map((wallMs) => ({ wallMs, processorMs: wallMs }));
    expect(renderCompared([{ title: "list", peerName: "b", balsa, peer }])).to.include(
      "| list | b | 30 | 4.00 (1.00–18.00) | 2.00 (0.50–9.00) |",
    );
  });
});
