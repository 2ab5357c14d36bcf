import { runTakeOver } from "../../src/auto/hand-over/run-take-over.ts";
import { serveTask } from "../../src/auto/offline/thread-side.ts";

serveTask(runTakeOver);
