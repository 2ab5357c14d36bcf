/**
 * @module
 * `npm run bench`: how fast three nodes are, beside yardsticks or against another build of them.
 */

import { messageOf } from "../../src/base/errors/caught.ts";
import { benchAgainst } from "./against.ts";
import { benchBeside } from "./beside.ts";
import { benchClosed } from "./closed.ts";
import { benchGrowth } from "./growth.ts";
import { parseOptions, usage } from "./options.ts";

/** Gives the exit code: 1 when less was measured than was asked for, 2 when the command line is wrong. */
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
  if (options === "growth") return (await benchGrowth()) ? 0 : 1;
  if (options !== "beside" && "closed" in options) return (await benchClosed(options.pairs)) ? 0 : 1;
  if (options !== "beside") return (await benchAgainst(options)) ? 0 : 1;
  await benchBeside();
  return 0;
}

process.exitCode = await bench(process.argv.slice(2));
