/**
 * @module
 * Lets the heaps grow further between full collections, in a process that runs nothing but a node.
 *
 * V8 counts new buffers towards a heap's limit, and a thread's heap has only about 10 MB. So large values cause about
 * ten full collections a second. The flag applies to the whole process, and so is never set in an app.
 *
 * The flag is `--heap-growing-percent`, and is set only while large values are written, so the first second of a load
 * gains nothing. glibc keeps most of the additional memory after the load. No flag is set at the start:
 * `--initial-old-space-size` gains no more, and V8 then rejects Node.js's compiled code, so the threads start later.
 *
 * Relies on an internal: V8 reads `--heap-growing-percent` after each collection; only the benchmark shows its effect.
 * Tested in `test/unit/cluster/heap-headroom.test.ts`.
 */

import { freemem } from "node:os";
// oxlint-disable-next-line no-restricted-imports -- The process is Balsa's own, and a test shows that V8 knows the flag.
import { setFlagsFromString } from "node:v8";
import { configFlags } from "../../actors/runtime/config-file.ts";
import { parseFlags, parseNodeOptions } from "../../actors/runtime/exec-argv.ts";
import { canCollect } from "../../actors/runtime/idle-collection.ts";
import type { SharedCounters } from "../../actors/runtime/shared-counters.ts";
import { memoryScaleOf } from "./container-memory.ts";

/** V8's default, 0, lets it choose up to 300 itself. */
const growingPercent = 500;
const checkMs = 1_000;
const lastingChecks = 30;
/** For each node. Other programs, and nodes that were started separately, may have taken the machine's memory. */
const freeBytesMin = 1024 ** 3;
/** Such as `--max-old-space-size`, `--min-semi-space-size`, `--initial-heap-size` and `--heap-growing-percent`. */
const heapFlag =
  /^--(?:(?:max|min|initial|preconfigured)-.*(?:space|heap)-size|heap-growing|optimize-for-size|lite-mode)/;

type Process = Pick<NodeJS.Process, "execArgv" | "env" | "versions">;

/** False if memory is not ample, or if the operator has sized the heaps. `balsa cluster` passes its number of nodes. */
export function mayGiveHeadroom(
  containerBytes: number,
  { execArgv, env, versions }: Process = process,
  freeBytes: () => number = freemem,
): boolean {
  if (!canCollect(versions)) return false;
  const flags = [...configFlags, ...parseFlags(execArgv), ...parseNodeOptions(env["NODE_OPTIONS"])];
  if (flags.some(({ name }) => heapFlag.test(name))) return false;
  const nodes = Number(env["BALSA_PARENT_NODES"]) || 1;
  return memoryScaleOf(containerBytes, nodes) === 1 && freeBytes() >= nodes * freeBytesMin;
}

/**
 * Gives the headroom while large values are written, until the returned function is called. Keeps no process alive.
 *
 * V8 reads this flag after each collection, so it need not be set before the threads start. While it is set, small
 * values take a fifth more memory, and V8 rejects the compiled code of Node.js, which slows down a thread's start.
 */
export function giveHeadroomOnDemand(
  counters: Pick<SharedCounters, "get">,
  setFlag: (flag: string) => void = setFlagsFromString,
): () => void {
  let epoch = counters.get("valueEpoch");
  let remainingChecks = 0;
  const setPercent = (percent: number): void => setFlag(`--heap-growing-percent=${percent}`);
  const timer = setInterval(() => {
    const formerEpoch = epoch;
    // Only large values go to value files, and each new file advances the epoch.
    epoch = counters.get("valueEpoch");
    const wasGiven = remainingChecks > 0;
    remainingChecks = epoch === formerEpoch ? Math.max(0, remainingChecks - 1) : lastingChecks;
    const isGiven = remainingChecks > 0;
    if (isGiven !== wasGiven) setPercent(isGiven ? growingPercent : 0);
  }, checkMs).unref();
  return () => {
    clearInterval(timer);
    if (remainingChecks > 0) setPercent(0);
  };
}
