/**
 * @module
 * Reads the container's memory limit, and derives from it what a node and its threads may use. The thread that starts a
 * node reads the limit, and passes the results to the actors.
 */

import type { ResourceLimits } from "node:worker_threads";
import type { ActorName } from "../../actors/runtime/context.ts";

const mebibyte = 1024 * 1024;

/** With this much memory for each node, no bound is reduced. */
const ampleBytes = 2048 * mebibyte;
/** Smaller bounds would shed ordinary work, and save little beside the size of an idle node. */
const memoryScaleMin = 1 / 8;
/** In millions of bytes: some platforms mean that by "512 MB", and others 512 MiB. */
const advisedMegabytes = 512;

/** V8's default follows the host's memory, up to 192 MiB for each thread. */
const youngGenerationsMb = { ingress: 12, store: 12, raft: 6, log: 3, task: 6 };
/** What V8 itself chooses in a container of up to 512 MiB. */
const smallYoungGenerationMb = 3;

/** The limit in bytes, or Infinity. Without a limit, runtimes report undefined, 0 or a huge number. */
export function readContainerBytes(host: { constrainedMemory?(): number | undefined } = process): number {
  const bytes = host.constrainedMemory?.() ?? 0;
  return bytes > 0 && bytes <= Number.MAX_SAFE_INTEGER ? bytes : Number.POSITIVE_INFINITY;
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

/** The warning for the operator, or null if the container is large enough. */
export function smallContainerWarning(containerBytes: number): string | null {
  // The kernel rounds a limit down to a multiple of its page size.
  if (Math.round(containerBytes / 1e6) >= advisedMegabytes) return null;
  return (
    `this container has ${Math.round(containerBytes / mebibyte)} MiB of memory, and may run out of it under load. ` +
    `Give it ${advisedMegabytes} MB or more: see docs/operate/operation.md#memory`
  );
}
