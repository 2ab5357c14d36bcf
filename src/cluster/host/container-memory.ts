/**
 * @module
 * Reads the memory of the container or machine, and derives from it what a node and its threads may use. The thread that
 * starts a node reads the limit, and passes the results to the actors.
 *
 * Node.js reports the lower of a container's hard and soft limit. The soft one is `memory.high` in cgroup v2, and
 * `memory.soft_limit_in_bytes` in v1.
 */

import { totalmem } from "node:os";
import type { ResourceLimits } from "node:worker_threads";
import type { ActorName } from "../../actors/runtime/context.ts";

const mebibyte = 1024 * 1024;

/** With this much memory for each node, no bound is reduced. */
const ampleBytes = 2048 * mebibyte;
/** Smaller bounds would shed ordinary work, and save little beside the size of an idle node. */
const memoryScaleMin = 1 / 8;
/** In millions of bytes: some platforms mean that by "512 MB", and others 512 MiB. */
const advisedMegabytes = 512;
/** A machine of the advised size is assumed to report at least this share of it. */
const reportedShareMin = 0.8;

/** V8's default follows the host's memory, up to 192 MiB for each thread. */
const youngGenerationsMb = { ingress: 12, store: 12, raft: 6, log: 3, task: 6 };
/** What V8 itself chooses in a container of up to 512 MiB. */
const smallYoungGenerationMb = 3;

/**
 * The container's limit, or the machine's memory if that is less, as in a small virtual machine. Infinity if neither is
 * known. Without a limit, runtimes report 0 or a huge number.
 */
export function readContainerBytes(
  constrainedBytes: number = process.constrainedMemory(),
  machineBytes: number = readMachineBytes(),
): number {
  const sizes = [constrainedBytes, machineBytes];
  return Math.min(...sizes.filter((bytes) => bytes > 0 && bytes <= Number.MAX_SAFE_INTEGER));
}

/** 0 if it is unknown: Deno throws without the permission to read it. */
function readMachineBytes(): number {
  try {
    return totalmem();
  } catch {
    return 0;
  }
}

/** The factor for the bounds that only delay or shed work, for one of `nodes` nodes in this process. At most 1. */
export function memoryScaleOf(containerBytes: number, nodes: number): number {
  return Math.max(memoryScaleMin, Math.min(1, containerBytes / nodes / ampleBytes));
}

/** Whether the threads must save memory at the cost of processor time. */
export function isMemoryScarce(containerBytes: number): boolean {
  return containerBytes <= 512 * mebibyte;
}

/** Limits only the young generation. A thread that reaches the limit of its old generation is terminated. */
export function resourceLimitsOf(thread: ActorName | "task", containerBytes: number): ResourceLimits {
  return {
    maxYoungGenerationSizeMb: isMemoryScarce(containerBytes) ? smallYoungGenerationMb : youngGenerationsMb[thread],
  };
}

/** The warning for the operator, or null if the container or machine is large enough. */
export function smallContainerWarning(
  containerBytes: number,
  machineBytes: number = readMachineBytes(),
): string | null {
  const isMachine = containerBytes === machineBytes;
  // The kernel rounds a limit down to a multiple of its page size, and does not report the memory that it reserves.
  if (Math.round(containerBytes / 1e6) >= advisedMegabytes * (isMachine ? reportedShareMin : 1)) return null;
  return (
    `this ${isMachine ? "machine" : "container"} has ${Math.round(containerBytes / mebibyte)} MiB of memory, and may run out of it under load. ` +
    `Give it ${advisedMegabytes} MB or more: see docs/operate/operation.md#memory`
  );
}
