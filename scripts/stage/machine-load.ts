/**
 * @module
 * Processor use: by one process, and by the other programs on this machine. Figures measured on a busy machine say little.
 */

import { readFileSync } from "node:fs";
import { availableParallelism, cpus } from "node:os";
import { sleep } from "../../src/base/async/timer.ts";
import type { StagedNode } from "./stage.ts";

/** The share of CPU that other programs may use without a warning. */
const quietShareMax = 0.1;
const sampleMs = 1_000;
/** The unit of CPU time in /proc. */
const msPerTick = 10;

interface Times {
  readonly atMs: number;
  /** CPU time of all programs on all processors. */
  readonly busyMs: number;
  /** CPU time of this process and its exited children. NaN if the system does not report it. */
  readonly ownMs: number;
}

export class MachineLoad {
  readonly #before: Times = timesNow();

  /**
   * The share of CPU, from 0 to 1, that other programs used since construction; NaN if unknown. Call it after all
   * children have exited: only then is their time counted as this process's.
   */
  othersShare(): number {
    const { atMs, busyMs, ownMs } = timesNow();
    const all = (atMs - this.#before.atMs) * cpus().length;
    return Math.min(1, Math.max(0, (busyMs - this.#before.busyMs - (ownMs - this.#before.ownMs)) / all));
  }
}

/** Samples the load for a second. Call it before starting anything. */
export async function describeMachine(): Promise<string> {
  const load = new MachineLoad();
  await sleep(sampleMs);
  const share = load.othersShare();
  const busy = Number.isNaN(share) ? "load not known on this system" : `${percent(share)} busy with other programs`;
  return `machine: ${availableParallelism()} processors, Node.js ${process.version}, ${busy}${warningSuffix(share)}`;
}

/** A warning if the machine was busy; empty if it was quiet or the load is unknown. */
export function busyWarning(share: number): string {
  return share > quietShareMax
    ? `other programs took ${percent(share)} of the processors meanwhile${warningSuffix(share)}`
    : "";
}

function warningSuffix(share: number): string {
  return share > quietShareMax ? ": times and rates say little, measure again when it is quiet" : "";
}

function percent(share: number): string {
  return `${Math.round(share * 100)} %`;
}

function timesNow(): Times {
  const busyMs = cpus().reduce((sum, { times }) => sum + times.user + times.nice + times.sys + times.irq, 0);
  return { atMs: performance.now(), busyMs, ownMs: statMs("self", 0, 4) };
}

/** CPU time of all threads, in ms with a resolution of 10 ms. NaN without /proc, or if the process has exited. */
export function processorMs(pid: number): number {
  return statMs(pid, 0, 2);
}

/** CPU time of this process's exited children, in ms with a resolution of 10 ms. NaN without /proc. */
export function childrenProcessorMs(): number {
  return statMs("self", 2, 4);
}

/** CPU time of a process and of its running and exited descendants, in ms. NaN without /proc, or if it has exited. */
export function treeProcessorMs(pid: number): number {
  let children: string[];
  try {
    children = readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8").match(/\d+/g) ?? [];
  } catch {
    return Number.NaN;
  }
  // The time of a child that exits meanwhile goes to its parent, which is therefore read last.
  return children.reduce((sum, child) => sum + (treeProcessorMs(Number(child)) || 0), 0) + statMs(pid, 0, 4);
}

export function totalProcessorMs(nodes: readonly StagedNode[]): number {
  return nodes.reduce((sum, node) => sum + processorMs(node.process.pid), 0);
}

/** Sums a slice of the four times in /proc/PID/stat: user and system time, then the same for exited descendants. */
function statMs(pid: number | "self", from: number, to: number): number {
  let stat: string;
  try {
    stat = readFileSync(`/proc/${pid}/stat`, "utf8");
  } catch {
    return Number.NaN;
  }
  // The program name may contain any character and ends at the last parenthesis.
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  return fields.slice(11 + from, 11 + to).reduce((sum, ticks) => sum + Number(ticks) * msPerTick, 0);
}
