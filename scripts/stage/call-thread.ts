/**
 * @module
 * The entry point of the threads of `inThread`.
 */

import { parentPort, workerData } from "node:worker_threads";

const [url, name, input] = workerData as readonly [string, string, unknown];
const exported = (await import(url)) as Readonly<Record<string, (input: unknown) => Promise<unknown>>>;
parentPort?.postMessage(await exported[name]?.(input));
