/**
 * @module
 * Runs of the Workflow SDK go through kills and deploys, in an app under Nitro on three instances of `auto`.
 */

import { rmSync } from "node:fs";
import { dirname } from "node:path";
import { messageOf } from "../../../src/base/errors/caught.ts";
import { buildRelease, installProject, sdkVersion } from "../../stage/workflows/project.ts";
import { type Check, type Experiment, note, same } from "../experiment.ts";
import { checkSteps } from "./audit.ts";
import { Fleet } from "./fleet.ts";
import { emptyDisks, fatalStep, killAll, killLeader, longStep, rollingDeploy } from "./situations.ts";

export const workflows: Experiment = {
  name: "workflows",
  claim: "Runs of the Workflow SDK finish through kills and deploys, and no step begins after its result was recorded.",
  does:
    `Three instances run an app with workflow ${sdkVersion}. The leader is killed, then all are, and then a step keeps ` +
    "killing its process. A step takes --seconds, a rolling deploy adds a workflow, and a deploy empties all disks.",
  async run(stage, { seconds = 10 }) {
    const project = await installProject(stage);
    const [first, second] = await Promise.all([
      buildRelease(stage, project, "first"),
      buildRelease(stage, project, "second"),
    ]);
    const fleet = await Fleet.create(stage, first);
    const situations: Readonly<Record<string, (fleet: Fleet) => Promise<Check[]>>> = {
      "kill of the leader": killLeader,
      "kill of all": killAll,
      "fatal step": fatalStep,
      [`step of ${seconds} s`]: () => longStep(fleet, seconds * 1_000),
      "rolling deploy": () => rollingDeploy(fleet, second),
      "empty disks": emptyDisks,
      "in all": checkSteps,
    };
    const checks: Check[] = [];
    try {
      await fleet.start();
      for (const [name, situation] of Object.entries(situations)) {
        fleet.logStep(name);
        for (const check of await situation(fleet)) checks.push({ ...check, what: `${name}: ${check.what}` });
      }
    } catch (cause) {
      checks.push(same("the experiment runs to its end", "yes", messageOf(cause)));
    }
    // Before the log is removed, so that nothing more is written to it.
    await fleet.kill();
    if (!checks.every(({ holds }) => holds)) return [...checks, note("the instances' log", fleet.logPath)];
    rmSync(dirname(fleet.logPath), { recursive: true });
    return checks;
  },
};
