/**
 * @module
 * Random calls, ends of runs, stops, crashes, leader changes, full disks and clock steps on a work queue, compared with
 * a reference after each.
 */

import * as fc from "fast-check";
import { describe, it } from "mocha";
import { Stage } from "../../../../scripts/stage/stage.ts";
import { queueStage } from "../../../support/client/queue-stage.ts";
import { Comparison } from "./queue-comparison.ts";
import { rulesIn, stepsIn } from "./queue-steps.ts";
import { MemoryWorld, RealWorld } from "./queue-worlds.ts";

describe("a work queue under random steps", () => {
  queueStage();

  it("behaves as its reference, in memory", async () => {
    const scope = { hasManualClock: true };
    const property = fc.asyncProperty(rulesIn(scope), stepsIn(scope, 90), async (rules, steps) => {
      await using world = await MemoryWorld.create();
      await new Comparison(world, rules).run(steps);
    });
    await fc.assert(property, { numRuns: 8, endOnFailure: true });
  }).timeout(300_000);

  it("may fill a slot that a crash frees before the crashed item, which has no backoff, waits again", async () => {
    const limits = { concurrency: 1, globalConcurrency: 1, rate: undefined };
    const rules = { attempts: 3, backoffMs: 500, keepMs: 0, keepDeadMs: Infinity, ...limits };
    const own = { attempts: undefined, backoff: { ms: 0, form: "duration" } } as const;
    await using world = await MemoryWorld.create();
    await new Comparison(world, rules).run([
      { kind: "add", id: "urgent", priority: 100, delayMs: 0, mode: "id", own },
      { kind: "add", id: "plain", priority: 0, delayMs: 0, mode: "id", own },
      { kind: "work" },
      { kind: "work" },
      { kind: "crash", choice: 0 },
    ]);
  });

  it("behaves as its reference on three nodes, while their leader changes", async () => {
    await using processes = new Stage();
    const nodes = await processes.cluster(3);
    const scope = { hasManualClock: false };
    let queues = 0;
    const property = fc.asyncProperty(rulesIn(scope), stepsIn(scope, 150), async (rules, steps) => {
      await using world = new RealWorld(nodes);
      await new Comparison(world, rules, `q${++queues}`).run(steps);
    });
    await fc.assert(property, { numRuns: 1, endOnFailure: true });
  }).timeout(300_000);
});
