/**
 * @module
 * The child process with its own network namespace. Runs the partitions and sends the results to its parent.
 */

import { Stage } from "../../stage/stage.ts";
import { breakNetwork } from "./broken-network.ts";
import { NamespaceNetwork } from "./network.ts";

const stage = new Stage(undefined, (what) => process.stderr.write(`          ${what}\n`));
try {
  const checks = await breakNetwork(stage, new NamespaceNetwork());
  await new Promise((resolve) => process.send?.(checks, resolve));
} finally {
  await stage.close();
}
if (process.connected) process.disconnect?.();
