/**
 * @module
 * Benchmarks this build against another. Both clusters run at once and take the load alternately (`slices.ts`), which
 * shows differences that two separate runs would hide.
 */

import { cpus } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { buildOf } from "../stage/build.ts";
import { autocannonTool } from "../stage/load/autocannon.ts";
import { connections } from "../stage/load/scenario.ts";
import { findWrk } from "../stage/load/wrk.ts";
import { busyWarning, describeMachine, MachineLoad } from "../stage/machine-load.ts";
import { type LogProgress, withProgressLog } from "../stage/progress-log.ts";
import { Stage } from "../stage/stage.ts";
import { type Comparison, renderComparison } from "./comparison.ts";
import type { AgainstOptions } from "./options.ts";
import { compare, openSide, sliceSeconds } from "./slices.ts";
import { valueBytes } from "./target.ts";

const root = fileURLToPath(new URL("../../../", import.meta.url));

/** Prints the comparison. Returns false if requests failed, or a median throughput ratio is below `--at-least`. */
export async function benchAgainst(options: AgainstOptions): Promise<boolean> {
  process.stderr.write(`${await describeMachine()}\n`);
  const load = new MachineLoad();
  const { text, holds } = await withProgressLog((log) => measureAgainst(options, log));
  const warning = busyWarning(load.othersShare());
  process.stdout.write(warning === "" ? text : `${text}  ${warning}\n`);
  return holds;
}

async function measureAgainst({ against, all, pairs, atLeast }: AgainstOptions, log: LogProgress): Promise<Comparison> {
  const stage = new Stage(undefined, log);
  const stages = [stage];
  try {
    log(`building ${against}, unless it is a directory`);
    const build = await buildOf(against, { root, directory: join(stage.directory, "build") });
    const otherStage = new Stage(build.binary, log);
    stages.push(otherStage);
    const sides = { ours: await openSide(stage), theirs: await openSide(otherStage) };
    const tool = (await findWrk(stage.directory)) ?? autocannonTool;
    process.stdout.write(
      `this build against ${build.name}\n${tool.name}, ${connections} connections, ${valueBytes} bytes, ${cpus().length} cores, ` +
        `Node ${process.version}, ${pairs} pairs of slices of ${sliceSeconds} s\n`,
    );
    return renderComparison(await compare(tool, sides, { all, pairs }, log), atLeast);
  } finally {
    for (const each of stages) await each.close();
  }
}
