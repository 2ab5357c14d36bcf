/**
 * @module
 * `npm run bench`: measures three nodes against baselines or against another build.
 */

import { messageOf } from "../../src/base/errors/caught.ts";
import { findLoadTool } from "../stage/load/wrk.ts";
import { busyWarning, describeMachine, MachineLoad } from "../stage/machine-load.ts";
import { withProgressLog } from "../stage/progress-log.ts";
import { Stage } from "../stage/stage.ts";
import { benchAgainst } from "./against.ts";
import { benchBaselines } from "./baselines.ts";
import { benchClosed } from "./closed.ts";
import { benchGrowth } from "./growth.ts";
import { parseOptions, usage } from "./options.ts";

/** Returns the exit code: 1 if requests failed or a ratio is too low, 2 for a usage error. */
async function bench(args: readonly string[]): Promise<number> {
  if (args.includes("--help") || args.includes("-h")) {
    process.stdout.write(usage);
    return 0;
  }
  let options: ReturnType<typeof parseOptions>;
  try {
    options = parseOptions(args);
  } catch (cause) {
    process.stderr.write(`${messageOf(cause)}\n${usage}`);
    return 2;
  }
  process.stderr.write(`${await describeMachine()}\n`);
  const load = new MachineLoad();
  const { text, holds } = await withProgressLog(async (log) => {
    const stage = new Stage(undefined, log);
    try {
      const tool = await findLoadTool(stage.directory);
      if (options === "growth") return await benchGrowth(stage, tool);
      if (options === "beside") return await benchBaselines(stage, tool);
      return await ("closed" in options ? benchClosed(stage, tool, options.pairs) : benchAgainst(stage, tool, options));
    } finally {
      await stage.close();
    }
  });
  const warning = busyWarning(load.othersShare());
  process.stdout.write(warning === "" ? text : `${text}  ${warning}\n`);
  return holds ? 0 : 1;
}

process.exitCode = await bench(process.argv.slice(2));
