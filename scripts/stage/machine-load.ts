/**
 * @module
 * Processor use: by one process, and by the other programs on this machine. Figures measured on a busy machine say little.
 */

import { readFileSync } from "node:fs";
import { availableParallelism, cpus } from "node:os";
import { sleep } from "../../src/base/async/timer.ts";

/** Others may take this share of the processors before figures are in doubt. */
const quietShareMax = 0.1;
const lookMs = 1_000;
/** What /proc counts processor time in. */
const msPerTick = 10;

interface Times {
  readonly atMs: number;
  /** Of all processors and programs. */
  readonly busyMs: number;
  /** Of this process and those that it started, once they have ended; NaN where the system does not tell. */
  readonly ownMs: number;
}

export class MachineLoad {
  readonly #before: Times = timesNow();

  /**
   * Which share of all processors other programs took since this was made, from 0 to 1. To be asked when everything that was
   * started meanwhile has ended: only then does the system count its time as this process's. NaN when it is not known.
   */
  othersShare(): number {
    const { atMs, busyMs, ownMs } = timesNow();
    const all = (atMs - this.#before.atMs) * cpus().length;
    return Math.min(1, Math.max(0, (busyMs - this.#before.busyMs - (ownMs - this.#before.ownMs)) / all));
  }
}

/** Looks for a second, before anything is started. */
export async function describeMachine(): Promise<string> {
  const load = new MachineLoad();
  await sleep(lookMs);
  const share = load.othersShare();
  const busy = Number.isNaN(share) ? "load not known on this system" : `${percent(share)} busy with other programs`;
  return `machine: ${availableParallelism()} processors, Node.js ${process.version}, ${busy}${doubt(share)}`;
}

/** Empty when the machine was quiet, or nobody knows. */
export function doubtAfter(share: number): string {
  return share > quietShareMax
    ? `other programs took ${percent(share)} of the processors meanwhile${doubt(share)}`
    : "";
}

function doubt(share: number): string {
  return share > quietShareMax ? ": times and rates say little, measure again when it is quiet" : "";
}

function percent(share: number): string {
  return `${Math.round(share * 100)} %`;
}

function timesNow(): Times {
  const busyMs = cpus().reduce((sum, { times }) => sum + times.user + times.nice + times.sys + times.irq, 0);
  return { atMs: performance.now(), busyMs, ownMs: ownMs() };
}

/** User and system time of this process, and of its children that have ended, with theirs. */
function ownMs(): number {
  let stat: string;
  try {
    stat = readFileSync("/proc/self/stat", "utf8");
  } catch {
    return Number.NaN;
  }
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  return fields.slice(11, 15).reduce((sum, ticks) => sum + Number(ticks) * msPerTick, 0);
}

/** What /proc counts processor time in. */
const ticksPerSecond = 100;

/** Milliseconds, of all its threads since it began; in steps of 10. NaN where the system does not tell, or the process is gone. */
export function processorMs(pid: number): number {
  let stat: string;
  try {
    stat = readFileSync(`/proc/${pid}/stat`, "utf8");
  } catch {
    return Number.NaN;
  }
  // The name of the program, which may hold anything, ends with the last parenthesis; user and system time follow.
  const [user = "0", system = "0"] = stat
    .slice(stat.lastIndexOf(")") + 2)
    .split(" ")
    .slice(11, 13);
  return ((Number(user) + Number(system)) * 1_000) / ticksPerSecond;
}
