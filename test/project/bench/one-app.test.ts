import { expect } from "chai";
import { describe, it } from "mocha";
import { loads } from "../../../scripts/bench/one-app/loads.ts";
import { onSqlite } from "../../../scripts/bench/one-app/sqlite.ts";

/** So short that each caller makes one call, and a worker gets one item. */
const seconds = 2 ** -60;

describe("the benchmark of one app", () => {
  it("counts the operations of each load", async () => {
    const backend = onSqlite(":memory:");
    for (const { title, callers, prepare } of loads) {
      const runSlice = await prepare(backend, seconds);
      expect(await runSlice(), title).to.equal(title === "queue: work" ? 1 : callers);
    }
  });

  it("fails if the store has lost a key", async () => {
    const backend = { ...onSqlite(":memory:"), get: async () => null };
    const runSlice = await loads.find(({ title }) => title === "a key's first get")?.prepare(backend, seconds);
    expect(await runSlice?.().catch(String)).to.match(/the key .* is missing/);
  });
});
