/**
 * @module
 * Runs a workload on several stores in alternating slices, so that changes in the machine's speed affect all of them.
 */

import { sleep } from "../../src/base/async/timer.ts";
import { messageOf } from "../../src/base/errors/caught.ts";
import { processorMsOf, settle } from "./settle.ts";
import type { Load, Workload } from "./workloads.ts";

/** A slice fails if an operation is still in flight this long after its end. */
const overtimeMsMax = 60_000;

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
  readonly workload: Pick<Workload, "name" | "callers">;
  readonly load: Load;
}

export async function startRun<Target>(store: Subject<Target>, workload: Workload<Target>): Promise<Run> {
  return { store, workload, load: await workload.start(store.client) };
}

/** Returns the slices of each store, in the order of `stores`. A warm-up comes first. */
export async function measureWorkload<Target>(
  stores: readonly Subject<Target>[],
  workload: Workload<Target>,
  { rounds, seconds }: Timing,
  warmUpSlices = 0.5,
): Promise<readonly (readonly Slice[])[]> {
  const runs: { readonly run: Run; readonly slices: Slice[] }[] = [];
  for (const store of stores) {
    const run = await startRun(store, workload);
    await measureSlice(run, seconds * warmUpSlices);
    runs.push({ run, slices: [] });
  }
  for (let round = 0; round < rounds; round++) {
    for (const { run, slices } of orderOf(runs, round)) slices.push(await measureSlice(run, seconds));
  }
  for (const { run } of runs) await run.load.stop?.();
  return runs.map(({ slices }) => slices);
}

/** Reverses every other round, so that no store always runs right after the same one. */
export function orderOf<T>(items: readonly T[], round: number): readonly T[] {
  return round % 2 === 0 ? items : items.toReversed();
}

/** Throws if an operation fails or hangs: figures with failures mean nothing. */
export async function measureSlice({ store, workload, load }: Run, seconds: number): Promise<Slice> {
  const pids = store.nodes.map(({ pid }) => pid);
  const [nodesBefore, clientBefore, startedAt] = [processorMsOf(pids), process.cpuUsage(), performance.now()];
  const latenciesMs: number[] = [];
  const call = async (): Promise<void> => {
    let now = performance.now();
    do {
      const before = now;
      await load.step();
      now = performance.now();
      latenciesMs.push(now - before);
    } while (now < startedAt + seconds * 1_000);
  };
  const done = new AbortController();
  const hang = async (): Promise<never> => {
    await sleep(seconds * 1_000 + overtimeMsMax, done.signal);
    throw new Error(`an operation has not completed after ${overtimeMsMax / 1_000} s`);
  };
  try {
    await Promise.race([Promise.all(Array.from({ length: workload.callers }, call)), hang()]);
  } catch (cause) {
    throw new Error(`${workload.name} failed on ${store.name}: ${messageOf(cause)}`, { cause });
  } finally {
    done.abort();
  }
  const [elapsedMs, { user, system }] = [performance.now() - startedAt, process.cpuUsage(clientBefore)];
  await load.endSlice?.();
  await settle(pids);
  const nodesMs = processorMsOf(pids) - nodesBefore;
  return { seconds: elapsedMs / 1_000, latenciesMs, nodesMs, clientMs: (user + system) / 1_000 };
}
