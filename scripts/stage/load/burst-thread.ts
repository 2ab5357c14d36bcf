/**
 * @module
 * The thread that sends a burst. It measures only the outcome, not latency.
 */

import { parentPort, workerData } from "node:worker_threads";
import { type BurstOptions, burst } from "./burst.ts";

parentPort?.postMessage(await burst(workerData as BurstOptions));
