/**
 * @module
 * `npm run bench`: measures three nodes beside etcd and Redis, or beside another build.
 */

import { messageOf } from "../../src/base/errors/caught.ts";
import { busyWarning, describeMachine, MachineLoad } from "../stage/machine-load.ts";
import { withProgressLog } from "../stage/progress-log.ts";
import { benchAgainst } from "./against.ts";
import { parseOptions, usage } from "./options.ts";
import { benchStores } from "./stores.ts";

/** Returns the exit code: 1 if the figures are invalid or a ratio is too low, 2 for a usage error. */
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
  const write = (text: string): void => void process.stdout.write(text);
  const holds = await withProgressLog((log) =>
    "against" in options ? benchAgainst(options, log, write) : benchStores(options, log, write),
  );
  const warning = busyWarning(load.othersShare());
  if (warning !== "") write(`\n${warning}\n`);
  return holds ? 0 : 1;
}

process.exitCode = await bench(process.argv.slice(2));
