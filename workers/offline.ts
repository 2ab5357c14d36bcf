import { runOffline } from "../src/auto/offline/run-offline.ts";
import { serveTask } from "../src/auto/offline/thread-side.ts";

serveTask(runOffline);
