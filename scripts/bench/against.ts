/**
 * @module
 * Benchmarks this build against another. Both clusters run at once and take the load alternately (`slices.ts`), which
 * shows differences that two separate runs would hide.
 */

import { cpus } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { buildOf } from "../stage/build.ts";
import { connections, type LoadTool } from "../stage/load/scenario.ts";
import { Stage } from "../stage/stage.ts";
import { type Comparison, renderComparison } from "./comparison.ts";
import type { AgainstOptions } from "./options.ts";
import { compare, openSide, sliceSeconds } from "./slices.ts";
import { valueBytes } from "./target.ts";

const root = fileURLToPath(new URL("../../../", import.meta.url));

/** Fails if requests failed, or a median throughput ratio is below `--at-least`. */
export async function benchAgainst(stage: Stage, tool: LoadTool, options: AgainstOptions): Promise<Comparison> {
  const { against, all, pairs, atLeast } = options;
  const { log } = stage;
  log(`building ${against}, unless it is a directory`);
  const build = await buildOf(against, { root, directory: join(stage.directory, "build") });
  const otherStage = new Stage(build.binary, log);
  stage.defer(() => otherStage.close());
  const sides = { ours: await openSide(stage), theirs: await openSide(otherStage) };
  process.stdout.write(
    `this build against ${build.name}\n${tool.name}, ${connections} connections, ${valueBytes} bytes, ${cpus().length} cores, ` +
      `Node ${process.version}, ${pairs} pairs of slices of ${sliceSeconds} s\n`,
  );
  return renderComparison(await compare(tool, sides, { all, pairs }, log), atLeast);
}
