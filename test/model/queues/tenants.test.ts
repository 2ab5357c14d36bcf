/**
 * @module
 * Groups, rates, pauses, batches and the ends of attempts beside a reference, on the node of `memoryCluster`. Attempts
 * fail, workers and adders stop, crash and are cut off, requests are delayed, and responses are lost.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import { testSeed } from "../../support/host/seed.ts";
import { failureOf } from "../../support/until.ts";
import { attemptBugs } from "./tenants/planted/attempts.ts";
import { batchBugs } from "./tenants/planted/batches.ts";
import { controlBugs } from "./tenants/planted/controls.ts";
import { groupBugs, rateBugs } from "./tenants/planted/groups.ts";
import { simulate } from "./tenants/simulation.ts";

const itemEvents = ["done", "removed", "cancel", "crash", "death", "retry", "removal after death", "delay", "backoff"];
/** What must have happened, or a run proves little. */
const eventKinds = [
  ...itemEvents.flatMap((event) => [`${event} in a group`, `${event} in a batch`]),
  ...["raised limit", "lowered limit", "reached limit", "wait behind another group"],
  ...["idle group", "idle group with delayed items"],
  ...["empty batch", "batch that another call continues", "removed batch with items", "end that does not count"],
  ...["finally in rows", "finally in imports"],
  ...["cancelled batch", "cancelled batch that was partly added", "cancelled batch with dead items"],
  ...["cancellation that dies", "repeat with the same values", "repeat with other values"],
  ...["waiting", "running", "dead"].map((state) => `listed ${state} item of a batch`),
  ...["in a group", "in a batch", "in a line", "of a finally", "of a tick"].map((item) => `postpone ${item}`),
  ...["postponement after a failure", "postponement with a pending value", "postpone with the outcome not-applied"],
  ...["tx.done in a group", "tx.done in a batch", "tx.done with the outcome not-applied"],
  ...["tx.done in doubt that has committed", "tx.done in doubt that has not committed"],
];
const rateEvents = [
  ...["wait for a rate", "add to an idle group with a full window", "add without a rate in a full window"],
  ...["raised max in a full window", "changed per in a full window"],
];
const controlEvents = [
  ...["in a group", "in a line", "in a batch"].map((item) => `slow stop ${item}`),
  ...["job that ignores its signal", "addBatch of a cancelled batch", "second postponement"],
  ...["update with a record", "update without a record"],
  ...["shorter per in a full window", "removed rate in a full window"],
  ...["timed pause", "endless pause", "resumption"].flatMap((call) => [`${call} of a group`, `${call} of the queue`]),
  ...["wait for a group's pause", "pause within a longer one", "crash in a group"],
];

describe("a queue's groups and batches under random steps", () => {
  it("keep their guarantees, and leave no key", async () => {
    expect([...(await simulate({ seed: 1, steps: 40 }))]).to.include.members(["done in a group", "finally in imports"]);
  }).timeout(120_000);

  it("do so through every kind of event @slow", async () => {
    // Any change to the requests changes what a seed draws, so one seed may miss a rare event.
    const missing = new Set(eventKinds);
    for (let seed = 1; seed <= 4 && missing.size > 0; seed++)
      for (const event of await simulate({ seed, steps: 450 })) missing.delete(event);
    expect([...missing]).to.deep.equal([]);
  }).timeout(300_000);

  it(`do so with the suite's seed, ${testSeed} @slow`, async () => {
    expect([...(await simulate({ seed: testSeed, steps: 200, hasRates: testSeed % 2 === 1 }))]).to.include(
      "done in a group",
    );
  }).timeout(300_000);

  it("do so while groups have rates @slow", async () => {
    expect([...(await simulate({ seed: 11, steps: 250, hasRates: true }))]).to.include.members(rateEvents);
  }).timeout(300_000);

  it("do so while the queue has a rate too @slow", async () => {
    const events = await simulate({ seed: 1, steps: 80, hasRates: true, queueRate: { max: 6, per: "2000ms" } });
    expect([...events]).to.include.members(["wait for a rate", "wait for the queue's rate"]);
  }).timeout(300_000);

  it("do so while limits change, groups are paused, and cancelled jobs are slow to stop @slow", async () => {
    const missing = new Set(controlEvents);
    for (let seed = 1; seed <= 2 || (seed <= 6 && missing.size > 0); seed++)
      for (const event of await simulate({ seed, steps: 100, hasRates: true, hasControls: true }))
        missing.delete(event);
    expect([...missing]).to.deep.equal([]);
  }).timeout(300_000);

  it("do so under globalConcurrency @slow", async () => {
    const events = await simulate({ seed: 1, steps: 40, hasRates: true, hasControls: true, globalConcurrency: 3 });
    expect([...events]).to.include("wait for globalConcurrency");
  }).timeout(300_000);

  it("keep their rates while the workers' clocks are hours apart @slow", async () => {
    const events = await simulate({ seed: 1, steps: 80, hasRates: true, hasSkewedClocks: true });
    expect([...events]).to.include("wait for a rate");
  }).timeout(300_000);

  it("cancel batches of several pages without starting an item @slow", async () => {
    const events = await simulate({ seed: 4, steps: 0, hasRates: true, hasLargeBatches: true });
    expect([...events]).to.include("cancelled batch");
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

  const bugs = [...groupBugs, ...rateBugs, ...batchBugs, ...attemptBugs, ...controlBugs];
  for (const { name, guarantee, orElse = [], run, plant } of bugs)
    it(`violate "${guarantee}" if ${name} @slow`, async () => {
      using _ = plant();
      const failure = await failureOf(simulate({ seed: 1, steps: 600, ...run }));
      expect(failure)
        .to.have.property("guarantee")
        .oneOf([guarantee, ...orElse], String(failure));
    }).timeout(120_000);
});
