/**
 * @module
 * One process of the app. It reports as lines on stderr. An idle one stops its singleton on SIGUSR2, and queues again.
 */

import { BalsaClient } from "../../../src/client/index.ts";
import { machineMs, type Report } from "./reports.ts";
import { startIdler, startWork } from "./work.ts";

/** Node writes to a pipe synchronously, so the report of a step survives a kill during that step. */
function report(line: Report): void {
  process.stderr.write(`report ${JSON.stringify(line)}\n`);
}

// The stage passes `serve` first.
const [mode, ...endpoints] = process.argv.slice(3);
const client = new BalsaClient({ endpoints, timeoutMs: 10_000 });
process.once("disconnect", () => process.exit(1));
if (mode === "working") startWork(client, report);
else {
  let task = startIdler(client, report);
  process.on("SIGUSR2", () => {
    report({ kind: "stop", at: machineMs() });
    void task.stop().then(() => {
      task = startIdler(client, report);
    });
  });
}
process.stdout.write("ready id=app http=- raft=-\n");
