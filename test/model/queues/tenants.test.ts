/**
 * @module
 * Groups and batches beside a reference, on the node of `memoryCluster`. Attempts fail, workers and adders stop, crash and
 * are cut off, requests are delayed, and responses are lost.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import { testSeed } from "../../support/host/seed.ts";
import { failureOf } from "../../support/until.ts";
import { plantedBugs } from "./tenants/planted.ts";
import { simulate } from "./tenants/simulation.ts";

const itemEvents = ["done", "removed", "cancel", "crash", "death", "retry", "removal after death", "delay", "backoff"];
/** What must have happened, or a run proves little. */
const eventKinds = [
  ...itemEvents.flatMap((event) => [`${event} in a group`, `${event} in a batch`]),
  ...["raised limit", "lowered limit", "reached limit", "wait behind another group"],
  ...["idle group", "idle group with delayed items"],
  ...["empty batch", "batch that another call continues", "removed batch with items", "end that does not count"],
  ...["finally in rows", "finally in imports"],
];

describe("a queue's groups and batches under random steps", () => {
  it("keep their guarantees, and leave no key", async () => {
    expect([...(await simulate({ seed: 1, steps: 40 }))]).to.include.members(["done in a group", "finally in imports"]);
  }).timeout(120_000);

  it("do so through every kind of event @slow", async () => {
    expect([...(await simulate({ seed: 2, steps: 250 }))]).to.include.members(eventKinds);
  }).timeout(300_000);

  it(`do so with the suite's seed, ${testSeed} @slow`, async () => {
    expect([...(await simulate({ seed: testSeed, steps: 200 }))]).to.include("done in a group");
  }).timeout(300_000);

  it("are not blocked by items that a client of 0.13 replaces @slow", async () => {
    const events = await simulate({ seed: 1, steps: 150, hasOldClient: true });
    expect([...events]).to.include.members(["replacement in a group", "replacement in a batch"]);
  }).timeout(300_000);

  it("do so while groups compete for few slots @slow", async () => {
    expect([...(await simulate({ seed: 1, steps: 100, hasFewSlots: true }))]).to.include("wait behind another group");
  }).timeout(300_000);

  it("do so behind a backlog that no take reads whole @slow", async () => {
    expect([...(await simulate({ seed: 1, steps: 15, hasBacklog: true }))]).to.include("reached limit");
  }).timeout(300_000);

  for (const { name, guarantee, hasFewSlots, plant } of plantedBugs)
    it(`violate "${guarantee}" if ${name} @slow`, async () => {
      using _ = plant();
      expect(await failureOf(simulate({ seed: 1, steps: 600, hasFewSlots }))).to.have.property("guarantee", guarantee);
    }).timeout(120_000);
});
