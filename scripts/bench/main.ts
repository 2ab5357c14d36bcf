/**
 * @module
 * `npm run bench`: measures three nodes against baselines or against another build.
 */

import { messageOf } from "../../src/base/errors/caught.ts";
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
  if (options === "growth") return (await benchGrowth()) ? 0 : 1;
  if (options !== "beside" && "closed" in options) return (await benchClosed(options.pairs)) ? 0 : 1;
  if (options !== "beside") return (await benchAgainst(options)) ? 0 : 1;
  await benchBaselines();
  return 0;
}

process.exitCode = await bench(process.argv.slice(2));
