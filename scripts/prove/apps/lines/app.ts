/**
 * @module
 * A worker's process. It works until SIGTERM. After SIGUSR2, it kills itself
 * while it holds the front of a line.
 */

import { sleep } from "../../../../src/base/async/timer.ts";
import { BalsaClient } from "../../../../src/client/index.ts";
import { Random } from "../../../stage/random.ts";
import { startWorker } from "./workload.ts";

// The stage passes `serve` first.
const [name = "", seed, ...endpoints] = process.argv.slice(3);
process.once("disconnect", () => process.exit(1));
const client = new BalsaClient({ endpoints });
let shouldCrash = false;
process.once("SIGUSR2", () => (shouldCrash = true));
const onFront = (): void => {
  if (shouldCrash) process.kill(process.pid, "SIGKILL");
};
const task = startWorker(client, { name, random: new Random(Number(seed)), sleep, onFront });
process.once("SIGTERM", () => void task.stop().then(() => process.exit(0)));
process.stdout.write(`ready id=${name} http=- raft=-\n`);
