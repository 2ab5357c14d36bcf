/**
 * @module
 * Runs a workload on several stores in alternating slices, so that changes in the machine's speed affect all of them.
 */

import { setTimeout } from "node:timers/promises";
import { messageOf } from "../../src/base/errors/caught.ts";
import { processorMsOf, settle } from "./settle.ts";
import type { Load, Workload } from "./workloads.ts";

/** A slice fails if no operation completes for this long. */
const stallMsMax = 60_000;
const warmUpPerCaller = 20;

export interface Slice {
  /** Until the last operation has completed. */
  readonly seconds: number;
  /** One per operation. */
  readonly latenciesMs: readonly number[];
  /** CPU time of all nodes, with the background work that follows. NaN if the system does not report it. */
  readonly nodesMs: number;
  /** CPU time of this process. */
  readonly clientMs: number;
}

export interface Timing {
  readonly rounds: number;
  /** Of one slice. */
  readonly seconds: number;
}

/** A slice lasts for a time, or for a number of operations. */
export type Length = { readonly seconds: number } | { readonly operations: number };

/** What a workload runs on: a store, or an app with its store. */
export interface Subject<Target> {
  readonly name: string;
  /** The processes whose CPU time counts. */
  readonly nodes: readonly { readonly pid: number }[];
  readonly client: Target;
}

/** A workload that has started on one store. */
export interface Run {
  readonly store: Subject<unknown>;
  readonly workload: Pick<Workload, "name" | "callers" | "everyMs">;
  readonly load: Load;
}

export async function startRun<Target>(store: Subject<Target>, workload: Workload<Target>): Promise<Run> {
  return { store, workload, load: await workload.start(store.client) };
}

/** Returns the slices of each store, in the order of `stores`. A warm-up of `warmUp` operations comes first. */
export async function measureWorkload<Target>(
  stores: readonly Subject<Target>[],
  workload: Workload<Target>,
  { rounds, seconds }: Timing,
  warmUp: number = workload.warmUp ?? warmUpPerCaller * workload.callers,
): Promise<readonly (readonly Slice[])[]> {
  const runs: Run[] = [];
  for (const store of stores) {
    const run = await startRun(store, workload);
    await measureSlice(run, { operations: warmUp });
    runs.push(run);
  }
  const slices = await measureRounds(runs, rounds, { seconds });
  for (const { load } of runs) await load.stop?.();
  return slices;
}

/** Returns the slices of each run. */
export async function measureRounds(
  runs: readonly Run[],
  rounds: number,
  length: Length,
): Promise<readonly (readonly Slice[])[]> {
  const all = runs.map((run) => ({ run, slices: [] as Slice[] }));
  for (let round = 0; round < rounds; round++) {
    for (const { run, slices } of orderOf(all, round)) slices.push(await measureSlice(run, length));
  }
  return all.map(({ slices }) => slices);
}

/** Reverses every other round, so that no store always runs right after the same one. */
export function orderOf<T>(items: readonly T[], round: number): readonly T[] {
  return round % 2 === 0 ? items : items.toReversed();
}

/** Throws if an operation fails or hangs: figures with failures mean nothing. */
export async function measureSlice({ store, workload, load }: Run, length: Length): Promise<Slice> {
  const pids = store.nodes.map(({ pid }) => pid);
  const [nodesBefore, clientBefore, startedAt] = [processorMsOf(pids), process.cpuUsage(), performance.now()];
  const latenciesMs: number[] = [];
  let started = 0;
  const isOver = (now: number): boolean =>
    "seconds" in length ? now >= startedAt + length.seconds * 1_000 : started >= length.operations;
  const call = async (): Promise<void> => {
    let now = performance.now();
    do {
      const before = now;
      started++;
      await load.step();
      now = performance.now();
      latenciesMs.push(now - before);
      if (workload.everyMs === undefined) continue;
      await setTimeout(Math.max(0, before + workload.everyMs - now));
      now = performance.now();
    } while (!isOver(now));
  };
  let watchdog: NodeJS.Timeout | undefined;
  const stalled = new Promise<never>((_, reject) => {
    let completed = 0;
    watchdog = setInterval(() => {
      if (latenciesMs.length === completed) reject(new Error(`no operation has completed for ${stallMsMax / 1_000} s`));
      completed = latenciesMs.length;
    }, stallMsMax);
  });
  try {
    await Promise.race([Promise.all(Array.from({ length: workload.callers }, call)), stalled]);
  } catch (cause) {
    throw new Error(`${workload.name} failed on ${store.name}: ${messageOf(cause)}`, { cause });
  } finally {
    clearInterval(watchdog);
  }
  const [elapsedMs, { user, system }] = [performance.now() - startedAt, process.cpuUsage(clientBefore)];
  await load.endSlice?.();
  await settle(pids);
  const nodesMs = processorMsOf(pids) - nodesBefore;
  return { seconds: elapsedMs / 1_000, latenciesMs, nodesMs, clientMs: (user + system) / 1_000 };
}
