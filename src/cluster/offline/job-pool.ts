/**
 * @module
 * A pool of job threads for work on a directory whose node does not run.
 */

import { threadOptions, withPreloads } from "../../actors/runtime/preloads.ts";
import { PoolJobs } from "../../storage/snapshot/jobs.ts";
import { switchIn } from "../options/variables.ts";
import { threadEntry } from "../package-files.ts";

export function openJobPool(
  preloads: boolean | undefined = switchIn(process.env, "BALSA_PRELOADS"),
  Jobs: typeof PoolJobs = PoolJobs,
): PoolJobs {
  const options = threadOptions(preloads ?? true);
  return new Jobs(threadEntry("job").href, { options, explain: (message) => withPreloads(message, options) });
}
