/**
 * @module
 * A worker's process, with the client of the given package. It works until SIGTERM. After SIGUSR2, it kills itself
 * while it holds the front of a line.
 */

import { sleep } from "../../../../src/base/async/timer.ts";
import type * as library from "../../../../src/client/index.ts";
import { importFrom } from "../../../stage/build.ts";
import { Random } from "../../../stage/random.ts";
import { startWorker } from "./workload.ts";

// The stage passes `serve` first.
const [name = "", directory = "", seed, ...endpoints] = process.argv.slice(3);
process.once("disconnect", () => process.exit(1));
const build = await importFrom<typeof library>(directory, "balsa/client");
const client = new build.BalsaClient({ endpoints });
let shouldCrash = false;
process.once("SIGUSR2", () => (shouldCrash = true));
const onFront = (): void => void (shouldCrash && process.kill(process.pid, "SIGKILL"));
const task = startWorker(client, {
  name,
  random: new Random(Number(seed)),
  sleep,
  addOperation: build.addOperation,
  onFront,
});
process.once("SIGTERM", () => void task.stop().then(() => process.exit(0)));
process.stdout.write(`ready id=${name} http=- raft=-\n`);
